/**
 * Tracks idle entities in the order in which they became idle, with one timer for all. A shard uses it for
 * `passivateAfterMs`. All entries have the same timeout, so the first in the map expires first.
 */
import type { ShellClock } from '../../../base/time/clock.js'

export class IdleTracker<T> {
  readonly #sinceMs = new Map<T, number>()
  readonly #clock: ShellClock
  readonly #afterMs: number | undefined
  readonly #onExpired: (entry: T) => void
  #timer: { cancel(): void } | undefined
  #isOver = false

  /** An entry is removed and passed to `onExpired` after `afterMs`. Undefined disables the tracking. */
  constructor(clock: ShellClock, afterMs: number | undefined, onExpired: (entry: T) => void) {
    this.#clock = clock
    this.#afterMs = afterMs
    this.#onExpired = onExpired
  }

  /** Adding an existing entry does not reset its idle time. */
  add(entry: T): void {
    if (this.#afterMs === undefined || this.#isOver || this.#sinceMs.has(entry)) return
    this.#sinceMs.set(entry, this.#clock.nowMs())
    this.#timer ??= this.#clock.schedule(this.#afterMs, () => this.#expire(this.#afterMs!))
  }

  delete(entry: T): void {
    this.#sinceMs.delete(entry)
  }

  end(): void {
    this.#isOver = true
    this.#timer?.cancel()
    this.#sinceMs.clear()
  }

  #expire(afterMs: number): void {
    this.#timer = undefined
    const nowMs = this.#clock.nowMs()
    for (const [entry, sinceMs] of this.#sinceMs) {
      const leftMs = sinceMs + afterMs - nowMs
      if (leftMs > 0) {
        this.#timer = this.#clock.schedule(leftMs, () => this.#expire(afterMs))
        return
      }
      this.#sinceMs.delete(entry)
      this.#onExpired(entry)
    }
  }
}
