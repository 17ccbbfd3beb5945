/**
 * `skein/snapshots`: stores for the persistent state of units.
 * @module skein/snapshots
 */
import '../../base/platform/node-version.js'

export type { StorageFault } from '../storage/faults.js'
export { type DiskSnapshotsOptions, diskSnapshots, type SnapshotStoreOptions } from './disk/disk-snapshots.js'
export { type ObjectSnapshotsOptions, objectSnapshots } from './object/object-snapshots.js'
export type { ObjectStore, StoredObject } from './object/object-store.js'
export {
  type IoRedisClient,
  type RedisClient,
  type RedisSnapshotsOptions,
  redisSnapshots,
} from './object/redis-snapshots.js'
export type { Snapshot, SnapshotClaim, SnapshotOwner, SnapshotStore } from './snapshot-store.js'
