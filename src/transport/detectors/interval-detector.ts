/** The base class of detectors that learn inter-arrival times. */
import { FreshnessDetector } from './freshness.js'

/** Minimum mean interval in milliseconds. Avoids division by zero when queued heartbeats arrive together. */
export const INTERVAL_MS_MIN = 0.001

/** A detector that depends only on the current silence and on past intervals. */
export abstract class IntervalDetector extends FreshnessDetector {
  /**
   * Unless `learnOutages` is set, the interval that ends a suspicion is not learned. One outage would
   * otherwise inflate the deviation for a whole window.
   */
  constructor(private readonly learnOutages: boolean) {
    super()
  }

  heartbeat(arrivedMs: number, _sequence?: number, _sentMs?: number, learn = true): void {
    if (learn && this.hasBeat && (this.learnOutages || !this.suspects(arrivedMs)))
      this.learn(arrivedMs - this.lastBeatMs)
    this.lastBeatMs = arrivedMs
    this.freshUntilMs = arrivedMs + this.suspectAfterMs()
  }

  level(nowMs: number): number {
    return this.hasBeat ? this.levelAfter(nowMs - this.lastBeatMs) : 0
  }

  protected abstract learn(intervalMs: number): void
  protected abstract levelAfter(silentMs: number): number
  /** The silence at which the level reaches the threshold. */
  protected abstract suspectAfterMs(): number
}
