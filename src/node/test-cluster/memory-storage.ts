/** The in-memory disk of a test machine. A crashed process cannot write, so its cleanup code persists nothing. */

import { SkeinError } from '../../base/errors.js'
import { Deferred } from '../../base/time/deferred.js'
import type { LastMembersStore } from '../../cluster/founding/last-members.js'
import type { LastMember } from '../../membership/model/settings.js'
import type { ServiceDisk } from '../../services/assembly/services.js'
import {
  type DiskAccess,
  MemoryBackend,
  type MemorySnapshots,
} from '../../services/snapshots/disk/memory-backend.js'
import { type OnFault, WriteMonitor } from '../../services/storage/faults.js'
import type { Register, StoragePart } from '../../services/storage/storage.js'
import type { DiskFault } from './test-cluster.js'

const REGISTER_KEY = 'register'

export interface Writer {
  readonly isCrashed: boolean
}

export class DiskInMemory {
  /** Each write waits for this. Without it, writes take no time. Only skein's own tests set it. */
  writeDelay: (() => Promise<unknown>) | undefined
  readonly #parts = new Map<string, Map<string, Uint8Array>>()
  readonly #snapshots: MemorySnapshots = new Map()
  #lastMembers: readonly LastMember[] = []
  #fault: DiskFault | undefined
  /** Hung calls wait for this. */
  #resumed = new Deferred<void>()

  /** Undefined repairs the disk. */
  setFault(fault: DiskFault | undefined): void {
    this.#fault = fault
    this.#resumed.resolve()
    this.#resumed = new Deferred()
  }

  /** Makes this an empty disk. No running process may have it open. */
  erase(): void {
    this.#parts.clear()
    this.#snapshots.clear()
    this.#lastMembers = []
  }

  open(writer: Writer, dataDir: string, onFault: OnFault): ServiceDisk {
    const access = this.#accessOf(writer, new WriteMonitor(dataDir, onFault))
    const opened = new Map<string, StoragePart>()
    const part = (name: string): StoragePart => {
      if (!opened.has(name)) opened.set(name, partOf(this.#recordsOf(name), access))
      return opened.get(name)!
    }
    const snapshots = `${dataDir}/snapshots`
    return {
      storage: {
        dataDir,
        get fault() {
          return access.fault
        },
        part,
        register: (name) => this.#registerOf(this.#recordsOf(name), access, writer),
        close: async () => {},
      },
      openSnapshots: (report) =>
        new MemoryBackend(this.#snapshots, this.#accessOf(writer, new WriteMonitor(snapshots, report))),
    }
  }

  #recordsOf(part: string): Map<string, Uint8Array> {
    if (!this.#parts.has(part)) this.#parts.set(part, new Map())
    return this.#parts.get(part)!
  }

  /** Like the real file, it can be overwritten on a full disk. */
  #registerOf(records: Map<string, Uint8Array>, access: DiskAccess, writer: Writer): Register {
    return {
      read: async () => records.get(REGISTER_KEY)?.slice(),
      write: async (value) => {
        await (records.has(REGISTER_KEY) ? access.read() : access.write())
        refuseCrashed(writer)
        records.set(REGISTER_KEY, new Uint8Array(value))
      },
    }
  }

  #accessOf(writer: Writer, writes: WriteMonitor): DiskAccess {
    const read = async () => {
      while (this.#fault === 'hung') await this.#resumed.promise
    }
    return {
      get fault() {
        return writes.reason
      },
      read,
      write: async () => {
        if (this.writeDelay !== undefined) await this.writeDelay()
        await read()
        refuseCrashed(writer)
        await writes.over(async () => {
          if (this.#fault === 'full')
            throw new SkeinError('ERR_SKEIN_STORAGE', 'the test has filled this disk', { retryable: true })
        })
      },
    }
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

function partOf(records: Map<string, Uint8Array>, access: DiskAccess): StoragePart {
  return {
    get: async (key) => records.get(key)?.slice(),
    async *entries(from = '') {
      const found = [...records].filter(([key]) => compareKeys(key, from) >= 0)
      found.sort(([a], [b]) => compareKeys(a, b))
      for (const [key, value] of found) yield [key, value.slice()]
    },
    write: async (changes) => {
      await access.write()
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

export function refuseCrashed({ isCrashed }: Writer): void {
  if (isCrashed)
    throw new SkeinError('ERR_SKEIN_STORAGE', 'the test has crashed this node: nothing was written')
}
