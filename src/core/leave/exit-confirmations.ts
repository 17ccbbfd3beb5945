/**
 * Handles gossip from downed members. It is ignored, except for the exit confirmation, by which the member
 * says that it has stopped and no longer needs to be counted.
 *
 * The confirmation is safe to use only with everything that the member knew. Its deltas are therefore
 * buffered, and merged either all together with the confirmation or not at all.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { Delta, MemberEntry } from '../model/model.js'

/** Limit on buffered deltas per member. A downed member normally confirms after its next gossip exchange. */
const HELD_MAX = 32

export class LastWords {
  private readonly env: Env
  /** The deltas of each downed member, or undefined if its buffer overflowed. */
  private readonly held = new Map<Uid, Delta[] | undefined>()

  constructor(env: Env) {
    this.env = env
  }

  /** Buffers a downed member's delta, and merges the buffer if the delta confirms the exit. */
  hear(from: Uid, delta: Delta): void {
    const { state } = this.env
    const before = this.held.has(from) ? this.held.get(from) : []
    const words = before === undefined || before.length === HELD_MAX ? undefined : [...before, delta]
    this.held.set(from, words)
    const isLast = delta.presences.some((p) => p.uid === from && p.exitConfirmed)
    if (words === undefined || !isLast || words.some((word) => this.isAgainstUs(from, word)))
      return this.env.drop(from, 'senderDown')
    this.held.delete(from)
    for (const word of words) state.merge(word, from)
  }

  /** Drops the buffers of removed members. */
  settle(): void {
    for (const uid of this.held.keys()) if (this.env.state.living(uid) === undefined) this.held.delete(uid)
  }

  /**
   * Whether the delta downs a member, other than its sender, that is healthy here. Such a delta is dropped:
   * otherwise two sides that downed each other would both terminate when they reconnect.
   */
  private isAgainstUs(from: Uid, { members }: Delta): boolean {
    return members.some((entry) => entry.uid !== from && isOut(entry) && this.isHeard(entry.uid))
  }

  private isHeard(uid: Uid): boolean {
    const known = this.env.state.living(uid)
    return known !== undefined && known.status !== 'down' && !this.env.isUnreachable(uid)
  }
}

function isOut({ status, cause }: MemberEntry): boolean {
  return status === 'down' || cause === 'downed'
}
