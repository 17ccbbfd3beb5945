/**
 * `skein/locks`: types and integrations for `cluster.lock` and `cluster.election`.
 * @module skein/locks
 */
import '../../base/platform/node-version.js'

export { type CronCoordinator, cronCoordinator } from './cron.js'
export type { Election, ElectionOptions, Lock, LockOptions, Tenure } from './lock.js'
