/** An accrual detector that counts missing heartbeats. */
import { INTERVAL_MS_MIN, IntervalDetector } from '../../transport/detectors/interval-detector.js'
import { logOdds, logOddsInverse } from '../../transport/detectors/logistic-normal.js'
import { SampleWindow } from '../../transport/detectors/sample-window.js'
import type { PhiNormalOptions } from './phi-normal.js'

export interface KappaOptions extends Omit<PhiNormalOptions, 'phiThreshold'> {
  /** Tolerated number of missing heartbeats; above 0. At 2.9, the third must be clearly overdue. */
  readonly missingThreshold: number
}

const DEVIATION_MS_MIN = 0.1
/** A heartbeat counts fractionally within this many deviations of its due time, and as 0 or 1 beyond. */
const CUTOFF_DEVIATIONS = 8
const STEPS_MAX = 64
/** Tolerance of the root search, relative to the threshold. */
const TOLERANCE = 1e-12

/**
 * Implements the kappa detector of Hayashibara's thesis, "Accrual failure detectors" (2004). After a silence
 * of `t`, the level is `sum over j of P(Z <= (t - j mean) / deviation)`. Each lost heartbeat therefore adds
 * 1, whereas phi grows ever faster. The thesis leaves the distribution open; this class uses a normal one.
 */
export class KappaDetector extends IntervalDetector {
  private readonly intervals: SampleWindow
  private readonly threshold: number
  /**
   * The missing heartbeat that crosses the threshold. With `crossingDeviations`, it gives the initial guess.
   */
  private readonly crossingBeat: number
  private readonly crossingDeviations: number
  private meanMs = 0
  private deviationMs = 0

  constructor(options: KappaOptions) {
    super(options.learnOutages ?? false)
    this.intervals = new SampleWindow(options.windowSize)
    this.intervals.addExpected(options.expectedIntervalMs)
    this.fit()
    this.threshold = options.missingThreshold
    this.crossingBeat = Math.ceil(this.threshold)
    const fraction = 1 + this.threshold - this.crossingBeat
    this.crossingDeviations =
      fraction === 1 ? CUTOFF_DEVIATIONS : logOddsInverse(Math.log(fraction / (1 - fraction)))
  }

  protected learn(intervalMs: number): void {
    this.intervals.add(intervalMs)
    this.fit()
  }

  protected levelAfter(silentMs: number): number {
    const cutoffMs = CUTOFF_DEVIATIONS * this.deviationMs
    const fullyMissing = Math.max(0, Math.floor((silentMs - cutoffMs) / this.meanMs))
    let missing = fullyMissing
    for (let beat = fullyMissing + 1; beat * this.meanMs < silentMs + cutoffMs; beat += 1)
      missing += 1 / (1 + Math.exp(-logOdds((silentMs - beat * this.meanMs) / this.deviationMs)))
    return missing
  }

  /**
   * Solves for the threshold by regula falsi (Illinois variant). The initial guess is exact if the
   * distributions of consecutive heartbeats do not overlap.
   */
  protected suspectAfterMs(): number {
    let lowMs = 0
    let lowError = this.levelAfter(lowMs) - this.threshold
    if (lowError >= 0) return lowMs
    let highMs = this.crossingBeat * this.meanMs + CUTOFF_DEVIATIONS * this.deviationMs
    let highError = this.levelAfter(highMs) - this.threshold
    let atMs = Math.max(0, this.crossingBeat * this.meanMs + this.crossingDeviations * this.deviationMs)
    let wasAbove: boolean | undefined
    for (let step = 0; step < STEPS_MAX; step += 1) {
      const error = this.levelAfter(atMs) - this.threshold
      if (Math.abs(error) <= TOLERANCE * this.threshold) break
      const isAbove = error > 0
      if (isAbove) {
        if (wasAbove === true) lowError /= 2
        highMs = atMs
        highError = error
      } else {
        if (wasAbove === false) highError /= 2
        lowMs = atMs
        lowError = error
      }
      wasAbove = isAbove
      atMs = (lowMs * highError - highMs * lowError) / (highError - lowError)
    }
    return atMs
  }

  /**
   * Caps the deviation at half an interval. Otherwise heartbeats would count as missing right after an
   * arrival.
   */
  private fit(): void {
    this.meanMs = Math.max(this.intervals.mean, INTERVAL_MS_MIN)
    this.deviationMs = Math.min(this.intervals.deviation(DEVIATION_MS_MIN), this.meanMs / 2)
  }
}
