/**
 * A sliding window kept in sorted order. Adding a sample costs two binary searches and one array move.
 * `histogram.ts` reads quantiles from it.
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
