/** The clock of one test node. Its timers are deferred while the process is paused. */
import type { ShellClock } from '../../base/time/clock.js'
import type { Clock, Timer } from '../../base/time/virtual-clock.js'

export class ProcessClock implements ShellClock {
  readonly #time: Clock
  /** The timers that expired during the pause. Undefined while the process runs. */
  #overdue: (() => void)[] | undefined
  /** For each pending timer of `scheduleByDate`, the function that fires it early. */
  readonly #dateTimers = new Set<() => void>()

  constructor(time: Clock) {
    this.#time = time
  }

  /** Returns whole milliseconds, which the state machine requires. */
  nowMs(): number {
    return Math.floor(this.#time.nowMs())
  }

  schedule(delayMs: number, task: () => void): Timer {
    let isCancelled = false
    const run = (): void => {
      if (isCancelled) return
      if (this.#overdue === undefined) task()
      else this.#overdue.push(run)
    }
    // Round up to at least 1 ms. A fractional delay would not advance `nowMs`, so callers would spin.
    const timer = this.#time.schedule(Math.max(1, Math.ceil(delayMs)), run)
    return {
      cancel: () => {
        isCancelled = true
        timer.cancel()
      },
    }
  }

  scheduleByDate(delayMs: number, task: () => void): Timer {
    const run = (): void => {
      this.#dateTimers.delete(fireEarly)
      task()
    }
    let timer = this.schedule(delayMs, run)
    const fireEarly = (): void => {
      timer.cancel()
      timer = this.schedule(0, run)
    }
    this.#dateTimers.add(fireEarly)
    return {
      cancel: () => {
        this.#dateTimers.delete(fireEarly)
        timer.cancel()
      },
    }
  }

  /** Fires the timers of `scheduleByDate`, once the process runs. */
  dateAdvanced(): void {
    for (const fireEarly of this.#dateTimers) fireEarly()
  }

  pause(): void {
    this.#overdue ??= []
  }

  resume(): void {
    for (const run of this.#overdue ?? []) this.#time.schedule(0, run)
    this.#overdue = undefined
  }
}
