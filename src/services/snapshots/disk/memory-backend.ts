/**
 * A member's `dataDir` in memory, for nodes in virtual time. `testCluster` and the simulator each add their own
 * faults to it.
 */
import { SkeinError } from '../../../base/errors.js'
import { type OnFault, WriteMonitor } from '../../storage/faults.js'
import type { Register, Storage, StoragePart } from '../../storage/storage.js'
import type { ClaimMeta, FileStore, SnapshotMeta, UnitRecord } from '../model/backend.js'
import {
  forbids,
  isDiscarded,
  lastDiscarded,
  mergeRecords,
  newestFirst,
  obsoleteSnapshots,
} from '../model/order.js'
import { UnitQueue } from '../unit-queue.js'

const REGISTER_KEY = 'register'

export interface Stored {
  readonly mark: SnapshotMeta
  readonly bytes: Uint8Array
}

/** The contents by unit, which outlive the process. */
export type MemorySnapshots = Map<string, { readonly claim: ClaimMeta; readonly stored: readonly Stored[] }>

/** Decides when an access completes, and whether it fails. */
export interface DiskAccess {
  /** Why the last write failed, if it did. */
  readonly fault: string | undefined
  read(): Promise<void>
  write(): Promise<void>
}

/** An `overwrite` replaces the value of a register, whose file is preallocated. It needs no free space. */
export type WriteKind = 'overwrite' | 'entries' | 'snapshot'

/** The faults that one process meets on its disk. */
export interface DiskFaults {
  /** Resolves when a read completes. */
  read(): Promise<void>
  /**
   * Resolves when a write is synced, or with the reason why there is no room for it. The write is lost if this
   * rejects or never settles.
   */
  sync(kind: WriteKind): Promise<string | undefined>
}

/** The contents of a disk, which outlive its processes. */
export class MemoryDisk {
  readonly parts = new Map<string, Map<string, Uint8Array>>()
  readonly snapshots: MemorySnapshots = new Map()

  /** Opens the disk for one process. */
  mount(
    faults: DiskFaults,
    dataDir: string,
    onFault: OnFault,
  ): { readonly storage: Storage; openSnapshots(onFault: OnFault): FileStore } {
    const access = accessOf(faults, 'entries', new WriteMonitor(dataDir, onFault))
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
        register: (name) => this.#registerOf(this.#recordsOf(name), access, faults),
        close: async () => {},
      },
      openSnapshots: (report) =>
        new MemoryBackend(this.snapshots, accessOf(faults, 'snapshot', new WriteMonitor(snapshots, report))),
    }
  }

  /** Called when a register has stored a value. */
  protected registerWritten(_value: Uint8Array): void {}

  #recordsOf(part: string): Map<string, Uint8Array> {
    if (!this.parts.has(part)) this.parts.set(part, new Map())
    return this.parts.get(part)!
  }

  /** Like the real file, it can be overwritten on a full disk. */
  #registerOf(records: Map<string, Uint8Array>, access: DiskAccess, faults: DiskFaults): Register {
    return {
      read: async () => records.get(REGISTER_KEY)?.slice(),
      write: async (value) => {
        await (records.has(REGISTER_KEY) ? faults.sync('overwrite') : access.write())
        records.set(REGISTER_KEY, new Uint8Array(value))
        this.registerWritten(value)
      },
    }
  }
}

function accessOf(faults: DiskFaults, kind: WriteKind, writes: WriteMonitor): DiskAccess {
  return {
    get fault() {
      return writes.reason
    },
    read: () => faults.read(),
    write: async () => {
      const refusal = await faults.sync(kind)
      await writes.over(async () => {
        if (refusal !== undefined) throw new SkeinError('ERR_SKEIN_STORAGE', refusal, { retryable: true })
      })
    },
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

/** The snapshots on a disk in memory. It follows the rules of `DiskBackend`. */
export class MemoryBackend implements FileStore {
  readonly isHung = false
  readonly #contents: MemorySnapshots
  readonly #access: DiskAccess
  readonly #queue = new UnitQueue()

  constructor(contents: MemorySnapshots, access: DiskAccess) {
    this.#contents = contents
    this.#access = access
  }

  get fault(): string | undefined {
    return this.#access.fault
  }

  async units(): Promise<readonly string[]> {
    await this.#access.read()
    return [...this.#contents].flatMap(([unit, { stored }]) => (stored.length > 0 ? unit : []))
  }

  async knownAmong(units: readonly string[]): Promise<readonly string[]> {
    return units
  }

  async prepare(): Promise<void> {}

  /** A write is visible only once it is durable. */
  async syncFiles(): Promise<void> {}

  look(unit: string): Promise<UnitRecord> {
    return this.#queue.take(unit, async () => {
      await this.#access.read()
      const { claim, stored = [] } = this.#contents.get(unit) ?? {}
      return mergeRecords([{ claim, snapshots: stored.map(({ mark }) => mark) }])
    })
  }

  async read(unit: string, mark: SnapshotMeta): Promise<Uint8Array | undefined> {
    await this.#access.read()
    return this.#contents
      .get(unit)
      ?.stored.find((one) => newestFirst(one.mark, mark) === 0)
      ?.bytes.slice()
  }

  async claim(unit: string, claim: ClaimMeta): Promise<ClaimMeta> {
    return (await this.#change(unit, claim, ({ fence }) => fence >= claim.fence)) ?? claim
  }

  write(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<ClaimMeta | undefined> {
    const added = { mark, bytes: new Uint8Array(bytes) }
    return this.#change(unit, mark, (storedClaim) => forbids(storedClaim, mark) !== undefined, added)
  }

  async add(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<void> {
    const added = { mark, bytes: new Uint8Array(bytes) }
    await this.#change(unit, mark, ({ discarded }) => isDiscarded(mark, discarded), added)
  }

  discard(unit: string, claim: ClaimMeta): Promise<ClaimMeta | undefined> {
    return this.#change(unit, claim, (storedClaim) => forbids(storedClaim, claim) !== undefined)
  }

  close(): Promise<void> {
    return this.#queue.settled()
  }

  /** Resolves with the stored claim if that refuses the change. */
  #change(
    unit: string,
    claim: ClaimMeta,
    isRefused: (storedClaim: ClaimMeta) => boolean,
    added?: Stored,
  ): Promise<ClaimMeta | undefined> {
    return this.#queue.take(unit, async () => {
      await this.#access.read()
      const { claim: storedClaim, stored = [] } = this.#contents.get(unit) ?? {}
      if (storedClaim !== undefined && isRefused(storedClaim)) return storedClaim
      await this.#access.write()
      const { fence, owner, from } = forbids(storedClaim, claim) ?? claim
      const discarded = lastDiscarded([claim, storedClaim])
      const all = added
        ? [added, ...stored.filter(({ mark }) => newestFirst(mark, added.mark) !== 0)]
        : stored
      const obsolete = obsoleteSnapshots(all.map(({ mark }) => mark))
      this.#contents.set(unit, {
        claim: { fence, owner, from, discarded },
        stored: all.filter(({ mark }) => !obsolete.includes(mark) && !isDiscarded(mark, discarded)),
      })
      return undefined
    })
  }
}
