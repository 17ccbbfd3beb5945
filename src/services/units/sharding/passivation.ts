/** Tracks idle entities in the order in which they became idle, with one timer for all. */
import type { ShellClock } from '../../../time/clock.js'

export class IdleTracker<T> {
  readonly #sinceMs = new Map<T, number>()
  readonly #clock: ShellClock
  readonly #afterMs: number | undefined
  readonly #due: (one: T) => void
  #timer: { cancel(): void } | undefined
  #isOver = false

  /** An entry is removed and passed to `due` after `afterMs`. Undefined disables the tracking. */
  constructor(clock: ShellClock, afterMs: number | undefined, due: (one: T) => void) {
    this.#clock = clock
    this.#afterMs = afterMs
    this.#due = due
  }

  /** Adding an existing entry does not reset its idle time. */
  add(one: T): void {
    if (this.#afterMs === undefined || this.#isOver || this.#sinceMs.has(one)) return
    this.#sinceMs.set(one, this.#clock.nowMs())
    this.#timer ??= this.#clock.schedule(this.#afterMs, () => this.#pass(this.#afterMs!))
  }

  delete(one: T): void {
    this.#sinceMs.delete(one)
  }

  end(): void {
    this.#isOver = true
    this.#timer?.cancel()
    this.#sinceMs.clear()
  }

  #pass(afterMs: number): void {
    this.#timer = undefined
    const nowMs = this.#clock.nowMs()
    for (const [one, sinceMs] of this.#sinceMs) {
      const leftMs = sinceMs + afterMs - nowMs
      if (leftMs > 0) {
        this.#timer = this.#clock.schedule(leftMs, () => this.#pass(afterMs))
        return
      }
      this.#sinceMs.delete(one)
      this.#due(one)
    }
  }
}
