/** Runs the tasks that a leaving node finishes before it exits, such as handovers and final writes. */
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

  /** Returns a function that removes the task. */
  add(task: () => unknown): () => void {
    this.#tasks.add(task)
    return () => void this.#tasks.delete(task)
  }

  /** Runs all tasks concurrently. Calls `done` when all have settled, or after `timeoutMs`. */
  run(timeoutMs: number, done: () => void): void {
    if (this.#tasks.size === 0) return done()
    let isLate = false
    const timer = this.#clock.schedule(timeoutMs, () => {
      isLate = true
      this.#logger.warn({ timeoutMs }, 'beforeExit tasks timed out; the node exits without them')
      done()
    })
    void Promise.allSettled([...this.#tasks].map(async (task) => task())).then((results) => {
      timer.cancel()
      for (const result of results) {
        if (result.status === 'rejected')
          this.#logger.error({ err: result.reason }, 'a beforeExit task failed')
      }
      if (!isLate) done()
    })
  }
}
