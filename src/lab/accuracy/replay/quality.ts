/**
 * Computes the quality-of-service metrics of Chen, Toueg and Aguilera (2002) from freshness points. A
 * freshness point is the time at which a detector suspects the peer unless another heartbeat arrives. The
 * peer in a trace is always alive, so every suspicion is a false positive (`mistake`), and detection times
 * come from hypothetical crashes.
 */
import type { Beats } from './beats.js'
import type { ObserverClock } from './observer-clock.js'

export interface QualityOptions {
  /** Heartbeats that only train the detector; 1000 in the literature. */
  readonly warmUpBeats: number
  /** Length of the time blocks used for confidence intervals. */
  readonly blockMs: number
  /** The start of block 0 on the observer's clock. Default: the end of the warm-up. */
  readonly originMs?: number
}

/** Sums over any number of links. */
export class Quality {
  readonly detection = new DurationHistogram()
  /** False positives of all links per time block. The last block also counts any later ones. */
  readonly blocks: number[]
  mistakes = 0
  mistakenMs = 0
  watchedMs = 0

  constructor(blocks = 1) {
    this.blocks = new Array(blocks).fill(0)
  }

  /** Mean duration of a false positive; NaN without any. */
  get mistakeMeanMs(): number {
    return this.mistakenMs / this.mistakes
  }

  /** Share of time in which the peer, which is alive, is trusted. */
  get queryAccuracy(): number {
    return 1 - this.mistakenMs / this.watchedMs
  }
}

/**
 * Adds a link to `quality`. `readings` and `freshMs` are on the detector's clock, which `clock` converts to
 * real time if given.
 *
 * A suspicion starts when the freshness point passes. A heartbeat whose own freshness point has already
 * passed continues the suspicion without counting as a new false positive.
 */
export function addQuality(
  quality: Quality,
  beats: Beats,
  readings: Float64Array,
  freshMs: Float64Array,
  clock: ObserverClock | undefined,
  options: QualityOptions,
): void {
  const { readMs, count } = beats
  const { warmUpBeats, blockMs } = options
  if (count <= warmUpBeats + 1) return
  const fromMs = readMs[warmUpBeats]!
  const untilMs = readMs[count - 1]!
  /** The start of the current suspicion, or Infinity. */
  let suspectedSinceMs = Number.POSITIVE_INFINITY
  const { blocks } = quality
  const { originMs = fromMs } = options
  const startSuspicion = (ms: number) => {
    suspectedSinceMs = ms
    if (ms < fromMs) return
    quality.mistakes += 1
    blocks[Math.min(blocks.length - 1, Math.floor((ms - originMs) / blockMs))]! += 1
  }
  for (let beat = 0; beat < count; beat += 1) {
    if (beat > 0 && suspectedSinceMs === Number.POSITIVE_INFINITY && freshMs[beat - 1]! < readings[beat]!) {
      startSuspicion(clock === undefined ? freshMs[beat - 1]! : clock.noticesAt(freshMs[beat - 1]!))
    }
    const nowMs = readMs[beat]!
    if (freshMs[beat]! <= readings[beat]!) {
      if (suspectedSinceMs === Number.POSITIVE_INFINITY) startSuspicion(nowMs)
    } else if (suspectedSinceMs !== Number.POSITIVE_INFINITY) {
      quality.mistakenMs += Math.max(0, nowMs - Math.max(suspectedSinceMs, fromMs))
      suspectedSinceMs = Number.POSITIVE_INFINITY
    }
    if (beat < warmUpBeats) continue
    const fresh = freshMs[beat]!
    // If the peer crashed now, this would be the start of the final suspicion.
    const detectedAtMs =
      suspectedSinceMs !== Number.POSITIVE_INFINITY
        ? suspectedSinceMs
        : clock === undefined
          ? fresh
          : clock.noticesAt(fresh)
    addCrashes(quality.detection, beats, beat, detectedAtMs)
  }
  if (suspectedSinceMs !== Number.POSITIVE_INFINITY)
    quality.mistakenMs += untilMs - Math.max(suspectedSinceMs, fromMs)
  quality.watchedMs += untilMs - fromMs
}

/**
 * Adds a hypothetical crash right after this heartbeat is sent (the worst case), and after each lost one that
 * follows it. The same freshness point detects them all. The detection time is 0 if the peer is already
 * suspected.
 */
function addCrashes(
  detection: DurationHistogram,
  { turn, allSentMs, count }: Beats,
  beat: number,
  detectedAtMs: number,
): void {
  const until = beat + 1 < count ? turn[beat + 1]! : allSentMs.length
  for (let sent = turn[beat]!; sent < until; sent += 1)
    detection.add(Math.max(0, detectedAtMs - allSentMs[sent]!))
}

// A logarithmic histogram of durations, indexed by the bits of a double for speed.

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
class DurationHistogram {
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
