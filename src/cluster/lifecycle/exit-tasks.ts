/** What a node finishes before its membership ends: hand-overs, last writes. The cluster waits for them, up to a bound. */
import type { Logger } from '../../options/types.js'
import type { ShellClock } from '../../time/clock.js'

export type ExitTask = () => Promise<void> | void

export class ExitTasks {
  readonly #tasks = new Set<() => unknown>()
  readonly #clock: ShellClock
  readonly #logger: Logger

  constructor(clock: ShellClock, logger: Logger) {
    this.#clock = clock
    this.#logger = logger
  }

  /** Returns what takes it back. */
  add(task: () => unknown): () => void {
    this.#tasks.add(task)
    return () => void this.#tasks.delete(task)
  }

  /** Runs all at once; calls `done` when each has ended, failed, or run out of time. */
  run(timeoutMs: number, done: () => void): void {
    if (this.#tasks.size === 0) return done()
    let isLate = false
    const timer = this.#clock.schedule(timeoutMs, () => {
      isLate = true
      this.#logger.warn(
        { timeoutMs },
        'tasks before the exit are not done in time; the node exits without them',
      )
      done()
    })
    void Promise.allSettled([...this.#tasks].map(async (task) => task())).then((results) => {
      timer.cancel()
      for (const result of results) {
        if (result.status === 'rejected')
          this.#logger.error({ err: result.reason }, 'a task before the exit failed')
      }
      if (!isLate) done()
    })
  }
}
