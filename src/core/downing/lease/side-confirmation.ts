/**
 * Confirms that the leader's side is still the majority before it uses the lease. A leader that was isolated
 * a moment ago would otherwise remove the real majority.
 *
 * The leader acquires the lease, which keeps the minority out, and starts an epoch. It acts once a majority
 * has acknowledged, and otherwise releases the lease. This is for availability, not safety.
 */
import { type Env, nextAfter } from '../../context/context.js'
import type { Epochs } from '../../convergence/epochs.js'
import { type Decided, decide } from '../decide.js'
import type { DowningTiming } from '../stable-after.js'
import type { LeaseTerms, Observation } from '../strategy.js'
import type { LeaseHold } from './holder.js'

/** The `stableAfterMs` timers of two sides' leaders expire within this time of each other. */
const SIDES_DIFFER_MS = 2000

export class Attendance {
  /** When the confirmation started. Cleared after a decision, or when all members are reachable. */
  private askedMs: number | undefined
  private isGivenBack = false

  constructor(
    private readonly env: Env,
    private readonly epochs: Epochs,
    private readonly timing: DowningTiming,
    private readonly lease: LeaseHold,
  ) {}

  /** True from the start of a confirmation until the down-all deadline. */
  get isOpen(): boolean {
    return this.askedMs !== undefined && this.env.nowMs < this.patienceEndsMs
  }

  /**
   * Starts a confirmation, once per stable period. Returns true while the decision must wait for more acks.
   */
  holdsUp(verdict: Decided, observation: Observation): boolean {
    const { env, epochs } = this
    if (!epochs.isLeader || verdict.evidence['minority'] !== false) return false
    const { downing } = env.settings
    if (this.askedMs === undefined || this.askedMs <= (this.timing.decideAtMs() ?? 0)) {
      if (!this.lease.isSpare) return false
      // Another side needs `stableAfterMs` before it requests the lease. If down-all comes sooner, waiting
      // only loses this side too.
      if (env.nowMs + downing.stableAfterMs >= this.patienceEndsMs) return false
      this.askedMs = env.nowMs
    }
    if (!this.isOpen || env.nowMs >= this.waitEndsMs(this.askedMs)) return false
    epochs.cutAfter(this.askedMs)
    // A stalled member cannot acknowledge, but its heartbeats show that it is on this side.
    const members = observation.members.map((m) => ({
      ...m,
      reachable: m.reachable && (epochs.hasReported(m.uid) || env.verdicts.status.get(m.uid) === 'stalled'),
    }))
    const areTooFew = decide(downing, { ...observation, members }).evidence['minority'] === true
    if (areTooFew && this.lease.isSpare) this.giveBackIfDue()
    return areTooFew
  }

  /** Releases the lease when due. Called once this side has turned out to be the minority. */
  giveBackIfDue(): void {
    if (this.askedMs === undefined || this.env.nowMs < this.giveBackAtMs(this.askedMs)) return
    this.isGivenBack = true
    this.lease.release()
  }

  /**
   * At the down-all deadline, requests a released lease once more: if it is free, no other side survives.
   * Returns true if it made the request.
   */
  takesBack(): boolean {
    if (!this.isGivenBack) return false
    this.forget()
    const { releaseAfterMs = 0 } = this.env.settings.downing as Partial<LeaseTerms>
    this.lease.request({ acquireDelayMs: 0, releaseAfterMs }, 'headStart')
    return true
  }

  forget(): void {
    this.askedMs = undefined
    this.isGivenBack = false
  }

  nextDeadline(): number | undefined {
    const { askedMs, env } = this
    if (askedMs === undefined) return undefined
    return nextAfter(env.nowMs, this.giveBackAtMs(askedMs), this.waitEndsMs(askedMs))
  }

  private get patienceEndsMs(): number {
    return this.timing.patienceEndsMs() ?? Number.POSITIVE_INFINITY
  }

  /**
   * Returns when to stop waiting for acks and rely on the verdicts. That is sooner in a large cluster, where
   * one member can block the ack tree.
   */
  private waitEndsMs(askedMs: number): number {
    const { isLarge, settings } = this.env
    return isLarge ? this.giveBackAtMs(askedMs) : askedMs + 2 * settings.downing.stableAfterMs
  }

  /**
   * Returns when to release: after the original minority has been refused, but before a new majority can
   * request the lease.
   */
  private giveBackAtMs(askedMs: number): number {
    const { downing } = this.env.settings
    const { acquireDelayMs = 0 } = downing as Partial<LeaseTerms>
    return askedMs + Math.min(acquireDelayMs + SIDES_DIFFER_MS, downing.stableAfterMs)
  }
}
