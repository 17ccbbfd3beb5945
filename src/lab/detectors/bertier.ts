/** Bertier's detector: an expected arrival time plus an adaptive margin. */

import { FreshnessDetector } from '../../transport/detectors/freshness.js'
import { ExpectedArrival } from './expected-arrival.js'

export interface BertierOptions {
  /** Interval at which heartbeats are sent, in milliseconds. */
  readonly intervalMs: number
  /** Weight of the variation in the margin: 4 in the paper, as in TCP; 2 and 8 are published too. */
  readonly phi: number
  /** Heartbeats from which the expected arrival is estimated; 1000 in the paper. */
  readonly windowSize: number
}

/** Weight of one heartbeat in the running estimates (gamma). */
const GAIN = 0.1
/** Weight of the mean lateness in the margin (beta). */
const DELAY_WEIGHT = 1
/** Minimum variation in milliseconds. Keeps the level finite on a link without jitter. */
const VARIATION_MS_MIN = 0.001

/**
 * Implements Bertier, Marin and Sens, "Implementation and performance evaluation of an adaptable failure
 * detector" (2002): Chen's expected arrival (EA; A is the actual arrival) with Jacobson's TCP timeout margin.
 * For each heartbeat, `e = A - EA - delay`, `delay += 0.1 e` and `variation += 0.1 (|e| - variation)`. The
 * peer is suspected at `EA(n + 1) + delay + phi variation`.
 *
 * The level is the lateness past `EA + delay` in units of the variation. All published settings are
 * aggressive.
 */
export class BertierDetector extends FreshnessDetector {
  private readonly expected: ExpectedArrival
  private delayMs = 0
  private variationMs: number
  private expectedMs = 0

  /** The variation starts at half an interval, as TCP's does at half a round trip. */
  constructor(private readonly options: BertierOptions) {
    super()
    this.expected = new ExpectedArrival(options.intervalMs, options.windowSize)
    this.variationMs = options.intervalMs / 2
  }

  heartbeat(arrivedMs: number, sequence: number, _sentMs: number, learn = true): void {
    if (!this.hasBeat) this.expected.learn(arrivedMs, sequence)
    else if (learn) this.learn(arrivedMs, sequence)
    this.lastBeatMs = arrivedMs
    this.expectedMs = this.expected.of(sequence + 1) + DELAY_WEIGHT * this.delayMs
    this.freshUntilMs = this.expectedMs + this.options.phi * this.variationMs
  }

  level(nowMs: number): number {
    return this.hasBeat ? Math.max(0, nowMs - this.expectedMs) / this.variationMs : 0
  }

  private learn(arrivedMs: number, sequence: number): void {
    const errorMs = arrivedMs - this.expected.of(sequence) - this.delayMs
    this.delayMs += GAIN * errorMs
    this.variationMs += GAIN * (Math.abs(errorMs) - this.variationMs)
    this.variationMs = Math.max(this.variationMs, VARIATION_MS_MIN)
    this.expected.learn(arrivedMs, sequence)
  }
}
