/**
 * Estimates where a database has garbage: values that were deleted or overwritten. It remembers a sample of the
 * written keys, weighted by size, and sees which of them die. So it needs no knowledge of the keys' meaning.
 */
import { STORAGE_LIMITS } from './limits.js'

/** What LevelDB stores beside the key and the value, for an entry and for its tombstone. */
const OVERHEAD_BYTES = 24
const GOLDEN_RATIO = 0.618033988749895

interface Sample {
  readonly key: string
  /** The amount of data that this key represents. */
  readonly bytes: number
  readonly isDead: boolean
}

export interface GarbageRange {
  /** Its sampled dead keys, in order. */
  readonly keys: string[]
  bytes: number
  deadBytes: number
}

export class GarbageMap {
  readonly #live = new Map<string, number>()
  #liveBytes = 0
  #dead: Sample[] = []
  #newDeadBytes = 0
  #bytesToSample = 0
  #phase = 0

  /** True if enough garbage has arisen since the last `takeRanges`. */
  get isDue(): boolean {
    return this.#newDeadBytes >= STORAGE_LIMITS.reclaimBytes
  }

  /** True if the garbage that has arisen since the last `takeRanges` exceeds both its limit and the live data. */
  get isOverdue(): boolean {
    return this.#newDeadBytes >= Math.max(STORAGE_LIMITS.overdueBytes, this.#liveBytes)
  }

  get liveKeys(): string[] {
    return [...this.#live.keys()]
  }

  clear(): void {
    this.#live.clear()
    this.#liveBytes = 0
    this.#dead = []
    this.#newDeadBytes = 0
  }

  /** Records a stored value. */
  add(key: string | Buffer, valueBytes: number): void {
    const { sampleBytes } = STORAGE_LIMITS
    const bytes = 2 * key.length + valueBytes + OVERHEAD_BYTES
    if (bytes < sampleBytes) {
      this.#bytesToSample -= bytes
      if (this.#bytesToSample > 0) return
      // The interval varies, because a fixed one could always miss one of several writers that take turns.
      this.#phase = (this.#phase + GOLDEN_RATIO) % 1
      this.#bytesToSample += (0.5 + this.#phase) * sampleBytes
    }
    const text = key.toString()
    this.remove(text)
    this.#live.set(text, Math.max(bytes, sampleBytes))
    this.#liveBytes += Math.max(bytes, sampleBytes)
  }

  /** Records that the value of this key, if any, is now garbage. */
  remove(key: string): void {
    const bytes = this.#live.get(key)
    if (bytes === undefined) return
    this.#live.delete(key)
    this.#liveBytes -= bytes
    this.#dead.push({ key, bytes, isDead: true })
    this.#newDeadBytes += bytes
  }

  /** Takes back a dead key of a range, so that a later range has it again. */
  postpone(key: string, bytes: number): void {
    this.#dead.push({ key, bytes, isDead: true })
  }

  /**
   * Returns the ranges that are at least half garbage, and forgets their dead keys. Their compaction
   * thus rewrites no more than it frees, and the garbage that stays is less than the live data.
   */
  takeRanges(): readonly GarbageRange[] {
    const samples = [...this.#live].map(([key, bytes]) => ({ key, bytes, isDead: false })).concat(this.#dead)
    samples.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)))
    this.#dead = []
    this.#newDeadBytes = 0
    const ranges: GarbageRange[] = []
    let range: GarbageRange | undefined
    for (const window of windowsOf(samples)) {
      const dead = window.filter(({ isDead }) => isDead)
      if (2 * bytesOf(dead) < bytesOf(window)) {
        this.#dead.push(...dead)
        range = undefined
        continue
      }
      if (range === undefined || range.bytes >= STORAGE_LIMITS.reclaimStepBytes) {
        range = { keys: [], bytes: 0, deadBytes: 0 }
        ranges.push(range)
      }
      range.keys.push(...dead.map(({ key }) => key))
      range.bytes += bytesOf(window)
      range.deadBytes += bytesOf(dead)
    }
    return ranges
  }
}

function* windowsOf(samples: readonly Sample[]): Generator<readonly Sample[]> {
  let [from, bytes] = [0, 0]
  for (const [i, sample] of samples.entries()) {
    bytes += sample.bytes
    if (bytes < STORAGE_LIMITS.reclaimWindowBytes && i < samples.length - 1) continue
    yield samples.slice(from, i + 1)
    from = i + 1
    bytes = 0
  }
}

function bytesOf(samples: readonly Sample[]): number {
  return samples.reduce((sum, { bytes }) => sum + bytes, 0)
}
