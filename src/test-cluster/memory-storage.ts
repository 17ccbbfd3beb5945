/**
 * In-memory storage for a test cluster: a disk per machine, and an object store that partitions do not
 * affect. A crashed process cannot write, so its cleanup code persists nothing.
 */
import type { LastMembersStore } from '../cluster/founding/last-members.js'
import type { LastMember } from '../core/model/settings.js'
import { SkeinError } from '../errors.js'
import type { ObjectStore, StoredObject } from '../services/snapshots/object/object-store.js'
import type { Storage, StoragePart } from '../services/storage/storage.js'

export interface Writer {
  readonly isCrashed: boolean
}

export class BucketInMemory {
  readonly #objects = new Map<string, StoredObject>()
  #writes = 0

  storeOf(writer: Writer): ObjectStore {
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

export class DiskInMemory {
  readonly #parts = new Map<string, Map<string, Uint8Array>>()
  #lastMembers: readonly LastMember[] = []

  storageOf(writer: Writer, dataDir: string): Storage {
    const opened = new Map<string, StoragePart>()
    const part = (name: string): StoragePart => {
      if (!this.#parts.has(name)) this.#parts.set(name, new Map())
      if (!opened.has(name)) opened.set(name, partOf(this.#parts.get(name)!, writer))
      return opened.get(name)!
    }
    return { dataDir, part, close: async () => {} }
  }

  membersStoreOf(writer: Writer): LastMembersStore {
    return {
      read: async () => this.#lastMembers,
      write: (members) => {
        if (!writer.isCrashed) this.#lastMembers = members
      },
    }
  }
}

function partOf(records: Map<string, Uint8Array>, writer: Writer): StoragePart {
  return {
    get: async (key) => records.get(key)?.slice(),
    async *entries(from = '') {
      const found = [...records].filter(([key]) => compareKeys(key, from) >= 0)
      found.sort(([a], [b]) => compareKeys(a, b))
      for (const [key, value] of found) yield [key, value.slice()]
    },
    write: async (changes) => {
      refuseCrashed(writer)
      for (const { key, value } of changes) {
        if (value === undefined) records.delete(key)
        else records.set(key, new Uint8Array(value))
      }
    },
  }
}

function compareKeys(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b))
}

function refuseCrashed({ isCrashed }: Writer): void {
  if (isCrashed)
    throw new SkeinError('ERR_SKEIN_STORAGE', 'the test has crashed this node: nothing was written')
}
