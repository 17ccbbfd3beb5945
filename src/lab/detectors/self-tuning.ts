/** A variant of Chen's detector that adjusts its margin by feedback. */

import { FreshnessDetector } from '../../transport/detectors/freshness.js'
import { ExpectedArrival } from './expected-arrival.js'

export interface SelfTuningOptions {
  /** Interval at which heartbeats are sent, in milliseconds. */
  readonly intervalMs: number
  /** Target detection time from the last arrival, in milliseconds; above `intervalMs`. */
  readonly detectWithinMs: number
  /** Heartbeats from which the expected arrival is estimated; 1000 in the paper. */
  readonly windowSize: number
}

/** Heartbeats between adjustments of the margin. */
const SLOT_BEATS = 100
/** Size of one adjustment, in intervals (alpha beta in the paper). */
const STEP = 0.1

/**
 * Implements SFD from Xiong, Vasilakos, Wu, Yang, Rindos, Zhou, Song and Pan, "A self-tuning failure
 * detection scheme for cloud computing service" (2012). It suspects at `EA(n + 1) + margin`, where EA is the
 * expected arrival. Every 100 heartbeats, the margin:
 * - grows if there were false positives and detection meets its target;
 * - shrinks if there were none and detection is too slow.
 *
 * The accuracy target is fixed at zero false positives. The level is `lateness / margin`.
 */
export class SelfTuningDetector extends FreshnessDetector {
  private readonly expected: ExpectedArrival
  private readonly stepMs: number
  private marginMs: number
  private expectedMs = 0
  private beats = 0
  private mistakes = 0
  private detectionSumMs = 0

  /** The margin starts at one interval, or less if the target requires it. */
  constructor(private readonly options: SelfTuningOptions) {
    super()
    const { intervalMs, detectWithinMs, windowSize } = options
    this.expected = new ExpectedArrival(intervalMs, windowSize)
    this.stepMs = STEP * intervalMs
    this.marginMs = Math.max(this.stepMs, Math.min(intervalMs, detectWithinMs - intervalMs))
  }

  heartbeat(arrivedMs: number, sequence: number, _sentMs: number, learn = true): void {
    if (this.suspects(arrivedMs)) this.mistakes += 1
    if (learn || !this.hasBeat) this.expected.learn(arrivedMs, sequence)
    this.lastBeatMs = arrivedMs
    this.expectedMs = this.expected.of(sequence + 1)
    this.detectionSumMs += this.expectedMs + this.marginMs - arrivedMs
    this.beats += 1
    if (this.beats === SLOT_BEATS) this.tune()
    this.freshUntilMs = this.expectedMs + this.marginMs
  }

  level(nowMs: number): number {
    return this.hasBeat ? Math.max(0, nowMs - this.expectedMs) / this.marginMs : 0
  }

  private tune(): void {
    const isAccurate = this.mistakes === 0
    const isFast = this.detectionSumMs <= this.beats * this.options.detectWithinMs
    if (!isAccurate && isFast) this.marginMs += this.stepMs
    // Keep at least one step. Without a margin, half of all heartbeats would be late.
    if (isAccurate && !isFast) this.marginMs = Math.max(this.stepMs, this.marginMs - this.stepMs)
    this.beats = 0
    this.mistakes = 0
    this.detectionSumMs = 0
  }
}
