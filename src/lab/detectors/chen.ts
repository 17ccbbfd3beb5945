/** Chen's detector: an expected arrival time plus a fixed margin. */

import { FreshnessDetector } from '../../transport/detectors/freshness.js'
import { ExpectedArrival } from './expected-arrival.js'

export interface ChenOptions {
  /** Interval at which heartbeats are sent, in milliseconds. */
  readonly intervalMs: number
  /** Safety margin added to the expected arrival, in milliseconds; at least 0. */
  readonly marginMs: number
  /**
   * Heartbeats from which the expected arrival is estimated; 1000 in the literature, 32 in the paper's
   * simulations.
   */
  readonly windowSize: number
}

/**
 * NFD-E of Chen, Toueg and Aguilera, "On the quality of service of failure detectors" (2002), section 6:
 * suspect at `EA(n + 1) + alpha`, where EA is the expected arrival of the next heartbeat. The level is the
 * lateness `now - EA(n + 1)` in milliseconds. The freshness point of a heartbeat may lie before its own
 * arrival: then the peer stays suspected.
 */
export class ChenDetector extends FreshnessDetector {
  private readonly expected: ExpectedArrival
  private expectedMs = 0

  constructor(protected readonly options: ChenOptions) {
    super()
    this.expected = new ExpectedArrival(options.intervalMs, options.windowSize)
  }

  /** If `learn` is false, the heartbeat is not added to the window unless it is the first. */
  heartbeat(arrivedMs: number, sequence: number, _sentMs: number, learn = true): void {
    if (learn || !this.hasBeat) this.expected.learn(arrivedMs, sequence)
    this.lastBeatMs = arrivedMs
    this.expectedMs = this.expectedAfter(arrivedMs, sequence)
    this.freshUntilMs = this.expectedMs + this.options.marginMs
  }

  level(nowMs: number): number {
    return this.hasBeat ? Math.max(0, nowMs - this.expectedMs) : 0
  }

  /** When the heartbeat after this one is expected. */
  protected expectedAfter(_arrivedMs: number, sequence: number): number {
    return this.expected.of(sequence + 1)
  }
}
