/** A logarithmic histogram of durations, indexed by the bits of a double for speed. */

/** Mantissa bits in the bin index. A bin is at most 0.024% wide. */
const MANTISSA_BITS = 12
/** The high 32 bits of a double hold the sign, the exponent (biased by 1023) and 20 mantissa bits. */
const SHIFT = 20 - MANTISSA_BITS
/** 2^-10 ms to 2^34 ms: a microsecond to half a year. */
const EXPONENT_MIN = -10
const EXPONENT_MAX = 34
const FIRST_BIN = (1023 + EXPONENT_MIN) << MANTISSA_BITS
const BINS = (EXPONENT_MAX - EXPONENT_MIN) << MANTISSA_BITS

/** Adding a value takes a few nanoseconds. Quantiles are accurate to 0.024%. */
export class DurationHistogram {
  private readonly bins = new Uint32Array(BINS)
  private readonly doubleBits = new DataView(new ArrayBuffer(8))
  private sumMs = 0
  count = 0

  add(durationMs: number): void {
    this.doubleBits.setFloat64(0, durationMs)
    const bin = (this.doubleBits.getUint32(0) >>> SHIFT) - FIRST_BIN
    this.bins[bin < 0 ? 0 : bin >= BINS ? BINS - 1 : bin]! += 1
    this.sumMs += durationMs
    this.count += 1
  }

  /** NaN while it is empty. */
  get meanMs(): number {
    return this.sumMs / this.count
  }

  /** Returns the quantiles for ascending `shares` from 0 to 1, or NaN if the histogram is empty. */
  quantilesMs(shares: readonly number[]): number[] {
    let [bin, below] = [-1, 0]
    return shares.map((share) => {
      if (this.count === 0) return Number.NaN
      const rank = Math.max(1, share * this.count)
      while (below < rank && bin < BINS - 1) {
        bin += 1
        below += this.bins[bin]!
      }
      const within = 1 - (below - rank) / this.bins[bin]!
      return bin === 0 ? 0 : startOf(bin) + within * (startOf(bin + 1) - startOf(bin))
    })
  }
}

function startOf(bin: number): number {
  const word = bin + FIRST_BIN
  const mantissa = (word & ((1 << MANTISSA_BITS) - 1)) / (1 << MANTISSA_BITS)
  return (1 + mantissa) * 2 ** ((word >> MANTISSA_BITS) - 1023)
}
