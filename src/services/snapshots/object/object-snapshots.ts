// The public snapshot store for S3 and similar object stores.
import { text } from '../../../options/checks.js'
import { spellingOf } from '../../../options/spelling.js'
import type { SnapshotStoreOptions } from '../disk/disk-snapshots.js'
import { ShelfStore } from '../fenced-store.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotStore } from '../snapshot-store.js'
import { ObjectShelf } from './object-backend.js'
import type { ObjectStore } from './object-store.js'

export interface ObjectSnapshotsOptions extends SnapshotStoreOptions {
  /** The prefix of all keys. Give each cluster its own. Default: `skein/`. */
  readonly prefix?: string | undefined
}

const spelling = spellingOf<ObjectSnapshotsOptions>({ prefix: true, onConflict: true })

/**
 * Stores snapshots in an object store that all nodes share, such as S3. They are as durable as its objects.
 */
export function objectSnapshots(store: ObjectStore, options: ObjectSnapshotsOptions = {}): SnapshotStore {
  spelling(options)
  const { prefix = 'skein/', onConflict = () => {} } = options
  return new ShelfStore(
    new ObjectShelf(store, text(SNAPSHOT_LIMITS.prefixBytesMax)(prefix, 'prefix')),
    onConflict,
  )
}
