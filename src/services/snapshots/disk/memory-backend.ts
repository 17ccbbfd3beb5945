/** A member's snapshot disk in memory, for nodes in virtual time. It follows the rules of `DiskBackend`. */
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

interface Stored {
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
