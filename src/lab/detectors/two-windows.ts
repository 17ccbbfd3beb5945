/** A variant of Chen's detector that combines a short and a long window. */

import { FreshnessDetector } from '../../transport/detectors/freshness.js'
import { ExpectedArrival } from './expected-arrival.js'

export interface TwoWindowsOptions {
  /** Interval at which heartbeats are sent, in milliseconds. */
  readonly intervalMs: number
  /** Safety margin added to the expected arrival, in milliseconds; at least 0. */
  readonly marginMs: number
  /** Heartbeats in the long window; 1000 in the paper. The short one is the last heartbeat alone. */
  readonly windowSize: number
}

/**
 * Implements Tomsic, Sens, Garcia, Arantes and Sopena, "2W-FD: a failure detector algorithm with QoS" (2015).
 * It suspects at `max(EA_short, EA_long) + margin`, where EA is the expected arrival. The short window
 * follows a sudden delay, and the long one ignores a single early heartbeat. The level is the lateness in
 * milliseconds.
 */
export class TwoWindowsDetector extends FreshnessDetector {
  private readonly long: ExpectedArrival
  private expectedMs = 0

  constructor(private readonly options: TwoWindowsOptions) {
    super()
    this.long = new ExpectedArrival(options.intervalMs, options.windowSize)
  }

  heartbeat(arrivedMs: number, sequence: number, _sentMs: number, learn = true): void {
    if (learn || !this.hasBeat) this.long.learn(arrivedMs, sequence)
    this.lastBeatMs = arrivedMs
    // A window of one heartbeat expects the next one an interval after it.
    this.expectedMs = Math.max(arrivedMs + this.options.intervalMs, this.long.of(sequence + 1))
    this.freshUntilMs = this.expectedMs + this.options.marginMs
  }

  level(nowMs: number): number {
    return this.hasBeat ? Math.max(0, nowMs - this.expectedMs) : 0
  }
}
