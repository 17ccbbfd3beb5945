/** The clock of one test node. Its timers are deferred while the process is paused. */
import type { ShellClock } from '../time/clock.js'
import type { Clock, Timer } from '../time/virtual-clock.js'

export class ProcessClock implements ShellClock {
  readonly #time: Clock
  /** The timers that expired during the pause. Undefined while the process runs. */
  #overdue: (() => void)[] | undefined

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

  pause(): void {
    this.#overdue ??= []
  }

  resume(): void {
    for (const run of this.#overdue ?? []) this.#time.schedule(0, run)
    this.#overdue = undefined
  }
}
