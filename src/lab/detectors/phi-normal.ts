/**
 * The original detector of Hayashibara, Defago, Yared and Katayama, "The phi accrual failure detector"
 * (2004), sections 4 and 5. It assumes normally distributed intervals and suspects after `mean + z
 * deviation`, where `z` is the quantile for the threshold.
 */
import { IntervalDetector } from '../../transport/detectors/interval-detector.js'
import { SampleWindow } from '../../transport/detectors/sample-window.js'
import { normalTailInverse, normalTailLn } from './normal-tail.js'

export interface PhiNormalOptions {
  /** Suspicion threshold on the scale of phi; above 0. */
  readonly phiThreshold: number
  /** Heartbeat interval assumed before there are samples, in milliseconds. */
  readonly expectedIntervalMs: number
  /** Inter-arrival samples kept; 1000 in the paper. */
  readonly windowSize: number
  /** Whether the interval that ended a suspicion is learned, as in the paper; default: false. */
  readonly learnOutages?: boolean
}

/**
 * The paper has no minimum. Without one, a peer with no jitter is suspected the moment its heartbeat is due.
 */
const DEVIATION_MS_MIN = 0.1

export class PhiNormalDetector extends IntervalDetector {
  private readonly intervals: SampleWindow
  private readonly zAtThreshold: number

  constructor(options: PhiNormalOptions) {
    super(options.learnOutages ?? false)
    this.intervals = new SampleWindow(options.windowSize)
    this.intervals.addExpected(options.expectedIntervalMs)
    this.zAtThreshold = normalTailInverse(options.phiThreshold)
  }

  protected learn(intervalMs: number): void {
    this.intervals.add(intervalMs)
  }

  protected levelAfter(silentMs: number): number {
    const z = (silentMs - this.intervals.mean) / this.intervals.deviation(DEVIATION_MS_MIN)
    return Math.abs(normalTailLn(z)) / Math.LN10
  }

  protected suspectAfterMs(): number {
    return Math.max(0, this.intervals.mean + this.zAtThreshold * this.intervals.deviation(DEVIATION_MS_MIN))
  }
}
