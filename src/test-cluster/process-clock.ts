/** The clock of one node of a test cluster, whose timers wait while its process stands still. */
import type { ShellClock } from '../time/clock.js'
import type { Clock, Timer } from '../time/virtual-clock.js'

export class ProcessClock implements ShellClock {
  readonly #time: Clock
  /** Timers that came due during the pause; undefined while it runs. */
  #overdue: (() => void)[] | undefined

  constructor(time: Clock) {
    this.#time = time
  }

  /** Whole milliseconds: the machine reckons in integers. */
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
    // As `setTimeout`. A fraction would not move `nowMs`, and whoever waits for it would arm the same timer again and again.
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
