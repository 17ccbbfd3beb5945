/** A phi accrual detector that assumes Weibull-distributed intervals. */
import { INTERVAL_MS_MIN, IntervalDetector } from '../../transport/detectors/interval-detector.js'
import { SampleWindow } from '../../transport/detectors/sample-window.js'
import { inverseShape, lnGamma } from './weibull-shape.js'

export interface WeibullOptions {
  /** Suspicion threshold on the scale of phi; above 0. */
  readonly phiThreshold: number
  /** Heartbeat interval assumed before there are samples, in milliseconds. */
  readonly expectedIntervalMs: number
  /** Inter-arrival samples kept; 1000 in the literature. */
  readonly windowSize: number
  /** Whether the interval that ended a suspicion is learned; default: false. */
  readonly learnOutages?: boolean
}

const DEVIATION_MS_MIN = 0.1

/**
 * Implements Liu, Wu, Wu, Dong, Zhao and Wen, "A Weibull distribution accrual failure detector for cloud
 * computing" (2017): `phi = (t / scale)^shape / ln 10`. It fits shape and scale by the method of moments. A
 * maximum-likelihood fit would scan the window on every heartbeat and is sensitive to bursts.
 */
export class WeibullDetector extends IntervalDetector {
  private readonly intervals: SampleWindow
  private scaleMs = 0
  /** 1 / shape. */
  private reciprocalShape = 0

  constructor(private readonly options: WeibullOptions) {
    super(options.learnOutages ?? false)
    this.intervals = new SampleWindow(options.windowSize)
    this.intervals.addExpected(options.expectedIntervalMs)
    this.fit()
  }

  protected learn(intervalMs: number): void {
    this.intervals.add(intervalMs)
    this.fit()
  }

  protected levelAfter(silentMs: number): number {
    return Math.min((silentMs / this.scaleMs) ** (1 / this.reciprocalShape) / Math.LN10, Number.MAX_VALUE)
  }

  protected suspectAfterMs(): number {
    return this.scaleMs * (this.options.phiThreshold * Math.LN10) ** this.reciprocalShape
  }

  private fit(): void {
    const meanMs = Math.max(this.intervals.mean, INTERVAL_MS_MIN)
    this.reciprocalShape = inverseShape(this.intervals.deviation(DEVIATION_MS_MIN) / meanMs)
    this.scaleMs = meanMs / Math.exp(lnGamma(1 + this.reciprocalShape))
  }
}
