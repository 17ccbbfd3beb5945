/**
 * Chooses the member that this node follows as its coordinator:
 * - by default the oldest reachable member (A1);
 * - but the incumbent while it is up, reachable and keeps calling, even if an older member recovers (R3);
 * - with fast failover, another member while the incumbent's renewal of this node's lease is overdue (R4);
 * - never a member that lacks the arbiter, unless no other can serve (X2).
 *
 * Rule numbers refer to docs/internals/rules.md.
 */

import type { Uid } from '../../../core/model/address.js'
import { memberByUid } from '../../../core/model/member-index.js'
import { memoized } from '../../../core/model/memoized.js'
import type { Member } from '../../../core/model/model.js'
import type { Call } from './messages.js'
import { type AuthorityRecord, isIsolating } from './record.js'
import { overdueMs } from './timing.js'

export class CoordinatorChoice {
  /** The members from which it chooses. */
  #members: readonly Member[] = []
  #oldest: Uid | undefined
  #incumbent: { readonly uid: Uid; readonly untilMs: number } | undefined
  /**
   * The last other member that has granted a lease, and when it is passed over unless it renews that lease.
   */
  #grantor: { readonly uid: Uid; readonly fromMs: number; readonly untilMs: number } | undefined

  see(members: readonly Member[], declining?: ReadonlySet<Uid>): void {
    const willing = declining?.size ? members.filter(({ uid }) => !declining.has(uid)) : members
    this.#members = oldestOf(willing) === undefined ? members : willing
    this.#oldest = oldestOf(this.#members)?.uid
  }

  /**
   * `accepted`: the caller's record, if this node has accepted it. The caller keeps its role until `untilMs`.
   */
  called(from: Uid, call: Call, accepted: AuthorityRecord | undefined, untilMs: number): void {
    if (call.type !== 'accept' || accepted === undefined) return
    // Liveness: members of another history, and those under the basic rules, follow only the oldest member.
    this.#incumbent = isIsolating(accepted) && call.losers.length === 0 ? { uid: from, untilMs } : undefined
  }

  /**
   * Notes a grant, from which the next renewal is timed (R4). `from` is undefined if this node expects no
   * renewal from another member.
   */
  granted(from: Uid | undefined, leaseMs: number, nowMs: number): void {
    this.#grantor =
      from === undefined
        ? undefined
        : { uid: from, fromMs: nowMs + overdueMs(leaseMs), untilMs: nowMs + leaseMs }
  }

  get overdueAtMs(): number {
    return this.#grantor?.fromMs ?? Number.POSITIVE_INFINITY
  }

  /**
   * Liveness: a coordinator that has stopped calling loses its precedence, so that all choices agree again.
   */
  choose(nowMs: number): Uid | undefined {
    const { uid = '', untilMs = nowMs } = this.#incumbent ?? {}
    const grantor = this.#grantor
    if (grantor?.uid === uid && nowMs >= grantor.fromMs && nowMs < grantor.untilMs)
      return oldestOf(this.#members.filter((member) => member.uid !== uid))?.uid ?? this.#oldest
    const incumbent = nowMs < untilMs ? memberByUid(this.#members, uid) : undefined
    return incumbent?.status === 'up' && incumbent.reachability === 'reachable' ? uid : this.#oldest
  }
}

/** The oldest member that is reachable and not stalled. A leaver serves only if no member stays. */
const oldestOf = memoized((members: readonly Member[]): Member | undefined => {
  let best: Member | undefined
  for (const member of members) {
    if (member.upNumber === 0 || member.status === 'down' || member.reachability !== 'reachable') continue
    const order = Number(best?.status === 'up') - Number(member.status === 'up')
    if (best === undefined || (order || member.upNumber - best.upNumber) < 0) best = member
  }
  return best
})
