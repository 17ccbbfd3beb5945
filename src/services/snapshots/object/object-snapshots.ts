// The public snapshot store for S3 and similar object stores.

import { optionsCheck } from '../../../base/options/argument.js'
import { integer, text } from '../../../base/options/checks.js'
import type { SnapshotStoreOptions } from '../disk/disk-snapshots.js'
import { FencedStore } from '../fenced-store.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotStore } from '../snapshot-store.js'
import { type ChangeStore, ObjectBackend } from './object-backend.js'
import type { ObjectStore } from './object-store.js'
import { PrefixMarker } from './prefix-marker.js'
import { RequestTimer, withTimeouts } from './request-timeouts.js'

export interface ObjectSnapshotsOptions extends SnapshotStoreOptions {
  /** The prefix of all keys. Give each cluster its own. Default: `skein/`. */
  readonly prefix?: string | undefined
  /**
   * The earlier `name` of a renamed cluster, whose units this one takes over. A claim of any other cluster's
   * unit rejects with `ERR_SKEIN_STORAGE`.
   */
  readonly formerCluster?: string | undefined
  /**
   * The timeout of each request to the store, from 10 ms to 1 hour. Uploads add 1 s per MB, and the download
   * of a snapshot may take 12 times as long. A timeout rejects with `ERR_SKEIN_STORAGE`. Default: 10,000.
   */
  readonly timeoutMs?: number | undefined
}

export const DEFAULT_PREFIX = 'skein/'

export const SHARED_OPTIONS = {
  prefix: true,
  formerCluster: true,
  timeoutMs: true,
  onConflict: true,
} as const

const checkOptionNames = optionsCheck<ObjectSnapshotsOptions>(SHARED_OPTIONS)

/**
 * Stores snapshots in an object store that all nodes share, such as S3. They are as durable as its objects.
 */
export function objectSnapshots(store: ObjectStore, options: ObjectSnapshotsOptions = {}): SnapshotStore {
  return sharedSnapshots(store, checkOptionNames(options))
}

/** `changesWith` is for a store that can also keep changes. Several key spaces may share one `marker`. */
export function sharedSnapshots(
  store: ObjectStore,
  options: ObjectSnapshotsOptions,
  changesWith?: (timer: RequestTimer) => ChangeStore,
  marker?: PrefixMarker,
): SnapshotStore {
  const timer = new RequestTimer(timeoutOf(options))
  const { prefix = DEFAULT_PREFIX, formerCluster, onConflict = () => {} } = options
  const objects = withTimeouts(store, timer)
  return new FencedStore(
    new ObjectBackend(
      objects,
      text(SNAPSHOT_LIMITS.prefixBytesMax)(prefix, 'prefix'),
      changesWith?.(timer),
      formerCluster === undefined
        ? undefined
        : text(SNAPSHOT_LIMITS.formerClusterBytesMax)(formerCluster, 'formerCluster'),
      marker ?? new PrefixMarker(objects, prefix),
    ),
    onConflict,
  )
}

export function timeoutOf({ timeoutMs = SNAPSHOT_LIMITS.storeTimeoutMs }: ObjectSnapshotsOptions): number {
  return integer(10, SNAPSHOT_LIMITS.storeTimeoutMaxMs)(timeoutMs, 'timeoutMs')
}
