/**
 * Estimates the time that one call of a handler takes. The estimate errs on the low side: that only delays a
 * refusal, whereas a high one refuses requests that would have succeeded.
 */
import { FLOW_LIMITS } from './limits.js'

const { serviceSamplesMin, serviceTimeKeptMs, serviceHistoryMs } = FLOW_LIMITS
const RECENT_WEIGHT = 15 / 16

export class ServiceTime {
  private samples = 0
  private firstAtMs = 0
  private sampledAtMs = 0
  private totalMs = 0
  private calls = 0
  private recentMs = 0
  private recentCalls = 0
  /** The longest sample is left out, because it may be a cold start or a garbage collection. */
  private longestMs = 0
  private longestCalls = 0

  add(nowMs: number, tookMs: number, calls = 1): void {
    if (this.hasLapsed(nowMs - tookMs)) this.clear()
    if (this.samples === 0) this.firstAtMs = nowMs
    // Calls that mostly ran beside the first one have shared its cold start, so they are no further evidence.
    else if (nowMs - tookMs / 2 < this.firstAtMs) return
    this.samples += 1
    this.sampledAtMs = nowMs
    if (tookMs <= this.longestMs) return this.include(tookMs, calls)
    this.include(this.longestMs, this.longestCalls)
    this.longestMs = tookMs
    this.longestCalls = calls
  }

  /** The lower of the long-term and the recent mean, or 0 if they are unknown. */
  estimateMs(nowMs: number): number {
    if (this.samples < serviceSamplesMin || this.hasLapsed(nowMs)) return 0
    return Math.min(this.totalMs / this.calls, this.recentMs / this.recentCalls)
  }

  private include(tookMs: number, calls: number): void {
    const weight = this.totalMs > serviceHistoryMs ? 0.5 : 1
    this.totalMs = weight * this.totalMs + tookMs
    this.calls = weight * this.calls + calls
    this.recentMs = RECENT_WEIGHT * this.recentMs + tookMs
    this.recentCalls = RECENT_WEIGHT * this.recentCalls + calls
  }

  private hasLapsed(nowMs: number): boolean {
    return nowMs - this.sampledAtMs > serviceTimeKeptMs + this.longestMs
  }

  private clear(): void {
    this.samples = this.calls = this.recentCalls = this.longestCalls = 0
    this.totalMs = this.recentMs = this.longestMs = 0
  }
}
