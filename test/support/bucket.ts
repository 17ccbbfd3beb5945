/** An object store in memory, which partitions do not affect. A crashed writer cannot change it. */

import { refuseCrashed, type Writer } from '../../src/node/test-cluster/memory-storage.js'
import { objectSnapshots } from '../../src/services/snapshots/object/object-snapshots.js'
import type { ObjectStore, StoredObject } from '../../src/services/snapshots/object/object-store.js'
import type { SnapshotStore } from '../../src/services/snapshots/snapshot-store.js'

export class BucketInMemory {
  readonly #objects = new Map<string, StoredObject>()
  #writes = 0

  storeOf(writer: Writer = { isCrashed: false }): ObjectStore {
    return {
      get: async (key) => {
        const found = this.#objects.get(key)
        return found && { ...found, bytes: new Uint8Array(found.bytes) }
      },
      put: async (key, bytes, { ifMatch, ifNoneMatch }) => {
        refuseCrashed(writer)
        const etag = this.#objects.get(key)?.etag
        if (ifMatch !== undefined && ifMatch !== etag) return false
        if (ifNoneMatch !== undefined && etag !== undefined) return false
        this.#writes += 1
        this.#objects.set(key, { bytes: new Uint8Array(bytes), etag: String(this.#writes) })
        return true
      },
      delete: async (key) => {
        refuseCrashed(writer)
        this.#objects.delete(key)
      },
    }
  }
}

/** An external store for all nodes of a test cluster. */
export function sharedStore(): SnapshotStore {
  return objectSnapshots(new BucketInMemory().storeOf())
}
