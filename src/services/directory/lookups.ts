/**
 * Repeats the lookup of records for which callers wait. A member cannot tell whether it has missed a
 * broadcast. `LiveDirectory` uses it only in large clusters, where a hub broadcasts the records of unit
 * owners (see replica.ts).
 */
import type { ShellClock } from '../../base/time/clock.js'
import { DIRECTORY_LIMITS } from './limits.js'

const REPEAT_MS = 1000
/** The encoded size of a version and its punctuation. */
const VERSION_BYTES = 24

/** Returns the keys for which a caller waits now. It is no longer called once it has returned none. */
export type AwaitedKeys = () => readonly string[]

export class Lookups {
  readonly #sources = new Set<AwaitedKeys>()
  /** The keys that did not fit into the last message. They go first in the next one. */
  readonly #queued = new Set<string>()
  #timer: { cancel(): void } | undefined

  constructor(
    private readonly clock: ShellClock,
    private readonly send: (keys: readonly string[], attempt: number) => void,
  ) {}

  add(source: AwaitedKeys): void {
    this.#sources.add(source)
    this.#timer ??= this.clock.schedule(0, () => this.#run(0))
  }

  close(): void {
    this.#timer?.cancel()
  }

  #run(attempt: number): void {
    for (const source of this.#sources) {
      const keys = source()
      if (keys.length === 0) this.#sources.delete(source)
      for (const key of keys) if (this.#queued.size < DIRECTORY_LIMITS.recordsMax) this.#queued.add(key)
    }
    this.#timer = undefined
    if (this.#queued.size === 0) return
    this.#timer = this.clock.schedule(REPEAT_MS, () => this.#run(attempt + 1))
    this.send(this.#takeBatch(), attempt)
  }

  #takeBatch(): readonly string[] {
    const keys: string[] = []
    let bytes = 0
    for (const key of this.#queued) {
      if (bytes >= DIRECTORY_LIMITS.chunkBytes) break
      this.#queued.delete(key)
      keys.push(key)
      bytes += Buffer.byteLength(key) + VERSION_BYTES
    }
    return keys
  }
}
