/**
 * An upper bound on the encoded size of the whole state. A welcome is one message, so this limits the number of
 * members. A test compares the bound with the encoder.
 *
 * Suspicions and the content of broadcasts are left out. They pass, and a joiner repeats its request meanwhile.
 */

import { CORE_LIMITS } from '../model/limits.js'
import type { MemberEntry } from '../model/model.js'
import type { ReadonlyState } from '../state/readonly-state.js'

/** A member's record, its uid, its stamp and its commitment. */
const MEMBER_BYTES = 28 + 8 + 8 + 2

/** What a current member may add: a presence with a view and flags, three record heads, and roll call bits. */
const OWNED_BYTES = 24 + 10 + 6 + (12 + 8 + 12) + 1

const PAIR_BYTES = 4

/** A string's length, or a reference to a string. */
const FIELD_BYTES = 2

/** Left free for the rest of the message, and for one more member with the most roles and metadata. */
const SPARE_BYTES = 32 * 1024
const SPARE_STRINGS = 256

export class StateSize {
  bytes = 0
  /** The encoder writes equal strings and equal role lists once. */
  private readonly strings = new Set<string>()
  private readonly roleLists = new Set<string>()

  constructor(state: ReadonlyState) {
    for (const member of state.members.values()) this.addMember(member)
    for (const { metadata } of state.metadata.values()) {
      this.bytes += metadata.length * PAIR_BYTES
      for (const pair of metadata) this.addStrings(pair)
    }
  }

  get hasRoomForMember(): boolean {
    return (
      this.bytes + SPARE_BYTES <= CORE_LIMITS.messageBytesMax &&
      this.strings.size + SPARE_STRINGS <= CORE_LIMITS.messageStringsMax
    )
  }

  addMember(member: MemberEntry): void {
    const { nodeId, address, appVersion, roles, site, hasDisk, unknownLabels = [], status } = member
    this.bytes += MEMBER_BYTES + (status === 'removed' ? 0 : OWNED_BYTES)
    // Each name of a site travels as a role, after a control character for its kind.
    const labels = Object.entries(site ?? {}).map(([kind, name]) => `\0${kind.charAt(0)}${name}`)
    if (hasDisk !== undefined) labels.push(`\0${Number(hasDisk)}`)
    const list = [...roles, ...labels, ...unknownLabels]
    this.addStrings([nodeId, address.host, appVersion, ...list])
    const key = list.join('\n')
    if (this.roleLists.has(key)) return
    this.roleLists.add(key)
    this.bytes += 1 + list.length * FIELD_BYTES
  }

  private addStrings(texts: readonly string[]): void {
    for (const text of texts) {
      if (this.strings.has(text)) continue
      this.strings.add(text)
      this.bytes += FIELD_BYTES + Buffer.byteLength(text)
    }
  }
}
