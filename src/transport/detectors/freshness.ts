/** The base class of all built-in detectors. */
import type { FailureDetector } from './detector.js'

/** Tracks the last heartbeat and the suspicion deadline (freshness point) that it set. */
export abstract class FreshnessDetector implements FailureDetector {
  /** NaN before the first heartbeat. */
  protected lastBeatMs = Number.NaN
  protected freshUntilMs = Number.POSITIVE_INFINITY

  abstract heartbeat(arrivedMs: number, sequence: number, sentMs: number, learn?: boolean): void
  abstract level(nowMs: number): number

  suspects(nowMs: number): boolean {
    return nowMs >= this.suspectAtMs()
  }

  suspectAtMs(): number {
    return this.freshUntilMs
  }

  silentMs(nowMs: number): number {
    return this.hasBeat ? nowMs - this.lastBeatMs : 0
  }

  protected get hasBeat(): boolean {
    return this.freshUntilMs !== Number.POSITIVE_INFINITY
  }
}
