/** An accrual detector that uses the empirical distribution of intervals. */
import { IntervalDetector } from '../../transport/detectors/interval-detector.js'
import { SortedWindow } from './sorted-window.js'

export interface HistogramOptions {
  /**
   * Factor applied to the observed intervals; above 0. It is the inverse of the paper's scaling factor (0.9).
   */
  readonly stretch: number
  /** The quantile of the scaled intervals at which the peer is suspected; above 0, at most 1. */
  readonly shareThreshold: number
  /** Heartbeat interval assumed before there are samples, in milliseconds. */
  readonly expectedIntervalMs: number
  /** Inter-arrival samples kept. */
  readonly windowSize: number
}

/**
 * Implements Satzger, Pietzowski, Trumler and Ungerer, "A new adaptive accrual failure detector for
 * dependable distributed systems" (2007). The level is the share of intervals up to `silence / stretch`. The
 * detector also learns outages, because a quantile is insensitive to their length.
 */
export class HistogramDetector extends IntervalDetector {
  private readonly intervals: SortedWindow

  constructor(private readonly options: HistogramOptions) {
    super(true)
    this.intervals = new SortedWindow(options.windowSize)
    this.intervals.add(options.expectedIntervalMs)
  }

  protected learn(intervalMs: number): void {
    this.intervals.add(intervalMs)
  }

  protected levelAfter(silentMs: number): number {
    return this.intervals.shareUpTo(silentMs / this.options.stretch)
  }

  protected suspectAfterMs(): number {
    return this.options.stretch * this.intervals.quantile(this.options.shareThreshold)
  }
}
