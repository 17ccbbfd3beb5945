/**
 * Handles gossip from downed members. It is ignored, except for the exit confirmation, by which the member
 * says that it has stopped and no longer needs to be counted.
 *
 * The confirmation is safe to use only with everything that the member knew. Its deltas are therefore
 * buffered, and merged either all together with the confirmation or not at all.
 */

import type { Uid } from '../../base/address.js'
import type { Context } from '../context/context.js'
import type { Delta, MemberEntry } from '../model/model.js'

/** Limit on buffered deltas per member. A downed member normally confirms after its next gossip exchange. */
const BUFFERED_MAX = 32

export class ExitConfirmations {
  /** The deltas of each downed member, or undefined if its buffer overflowed. */
  private readonly buffered = new Map<Uid, Delta[] | undefined>()

  constructor(private readonly context: Context) {}

  /** Buffers a downed member's delta, and merges the buffer if the delta confirms the exit. */
  receive(from: Uid, delta: Delta): void {
    const { state } = this.context
    const before = this.buffered.has(from) ? this.buffered.get(from) : []
    const deltas = before === undefined || before.length === BUFFERED_MAX ? undefined : [...before, delta]
    this.buffered.set(from, deltas)
    const confirmsExit = delta.presences.some((p) => p.uid === from && p.exitConfirmed)
    if (deltas === undefined || !confirmsExit || deltas.some((each) => this.downsHealthyMember(from, each)))
      return this.context.drop(from, 'senderDown')
    this.buffered.delete(from)
    for (const each of deltas) state.merge(each, from)
  }

  /** Drops the buffers of removed members. */
  evaluate(): void {
    for (const uid of this.buffered.keys())
      if (this.context.state.currentMember(uid) === undefined) this.buffered.delete(uid)
  }

  /**
   * Whether the delta downs a member, other than its sender, that is healthy here. Such a delta is dropped:
   * otherwise two sides that downed each other would both terminate when they reconnect.
   */
  private downsHealthyMember(from: Uid, { members }: Delta): boolean {
    return members.some((entry) => entry.uid !== from && isDowned(entry) && this.isHealthy(entry.uid))
  }

  private isHealthy(uid: Uid): boolean {
    const known = this.context.state.currentMember(uid)
    return known !== undefined && known.status !== 'down' && !this.context.isUnreachable(uid)
  }
}

function isDowned({ status, cause }: MemberEntry): boolean {
  return status === 'down' || cause === 'downed'
}
