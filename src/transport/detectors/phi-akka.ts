/**
 * Akka's variant of Hayashibara, Defago, Yared and Katayama, "The phi accrual failure detector" (2004). It
 * approximates the normal tail (Bowling et al. 2009), adds an acceptable pause to the mean, and sets a
 * minimum deviation.
 */
import { IntervalDetector } from './interval-detector.js'
import { logOdds, logOddsInverse } from './logistic-normal.js'
import { SampleWindow } from './sample-window.js'

export interface PhiAkkaOptions {
  /** Suspicion threshold on the scale of phi; above 0. */
  readonly phiThreshold: number
  /** Heartbeat interval assumed before there are samples, in milliseconds. */
  readonly expectedIntervalMs: number
  /** Added to the mean, in milliseconds. */
  readonly acceptablePauseMs: number
  /** Floor of the deviation, in milliseconds; above 0. */
  readonly minStdDeviationMs: number
  /** Inter-arrival samples kept; at least 2. */
  readonly windowSize: number
  /** Whether to learn the interval that ended a suspicion. Default: false, as in Akka. */
  readonly learnOutages?: boolean
}

/**
 * `phi = -log10 P(an arrival is later than elapsedMs)`. With `y = (elapsed - mean) / deviation` the tail is
 * `e / (1 + e)`, `e = exp(-s)`, `s = y (1.5976 + 0.070566 y^2)`, hence `phi = log10(1 + exp(s))`. Computed as
 * `(max(s, 0) + log1p(exp(-|s|))) / ln 10` it neither overflows nor loses the far tail: finite for any finite
 * input.
 */
export function phiAkka(elapsedMs: number, meanMs: number, stdDeviationMs: number): number {
  const s = logOdds((elapsedMs - meanMs) / stdDeviationMs)
  return (Math.max(s, 0) + Math.log1p(Math.exp(-Math.abs(s)))) / Math.LN10
}

/** Inverts `phiAkka`: returns the `y` that gives `phi`. */
export function phiAkkaInverse(phi: number): number {
  return logOddsInverse(phi * Math.LN10 + Math.log1p(-(10 ** -phi)))
}

/** Each call takes amortised constant time. */
export class PhiAkkaDetector extends IntervalDetector {
  private readonly intervals: SampleWindow
  private readonly yAtThreshold: number

  constructor(private readonly options: PhiAkkaOptions) {
    super(options.learnOutages ?? false)
    this.intervals = new SampleWindow(options.windowSize)
    this.intervals.addExpected(options.expectedIntervalMs)
    this.yAtThreshold = phiAkkaInverse(options.phiThreshold)
  }

  /** Phi now; 0 before the first heartbeat. */
  phi(nowMs: number): number {
    return this.level(nowMs)
  }

  /** Mean of the samples, without the acceptable pause. */
  get meanMs(): number {
    return this.intervals.mean
  }

  /** The population standard deviation, as in Akka, and at least `minStdDeviationMs`. */
  get stdDeviationMs(): number {
    return this.intervals.deviation(this.options.minStdDeviationMs)
  }

  protected learn(intervalMs: number): void {
    this.intervals.add(intervalMs)
  }

  protected levelAfter(silentMs: number): number {
    return phiAkka(silentMs, this.meanMs + this.options.acceptablePauseMs, this.stdDeviationMs)
  }

  protected suspectAfterMs(): number {
    const silenceMs = this.meanMs + this.options.acceptablePauseMs + this.yAtThreshold * this.stdDeviationMs
    return Math.max(0, silenceMs)
  }
}
