/**
 * A sliding window with mean and variance. Adding a sample takes amortised constant time and no allocation.
 */
export class SampleWindow {
  private readonly samples: Float64Array
  private next = 0
  private sum = 0
  private squareSum = 0
  count = 0

  /** Holds `size` samples, at least 2. */
  constructor(size: number) {
    this.samples = new Float64Array(Math.max(2, size))
  }

  /** NaN while there is no sample. */
  get mean(): number {
    return this.sum / this.count
  }

  /** The population variance, clamped because rounding can make it negative. */
  get variance(): number {
    const mean = this.mean
    return Math.max(0, this.squareSum / this.count - mean * mean)
  }

  /** Standard deviation, but at least `floor`. */
  deviation(floor: number): number {
    return Math.max(Math.sqrt(this.variance), floor)
  }

  add(sample: number): void {
    const { samples } = this
    if (this.count === samples.length) {
      const oldest = samples[this.next]!
      this.sum -= oldest
      this.squareSum -= oldest * oldest
    } else {
      this.count += 1
    }
    samples[this.next] = sample
    this.sum += sample
    this.squareSum += sample * sample
    this.next = this.next + 1 === samples.length ? 0 : this.next + 1
    // Recompute once per pass through the buffer, so that rounding errors cannot accumulate.
    if (this.next === 0) this.rebuildSums()
  }

  /** Seeds the window with two samples, 25% below and above the expected interval. */
  addExpected(intervalMs: number): void {
    this.add(intervalMs * 0.75)
    this.add(intervalMs * 1.25)
  }

  private rebuildSums(): void {
    this.sum = 0
    this.squareSum = 0
    for (let index = 0; index < this.count; index += 1) {
      const sample = this.samples[index]!
      this.sum += sample
      this.squareSum += sample * sample
    }
  }
}
