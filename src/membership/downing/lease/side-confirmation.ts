/**
 * Confirms that the leader's side is still the majority before it uses the lease. A leader that was isolated
 * a moment ago would otherwise remove the real majority.
 *
 * The leader acquires the lease, which keeps the minority out, and starts an epoch. It acts once a majority
 * has acknowledged, and otherwise releases the lease. The wait for acks is limited (`waitEndsMs`). This is
 * for availability, not safety.
 *
 * An epoch is a round in which the members acknowledge the leader's state (`convergence/epochs.ts`).
 * `../driver.ts` calls `delaysDecision` before it acts.
 */

import { nextAfter, type ReadonlyContext } from '../../context/context.js'
import type { Epochs } from '../../convergence/epochs.js'
import type { LeaseTerms, Observation } from '../../model/downing-strategy.js'
import { type Decided, decide } from '../decide.js'
import type { StableAfterTimer } from '../stable-after.js'
import { SIDE_SKEW_MS } from '../timing.js'
import type { LeaseHolder } from './holder.js'

export class SideConfirmation {
  /** When the confirmation started. Cleared after a decision, or when all members are reachable. */
  private startedMs: number | undefined
  private isReleased = false

  constructor(
    private readonly context: ReadonlyContext,
    private readonly epochs: Epochs,
    private readonly timing: StableAfterTimer,
    private readonly lease: LeaseHolder,
  ) {}

  /** True from the start of a confirmation until the down-all deadline. */
  get isOpen(): boolean {
    return this.startedMs !== undefined && this.context.nowMs < this.downAllAtMs
  }

  /**
   * Starts a confirmation, once per stable period. Returns true while the decision must wait for more acks.
   */
  delaysDecision(verdict: Decided, observation: Observation): boolean {
    const { context, epochs } = this
    if (!epochs.isLeader || verdict.evidence['minority'] !== false) return false
    const { downing } = context.settings
    if (this.startedMs === undefined || this.startedMs <= (this.timing.decideAtMs() ?? 0)) {
      if (!this.lease.canReleaseEarly) return false
      // Another side needs `stableAfterMs` before it requests the lease. If down-all comes sooner, waiting
      // only loses this side too.
      if (context.nowMs + downing.stableAfterMs >= this.downAllAtMs) return false
      this.startedMs = context.nowMs
    }
    if (!this.isOpen || context.nowMs >= this.waitEndsMs(this.startedMs)) return false
    epochs.ensureStartedSince(this.startedMs)
    // A stalled member cannot acknowledge, but its heartbeats show that it is on this side.
    const members = observation.members.map((m) => ({
      ...m,
      reachable: m.reachable && (epochs.hasAcked(m.uid) || context.verdicts.status.get(m.uid) === 'stalled'),
    }))
    const areTooFew = decide(downing, { ...observation, members }).evidence['minority'] === true
    if (areTooFew && this.lease.canReleaseEarly) this.releaseIfDue()
    return areTooFew
  }

  /** Releases the lease when due. Called once this side has turned out to be the minority. */
  releaseIfDue(): void {
    if (this.startedMs === undefined || this.context.nowMs < this.releaseAtMs(this.startedMs)) return
    this.isReleased = true
    this.lease.release()
  }

  /**
   * At the down-all deadline, requests a released lease once more: if it is free, no other side survives.
   * Returns true if it made the request.
   */
  reacquire(): boolean {
    if (!this.isReleased) return false
    this.reset()
    const { releaseAfterMs = 0 } = this.context.settings.downing as Partial<LeaseTerms>
    this.lease.request({ acquireDelayMs: 0, releaseAfterMs }, 'headStart')
    return true
  }

  reset(): void {
    this.startedMs = undefined
    this.isReleased = false
  }

  nextDeadline(): number | undefined {
    const { startedMs, context } = this
    if (startedMs === undefined) return undefined
    return nextAfter(context.nowMs, this.releaseAtMs(startedMs), this.waitEndsMs(startedMs))
  }

  private get downAllAtMs(): number {
    return this.timing.downAllAtMs() ?? Number.POSITIVE_INFINITY
  }

  /**
   * Returns when to stop waiting for acks and rely on the verdicts. That is sooner in a large cluster, where
   * one member can block the ack tree.
   */
  private waitEndsMs(startedMs: number): number {
    const { isLarge, settings } = this.context
    return isLarge ? this.releaseAtMs(startedMs) : startedMs + 2 * settings.downing.stableAfterMs
  }

  /**
   * Returns when to release: after the original minority has been refused, but before a new majority can
   * request the lease.
   */
  private releaseAtMs(startedMs: number): number {
    const { downing } = this.context.settings
    const { acquireDelayMs = 0 } = downing as Partial<LeaseTerms>
    return startedMs + Math.min(acquireDelayMs + SIDE_SKEW_MS, downing.stableAfterMs)
  }
}
