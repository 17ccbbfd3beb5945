/**
 * Helps the majority side request the lease first in two cases where `acquireDelayMs` alone would not: its
 * reachability stabilises late, or some of its members crashed or restarted. This is for availability only.
 * Safety rests on the lease, which only one side gets.
 *
 * `../driver.ts` uses this with the `leaseMajority` strategy, under which the minority waits `acquireDelayMs`
 * before it requests the lease.
 */

import { type Address, sameAddress, type Uid } from '../../../base/address.js'
import type { ReadonlyContext } from '../../context/context.js'
import type { Epochs } from '../../convergence/epochs.js'
import type { LeaseTerms, Observation } from '../../model/downing-strategy.js'
import type { MemberEntry } from '../../model/model.js'
import { SuspicionsBySubject } from '../../reachability/suspicions-by-subject.js'
import { decide } from '../decide.js'
import { hasOnlyJoiners, isReached } from '../quorum-observation.js'
import type { StableAfterTimer } from '../stable-after.js'
import { EARLY_ACQUIRE_GAIN_MS_MIN, LEASE_RETRY_MS, VERDICT_WITHIN_MS } from '../timing.js'
import { deadHolderWait } from './dead-holder.js'
import type { LeaseHolder } from './holder.js'

export class AcquireDelay {
  /** When each member was first suspected, as of `rowsVersion`. */
  private suspectedMs: ReadonlyMap<Uid, number> = new Map()
  private rowsVersion = -1
  /** The last `firstRequestAtMs` for which the lease was requested. */
  private requestedForMs: number | undefined
  /** When to repeat that request. */
  private retryAtMs: number | undefined
  /** The result of this node's last failed dial to each suspect. */
  private readonly dials = new Map<Uid, 'refused' | 'silent'>()

  constructor(
    private readonly context: ReadonlyContext,
    private readonly epochs: Epochs,
    private readonly timing: StableAfterTimer,
    private readonly lease: LeaseHolder,
  ) {}

  /**
   * Records when members become suspected. It runs on every node, since any may be the leader after the
   * verdict.
   */
  observe(): void {
    const { context, suspectedMs } = this
    if (context.settings.downing.decidesByLease !== true || context.state.rowsVersion === this.rowsVersion)
      return
    this.rowsVersion = context.state.rowsVersion
    const suspected = [...new SuspicionsBySubject(context).bySuspect.keys()]
    this.suspectedMs = new Map(suspected.map((uid) => [uid, suspectedMs.get(uid) ?? context.nowMs]))
    for (const uid of this.dials.keys()) if (!this.suspectedMs.has(uid)) this.dials.delete(uid)
  }

  dialFailed(address: Address, isRefused: boolean): void {
    for (const uid of this.suspectedMs.keys()) {
      const member = this.context.state.currentMember(uid)
      if (member !== undefined && sameAddress(member.address, address))
        this.dials.set(uid, isRefused ? 'refused' : 'silent')
    }
  }

  /**
   * Backdates a slow verdict towards the first suspicion. New observers can delay a verdict by seconds on
   * just one side.
   */
  private readonly backdatedVerdictMs = (uid: Uid, verdictMs: number): number => {
    const lagMs = verdictMs - (this.suspectedMs.get(uid) ?? verdictMs)
    if (lagMs <= VERDICT_WITHIN_MS) return verdictMs
    return verdictMs - Math.min(lagMs, this.context.settings.downing.stableAfterMs / 2)
  }

  /** Another node holds the lease. If it has died, a later request succeeds. */
  foundTaken(): void {
    const { nowMs, settings } = this.context
    if (deadHolderWait(settings.downing) !== undefined) this.retryAtMs = nowMs + LEASE_RETRY_MS
  }

  /** Returns when to request the lease early, or undefined if there is no need. */
  dueAtMs(): number | undefined {
    const atMs = this.firstRequestAtMs()
    return atMs !== undefined && atMs === this.requestedForMs ? this.retryAtMs : atMs
  }

  private firstRequestAtMs(): number | undefined {
    const { context, epochs, timing, lease } = this
    if (context.settings.downing.decidesByLease !== true || !epochs.isLeader || lease.token !== undefined)
      return
    const atMs = timing.firstDueAtMs(this.backdatedVerdictMs)
    if (atMs === undefined) return
    return atMs + EARLY_ACQUIRE_GAIN_MS_MIN < (timing.decideAtMs() ?? 0) ? atMs : undefined
  }

  /**
   * On the leader, requests the lease early: once the first voter has been unreachable for `stableAfterMs`
   * and a majority has acknowledged a recent epoch. A side that detects failures one by one may stabilise
   * much later than the other. The decision itself still waits for stability.
   */
  acquireEarlyIfDue(observe: () => Observation): void {
    const { context, epochs } = this
    if (context.nowMs < (this.dueAtMs() ?? Number.POSITIVE_INFINITY) || hasOnlyJoiners(context)) return
    const atMs = this.firstRequestAtMs() as number
    // Reuse a recent epoch. Under `any` its acks are the proof of life, which a new epoch would discard.
    epochs.ensureStartedSince(atMs - context.settings.downing.stableAfterMs / 2)
    const observation = observe()
    const members = observation.members.map((m) => ({
      ...m,
      reachable: m.reachable && epochs.hasAcked(m.uid),
    }))
    const { lease: terms, evidence } = decide(context.settings.downing, { ...observation, members })
    if (terms === undefined) return
    const isMajority = evidence['minority'] === false
    if (!isMajority && !this.isMajorityWithRestarted(({ uid }) => epochs.hasAcked(uid))) return
    this.requestedForMs = atMs
    this.retryAtMs = undefined
    this.lease.request({ ...terms, acquireDelayMs: 0 }, 'headStart')
  }

  /**
   * Drops the delay if this side is the majority once its crashed and restarted members are counted. Neither
   * side counts those, so both would otherwise wait for the other.
   */
  withRestarted(terms: LeaseTerms): LeaseTerms {
    return terms.acquireDelayMs > 0 && this.isMajorityWithRestarted()
      ? { ...terms, acquireDelayMs: 0 }
      : terms
  }

  private isMajorityWithRestarted(hasAnswered: (member: MemberEntry) => boolean = () => true): boolean {
    const { context } = this
    const role = context.settings.downing.settings?.['role']
    const members = context
      .currentMembers()
      .filter(({ roles }) => typeof role !== 'string' || roles.includes(role))
    const all = context.voters.countedAmong(
      members.filter((member) => context.voters.counts(member) || this.hasRestartedHere(member)),
    )
    const dead = this.crashedAmong(all)
    const hasHostHere = (member: MemberEntry) => this.hasRestartedHere(member) || dead.has(member)
    if (!all.some(hasHostHere)) return false
    const here = all.filter(
      (member) => (isReached(context, member) && hasAnswered(member)) || hasHostHere(member),
    )
    return here.length * 2 > all.length
  }

  /**
   * Returns the members whose host refuses connections, and so is on this side. This holds only if dials to
   * another member time out; otherwise the partition may be a firewall that rejects.
   */
  private crashedAmong(members: readonly MemberEntry[]): ReadonlySet<MemberEntry> {
    const unreached = members.filter(
      (member) => !isReached(this.context, member) && !this.hasRestartedHere(member),
    )
    const dropsPackets = unreached.some(({ uid }) => this.dials.get(uid) === 'silent')
    return new Set(unreached.filter(({ uid }) => dropsPackets && this.dials.get(uid) === 'refused'))
  }

  /** Whether the member's next incarnation has asked to join on this side. */
  private hasRestartedHere({ uid, upNumber, downReason, origin }: MemberEntry): boolean {
    const { context } = this
    const replacedBy = downReason === 'replaced' ? context.state.currentMember(origin) : undefined
    return (
      upNumber > 0 &&
      (context.voters.isRestarted(uid) || (replacedBy !== undefined && isReached(context, replacedBy)))
    )
  }
}
