/**
 * Chooses the member that this node follows as its coordinator:
 * - by default the oldest reachable member (A1);
 * - but the incumbent while it is up, is not unreachable and keeps calling, even if an older member recovers (R3);
 * - with fast failover, another member while neither the incumbent nor the witnesses renew this node's lease (R4);
 * - never a member that lacks the arbiter, unless no other can serve (X2).
 *
 * Rule numbers refer to docs/internals/rules.md.
 */

import type { Uid } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import { memoized } from '../../../membership/model/memoized.js'
import type { Member } from '../../../membership/model/model.js'
import type { Call } from './messages.js'
import { type AuthorityRecord, isIsolating } from './record.js'
import { overdueMs, renewalMs } from './timing.js'

interface Granted {
  readonly uid: Uid
  readonly atMs: number
  readonly leaseMs: number
}

export class CoordinatorChoice {
  /** The members from which it chooses. */
  #members: readonly Member[] = []
  #oldest: Uid | undefined
  #incumbent: { readonly uid: Uid; readonly untilMs: number } | undefined
  /**
   * The last other member that has granted a lease. It is passed over unless it renews that lease.
   */
  #grantor: Granted | undefined
  /** The members that have stood for election since that grant. */
  readonly #candidates = new Set<Uid>()

  see(members: readonly Member[], declining?: ReadonlySet<Uid>): void {
    const willing = declining?.size ? members.filter(({ uid }) => !declining.has(uid)) : members
    this.#members = lineOf(willing).length === 0 ? members : willing
    this.#oldest = lineOf(this.#members)[0]?.uid
  }

  /**
   * `accepted`: the caller's record, if this node has accepted it. The caller keeps its role until `untilMs`.
   */
  called(from: Uid, call: Call, accepted: AuthorityRecord | undefined, untilMs: number): void {
    if (call.type === 'prepare' && this.#grantor !== undefined) this.#candidates.add(from)
    if (call.type !== 'accept' || accepted === undefined) return
    // Liveness: members of another history, and those under the basic rules, follow only the oldest member.
    this.#incumbent = isIsolating(accepted) && call.losers.length === 0 ? { uid: from, untilMs } : undefined
  }

  /**
   * Notes a grant, from which the next renewal is timed (R4). `from` is undefined if this node expects no
   * renewal from another member.
   */
  granted(from: Uid | undefined, leaseMs: number, nowMs: number): void {
    this.#grantor = from === undefined ? undefined : { uid: from, atMs: nowMs, leaseMs }
    this.#candidates.clear()
  }

  /** R4: echoes that extend the lease count as a renewal. Their pings were sent at `atMs`, as a request would be. */
  echoed(atMs: number): void {
    const grantor = this.#grantor
    if (grantor !== undefined && atMs + renewalMs(grantor.leaseMs) > grantor.atMs)
      this.granted(grantor.uid, grantor.leaseMs, atMs + renewalMs(grantor.leaseMs))
  }

  /** When R4 may next change the choice. */
  nextTurnAtMs(nowMs: number): number {
    const grantor = this.#grantor
    if (grantor === undefined || nowMs >= grantor.atMs + grantor.leaseMs) return Number.POSITIVE_INFINITY
    const turns = Math.max(0, turnOf(grantor, nowMs) + 1)
    return grantor.atMs + overdueMs(grantor.leaseMs) + turns * renewalMs(grantor.leaseMs)
  }

  /**
   * Liveness: a coordinator that has stopped calling loses its precedence, so that all choices agree again.
   */
  choose(nowMs: number): Uid | undefined {
    const { uid = '', untilMs = nowMs } = this.#incumbent ?? {}
    const grantor = this.#grantor
    if (grantor?.uid === uid && turnOf(grantor, nowMs) >= 0 && nowMs < grantor.atMs + grantor.leaseMs)
      return this.#successorOf(uid, turnOf(grantor, nowMs)) ?? this.#oldest
    const incumbent = nowMs < untilMs ? memberByUid(this.#members, uid) : undefined
    return incumbent?.status === 'up' && incumbent.reachability !== 'unreachable' ? uid : this.#oldest
  }

  /**
   * R4: the oldest other member that stands for election. Liveness: the next in line may have failed
   * together with the coordinator, and detection would come too late. So each silent turn tries another member.
   */
  #successorOf(overdue: Uid, turn: number): Uid | undefined {
    const line = lineOf(this.#members).filter(({ uid }) => uid !== overdue)
    const rank = [0, 1, Math.ceil(line.length / 2)][turn] ?? line.length
    const tried = line.slice(0, rank + 1)
    return (tried.find(({ uid }) => this.#candidates.has(uid)) ?? tried.at(-1))?.uid
  }
}

/** R4: the number of whole renewal intervals since a renewal became overdue. Negative before that. */
function turnOf({ atMs, leaseMs }: Granted, nowMs: number): number {
  return Math.floor((nowMs - atMs - overdueMs(leaseMs)) / renewalMs(leaseMs))
}

/** The members that are reachable and not stalled, oldest first. A leaver serves only if no member stays. */
const lineOf = memoized((members: readonly Member[]): readonly Member[] =>
  members
    .filter(
      ({ upNumber, status, reachability }) =>
        upNumber > 0 && status !== 'down' && reachability === 'reachable',
    )
    .sort((a, b) => Number(b.status === 'up') - Number(a.status === 'up') || a.upNumber - b.upNumber),
)
