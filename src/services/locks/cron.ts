/** Lets one node run each time of a task of `node-cron`: whoever gets the lock on that time first. */
import { InvalidOptionError } from '../../options/invalid-option.js'
import type { Lock, LockOptions } from './lock.js'

/** The `RunCoordinator` of `node-cron` 4.6. */
export interface CronCoordinator {
  /** `key` names a task and one of its times. Rejects where nothing is decided within `ttlMs`; `node-cron` skips that time then. */
  shouldRun(key: string, ttlMs: number): Promise<boolean>
  onComplete(key: string): void
  /** The lock of a run that has not completed, for its `fence` and `signal`. Its key is `${name}:${date.toISOString()}`. */
  lockOf(key: string): Lock | undefined
}

/** By so much the clocks of nodes may differ. A process that has ended keeps its locks for as long. */
const SKEW_MS = 5000

/**
 * For `cron.setRunCoordinator`, or the option `runCoordinator` of a task that is `distributed`.
 *
 * ```ts
 * cron.setRunCoordinator(cronCoordinator(cluster))
 * cron.schedule('0 3 * * *', backUp, { name: 'backup', distributed: true })
 * ```
 */
export function cronCoordinator(cluster: {
  tryLock(name: string, options?: LockOptions): Promise<Lock | undefined>
}): CronCoordinator {
  if (typeof cluster?.tryLock !== 'function')
    throw new InvalidOptionError('cluster', cluster, 'what joinCluster resolves with')
  const runs = new Map<string, { readonly lock: Lock; readonly complete: () => void }>()
  return {
    async shouldRun(key, ttlMs) {
      const timeoutMs = Math.min(Math.max(1, Math.ceil(ttlMs)), 2 ** 31 - 1 - SKEW_MS)
      const lock = await cluster.tryLock(`cron:${key}`, { timeoutMs })
      if (lock === undefined) return false
      const completed = new Promise<void>((complete) => void runs.set(key, { lock, complete }))
      void keep(lock, completed, timeoutMs).then(() => runs.delete(key))
      return true
    },
    onComplete(key) {
      runs.get(key)?.complete()
      runs.delete(key)
    },
    lockOf: (key) => runs.get(key)?.lock,
  }
}

/** Not only while it runs: a node whose clock is behind asks later, and may wait for `waitMs`. A node that leaves stays for the clocks alone. */
async function keep(lock: Lock, completed: Promise<void>, waitMs: number): Promise<void> {
  const stopped = new Promise<void>((resolve) => {
    const timer = setTimeout(resolve, waitMs + SKEW_MS).unref()
    lock.signal.addEventListener('abort', () => resolve(void clearTimeout(timer)))
  })
  const skewed = new Promise<void>((resolve) => void setTimeout(resolve, SKEW_MS).unref())
  await Promise.all([completed, stopped, skewed])
  await lock.release()
}
