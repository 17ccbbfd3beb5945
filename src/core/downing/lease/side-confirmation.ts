/**
 * A leader that was cut off a moment ago still sees itself on the larger side. Had it used the lease, those who are most by now would find
 * themselves removed. So it takes the lease, which keeps the smaller side out, and uses it once its side has answered. Where too few
 * do, the lease is given back. Nothing here is needed for safety.
 */
import { type Env, nextAfter } from '../../context/context.js'
import type { Epochs } from '../../convergence/epochs.js'
import { type Decided, decide } from '../decide.js'
import type { DowningTiming } from '../stable-after.js'
import type { LeaseTerms, Observation } from '../strategy.js'
import type { LeaseHold } from './holder.js'

/** The leaders of two sides end their quiet times within this time of each other. */
const SIDES_DIFFER_MS = 2000

export class Attendance {
  /** When the side was asked, until something is decided or nobody is missing. */
  private askedMs: number | undefined
  private isGivenBack = false

  constructor(
    private readonly env: Env,
    private readonly epochs: Epochs,
    private readonly timing: DowningTiming,
    private readonly lease: LeaseHold,
  ) {}

  /** The side has been asked, and has not lost patience yet. */
  get isOpen(): boolean {
    return this.askedMs !== undefined && this.env.nowMs < this.patienceEndsMs
  }

  /** Asks the side, once after each quiet time. True while too few have answered. */
  holdsUp(verdict: Decided, observation: Observation): boolean {
    const { env, epochs } = this
    if (!epochs.isLeader || verdict.evidence['minority'] !== false) return false
    const { downing } = env.settings
    if (this.askedMs === undefined || this.askedMs <= (this.timing.decideAtMs() ?? 0)) {
      if (!this.lease.isSpare) return false
      // Another side needs a quiet time before it asks. Where patience ends sooner, waiting would only end this one too.
      if (env.nowMs + downing.stableAfterMs >= this.patienceEndsMs) return false
      this.askedMs = env.nowMs
    }
    if (!this.isOpen || env.nowMs >= this.waitEndsMs(this.askedMs)) return false
    epochs.cutAfter(this.askedMs)
    // A member whose loop is blocked cannot answer, and its heartbeats say that it is here.
    const members = observation.members.map((m) => ({
      ...m,
      reachable: m.reachable && (epochs.hasReported(m.uid) || env.verdicts.status.get(m.uid) === 'stalled'),
    }))
    const areTooFew = decide(downing, { ...observation, members }).evidence['minority'] === true
    if (areTooFew && this.lease.isSpare) this.giveBackIfDue()
    return areTooFew
  }

  /** This side has turned out to be the smaller one. */
  giveBackIfDue(): void {
    if (this.askedMs === undefined || this.env.nowMs < this.giveBackAtMs(this.askedMs)) return
    this.isGivenBack = true
    this.lease.release()
  }

  /** When patience ends, a lease that was given back is asked for once more: if nobody has taken it, no other side goes on. True where it asks. */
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

  /** In a large cluster answers come by a tree, which one member can hold up: there only who is unreachable is taken for missing. */
  private waitEndsMs(askedMs: number): number {
    const { isLarge, settings } = this.env
    return isLarge ? this.giveBackAtMs(askedMs) : askedMs + 2 * settings.downing.stableAfterMs
  }

  /** When a side that was the smaller one all along has been refused; sooner where a new larger one may ask before that. */
  private giveBackAtMs(askedMs: number): number {
    const { downing } = this.env.settings
    const { acquireDelayMs = 0 } = downing as Partial<LeaseTerms>
    return askedMs + Math.min(acquireDelayMs + SIDES_DIFFER_MS, downing.stableAfterMs)
  }
}
