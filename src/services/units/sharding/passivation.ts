/** Those that have been left alone, for longest first; one timer for all of them. */
import type { ShellClock } from '../../../time/clock.js'

export class IdleOnes<T> {
  readonly #sinceMs = new Map<T, number>()
  readonly #clock: ShellClock
  readonly #afterMs: number | undefined
  readonly #due: (one: T) => void
  #timer: { cancel(): void } | undefined
  #isOver = false

  /** `due`: called with each that has been here for `afterMs`; it is not here any more then. Undefined: nobody ever is. */
  constructor(clock: ShellClock, afterMs: number | undefined, due: (one: T) => void) {
    this.#clock = clock
    this.#afterMs = afterMs
    this.#due = due
  }

  /** Nothing changes for one that is here already. */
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
