/**
 * Notices a `node-cron` task that stops during its random delay. `node-cron` then abandons the run without
 * calling its coordinator, so only the task's events tell that run from one in progress.
 */
import { importPackage, requireHere } from '../../base/package-files.js'

interface Execution {
  /** Set when the random delay has passed. */
  readonly startedAt?: Date
}

type Listener = (context?: { readonly date?: Date; readonly execution?: Execution }) => void

interface CronTask {
  readonly name?: string
  getStatus(): unknown
  on(event: string, listener: Listener): void
  off(event: string, listener: Listener): void
}

interface CronModule {
  getTasks?(): ReadonlyMap<string, CronTask>
}

export class CronTasks {
  /** The ES module and the CommonJS build each have their own list of tasks. */
  readonly #modules: CronModule[] = []

  constructor() {
    const loaders = [() => importPackage('node-cron'), async () => requireHere('node-cron')]
    // Without the package, as in a bundle, a leaving node waits for every run to complete.
    for (const load of loaders)
      load().then(
        (module) => this.#modules.push(module as CronModule),
        () => {},
      )
  }

  /** True if the task of the run `key` is known, and no longer scheduled. */
  isStopped(key: string): boolean {
    const tasks = this.#tasksOf(key)
    return tasks.length > 0 && tasks.every((task) => task.getStatus() === 'stopped')
  }

  /** Calls `onAbandoned` if the run `key` will never start. Returns a function that stops watching. */
  watch(key: string, onAbandoned: () => void): () => void {
    const removers = this.#tasksOf(key).map((task) => {
      let execution: Execution | undefined
      // This event precedes the delay.
      const onStarted: Listener = (context) => {
        if (key === `${task.name}:${context?.date?.toISOString()}`) execution = context?.execution
      }
      const onStopped = () => {
        if (execution !== undefined && execution.startedAt === undefined) onAbandoned()
      }
      task.on('execution:started', onStarted)
      task.on('task:stopped', onStopped)
      return () => {
        task.off('execution:started', onStarted)
        task.off('task:stopped', onStopped)
      }
    })
    return () => {
      for (const remove of removers) remove()
    }
  }

  /** A key is the task's name and a date in ISO format. */
  #tasksOf(key: string): CronTask[] {
    const name = key.replace(/:\d{4}-[\d-]+T[\d:.]+Z$/, '')
    const tasks = this.#modules.flatMap((module) => [...(module.getTasks?.().values() ?? [])])
    return tasks.filter((task) => task.name === name)
  }
}
