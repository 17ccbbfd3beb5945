/** An accrual detector that uses the empirical distribution of intervals. */
import { IntervalDetector } from '../../transport/detectors/interval-detector.js'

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

/**
 * A sliding window kept in sorted order. Adding a sample costs two binary searches and one array move.
 * The detector reads quantiles from it.
 */
export class SortedWindow {
  /** A ring buffer of the same samples, which shows the one to evict. */
  private readonly inArrivalOrder: Float64Array
  private readonly sorted: Float64Array
  private next = 0
  private count = 0

  /** Holds `size` samples, at least 1. */
  constructor(size: number) {
    this.inArrivalOrder = new Float64Array(Math.max(1, size))
    this.sorted = new Float64Array(this.inArrivalOrder.length)
  }

  add(sample: number): void {
    const { inArrivalOrder, sorted } = this
    const isFull = this.count === inArrivalOrder.length
    // Shift the samples between the freed slot and the position of the new sample.
    const hole = isFull ? this.countUpTo(inArrivalOrder[this.next]!) - 1 : this.count
    const upTo = this.countUpTo(sample)
    const insertAt = upTo > hole ? upTo - 1 : upTo
    if (insertAt > hole) sorted.copyWithin(hole, hole + 1, insertAt + 1)
    else sorted.copyWithin(insertAt + 1, insertAt, hole)
    sorted[insertAt] = sample
    if (!isFull) this.count += 1
    inArrivalOrder[this.next] = sample
    this.next = this.next + 1 === inArrivalOrder.length ? 0 : this.next + 1
  }

  /** Share of the samples that do not exceed `value`; NaN while there is none. */
  shareUpTo(value: number): number {
    return this.countUpTo(value) / this.count
  }

  /** The smallest sample that at least `share` of all samples do not exceed. */
  quantile(share: number): number {
    return this.sorted[Math.max(0, Math.ceil(share * this.count) - 1)]!
  }

  private countUpTo(value: number): number {
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.sorted[middle]! <= value) low = middle + 1
      else high = middle
    }
    return low
  }
}
