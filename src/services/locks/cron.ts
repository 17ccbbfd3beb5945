/**
 * Runs each scheduled time of a `node-cron` task on one node: the first that gets the lock on that time. It
 * keeps the lock even after a short run, because a node whose clock is behind asks later, and would run that
 * time again.
 */
import { SkeinError } from '../../base/errors.js'
import { refuseOptions } from '../../base/options/argument.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { importPackage, requireHere } from '../../base/package-files.js'
import { CLUSTER_DATE, type ClusterDate } from '../date/cluster-date.js'
import type { Directory } from '../directory/directory.js'
import type { Lock, LockOptions } from './lock.js'

/** The `RunCoordinator` of `node-cron` 4.6. */
export interface CronCoordinator {
  /**
   * `key` names a task and one of its times. Rejects if there is no decision within `ttlMs`, or if this
   * node's clock is wrong. `node-cron` then skips that time on this node.
   */
  shouldRun(key: string, ttlMs: number): Promise<boolean>
  onComplete(key: string): void
  /**
   * The lock of a run in progress, for its `fence` and `signal`. Its key is `${name}:${date.toISOString()}`.
   */
  lockOf(key: string): Lock | undefined
}

interface CronCluster {
  tryLock(name: string, options?: LockOptions): Promise<Lock | undefined>
  readonly directory?: Directory
  beforeExit?(task: () => void): () => void
}

/** The wall clocks that `ClusterDate` accepts differ by less. */
const SKEW_MS = 5000
/** A leaving node records its recent runs under this prefix, in place of the locks that it gives up. */
const RAN_PREFIX = 'cron-ran/'
/** How long such a record is given to reach the other members, and when a later writer removes it. */
const SPREAD_MS = 250
const RAN_KEPT_MS = 600_000

/**
 * For `cron.setRunCoordinator`, or the option `runCoordinator` of a task that is `distributed`.
 *
 * ```ts
 * cron.setRunCoordinator(cronCoordinator(cluster))
 * cron.schedule('0 3 * * *', backUp, { name: 'backup', distributed: true })
 * ```
 */
export function cronCoordinator(cluster: CronCluster): CronCoordinator
export function cronCoordinator(cluster: CronCluster, extra?: unknown): CronCoordinator {
  refuseOptions(extra)
  if (typeof cluster?.tryLock !== 'function')
    throw new InvalidOptionError('cluster', cluster, 'what joinCluster resolves with')
  const date = (cluster as { [CLUSTER_DATE]?: ClusterDate })[CLUSTER_DATE]
  date?.use()
  const runs = new Map<string, { readonly lock: Lock; readonly complete: () => void }>()
  const tasks = new CronTasks()
  const onComplete = (key: string) => {
    runs.get(key)?.complete()
    runs.delete(key)
  }
  return {
    async shouldRun(key, ttlMs) {
      // `node-cron` follows the host's clock, so a node with a wrong one would ask too early, or repeat a run.
      const fault = await date?.verify()
      if (fault !== undefined)
        throw new SkeinError('ERR_SKEIN_FENCED', `${key} is left to other nodes: ${fault}`)
      const timeoutMs = Math.min(Math.max(1, Math.ceil(ttlMs)), 2 ** 31 - 1 - SKEW_MS)
      const lock = await cluster.tryLock(`cron:${key}`, { timeoutMs })
      const hasRun = cluster.directory?.get(RAN_PREFIX + key) !== undefined
      if (lock === undefined || hasRun || tasks.isStopped(key)) {
        void lock?.release()
        return false
      }
      const completed = new Promise<void>((complete) => void runs.set(key, { lock, complete }))
      void completed.then(tasks.watch(key, () => onComplete(key)))
      void Promise.all([completed, outlastLateNodes(cluster, key, lock, timeoutMs)]).then(() =>
        lock.release(),
      )
      return true
    },
    onComplete,
    lockOf: (key) => runs.get(key)?.lock,
  }
}

/**
 * Resolves when no node within `SKEW_MS` can run this time again, or earlier if the lock is lost. A node
 * whose clock is behind asks later, for up to `waitMs`.
 */
async function outlastLateNodes(
  cluster: CronCluster,
  key: string,
  { signal }: Lock,
  waitMs: number,
): Promise<void> {
  const skewElapsed = sleep(SKEW_MS)
  let recordSpread: Promise<void> | undefined
  const record = () => {
    if (recordSpread === undefined && recordRun(cluster, key))
      recordSpread = Promise.race([sleep(SPREAD_MS), skewElapsed])
  }
  // Speed: the record spreads while the node hands over its units.
  const unregister = onExit(cluster, record)
  await sleep(waitMs + SKEW_MS, signal)
  unregister?.()
  if (signal.reason?.code === 'ERR_SKEIN_CLOSED') record()
  await (recordSpread ?? skewElapsed)
}

function onExit(cluster: CronCluster, task: () => void): (() => void) | undefined {
  try {
    return cluster.beforeExit?.(task)
  } catch {
    // The node closed right after the grant.
    return undefined
  }
}

/** Returns false if the lock is still needed: without a directory, or after a failed write. */
function recordRun(cluster: CronCluster, key: string): boolean {
  const { directory } = cluster
  try {
    if (directory === undefined) return false
    for (const old of directory.list(RAN_PREFIX))
      if (Number(old.value) < Date.now() - RAN_KEPT_MS) directory.remove(old.key)
    directory.put(RAN_PREFIX + key, Date.now())
    return true
  } catch {
    // The directory is full or closed, or the key is too long for it.
    return false
  }
}

function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, signal?.aborted ? 0 : ms).unref()
    signal?.addEventListener('abort', () => resolve(void clearTimeout(timer)))
  })
}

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

/**
 * Notices a `node-cron` task that stops during its random delay. `node-cron` then abandons the run without
 * calling its coordinator, so only the task's events tell that run from one in progress.
 */
class CronTasks {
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
