/**
 * The `dataDir` of a simulated host. A write is lost if the process dies before its sync; synced data is
 * never damaged.
 */
import { SkeinError } from '../../../base/errors.js'
import { decodeState } from '../../../services/authority/codec.js'
import type { AuthorityRecord } from '../../../services/authority/protocol/record.js'
import { chainsOf, metaOf } from '../../../services/snapshots/changes/chains.js'
import { CHANGES_PART } from '../../../services/snapshots/changes/change-log.js'
import { atOnce } from '../../../services/snapshots/changes/slices.js'
import { applyChanges } from '../../../services/snapshots/format/change.js'
import { RecordReader } from '../../../services/snapshots/format/change-record.js'
import type {
  ClaimMeta,
  FileStore,
  SnapshotMeta,
  UnitRecord,
} from '../../../services/snapshots/model/backend.js'
import {
  forbids,
  isDiscarded,
  mergeRecords,
  newestFirst,
  obsoleteSnapshots,
} from '../../../services/snapshots/model/order.js'
import { UnitQueue } from '../../../services/snapshots/unit-queue.js'
import type { Register, Storage, StoragePart } from '../../../services/storage/storage.js'

interface Stored {
  readonly mark: SnapshotMeta
  readonly bytes: Uint8Array
}

/** A disk that is nearly full refuses snapshots. A full one accepts only writes to a `Register`. */
export type SyncResult = 'synced' | 'nearlyFull' | 'full'

/** The contents, which outlive processes. */
export class SimulatedDisk {
  readonly claims = new Map<string, ClaimMeta>()
  readonly snapshots = new Map<string, readonly Stored[]>()
  readonly parts = new Map<string, Map<string, Uint8Array>>()
  /** For the rules: each authority record that was synced here, or that a volatile voter was seen with. */
  readonly votes: { readonly record: AuthorityRecord; readonly atMs: number }[] = []

  /** For the rules: the unit's full snapshots, and the latest version that the log adds to each. */
  versionsOf(unit: string): readonly Stored[] {
    const files = this.snapshots.get(unit) ?? []
    const reader = new RecordReader()
    const links = [...(this.parts.get(CHANGES_PART)?.values() ?? [])]
      .map((bytes, sequence) => ({ ...reader.read(bytes)!, sequence, bytes: bytes.length }))
      .filter(({ header }) => header.unit === unit)
    const { chains } = chainsOf(
      files.map(({ mark }) => mark),
      links,
    )
    return chains.flatMap(({ root, links }) => {
      const [file, last] = [files.find(({ mark }) => mark === root)!, links.at(-1)]
      if (last === undefined) return file
      const changes = links.map(({ change }) => change)
      return [{ mark: metaOf(last), bytes: atOnce(applyChanges(file.bytes, changes)) }, file]
    })
  }

  noteVote(record: AuthorityRecord | undefined, atMs: number): void {
    if (record !== undefined && record !== this.votes.at(-1)?.record) this.votes.push({ record, atMs })
  }
}

/** One process's handle to a disk. It orders snapshots with the production code. */
export class OpenDisk implements FileStore, Storage {
  readonly isHung = false
  readonly dataDir = 'simulated'
  /** Why the last write failed, if it did. */
  fault: string | undefined
  private readonly unitQueue = new UnitQueue()

  constructor(
    private readonly disk: SimulatedDisk,
    /** Resolves when a write is synced; never, if the process is killed first. */
    private readonly sync: () => Promise<SyncResult>,
    private readonly nowMs: () => number,
  ) {}

  register(name: string): Register {
    const [records, key] = [this.recordsOf(name), 'register']
    return {
      read: async () => records.get(key),
      write: async (value) => {
        await this.sync()
        records.set(key, value)
        this.disk.noteVote(decodeState(value)?.record, this.nowMs())
      },
    }
  }

  part(name: string): StoragePart {
    const records = this.recordsOf(name)
    return {
      get: async (key) => records.get(key),
      entries: async function* () {
        yield* records
      },
      write: async (changes) => {
        this.failIf((await this.sync()) === 'full')
        for (const { key, value } of changes)
          if (value === undefined) records.delete(key)
          else records.set(key, value)
      },
    }
  }

  async units(): Promise<readonly string[]> {
    return [...this.disk.snapshots.keys()]
  }

  async knownAmong(units: readonly string[]): Promise<readonly string[]> {
    return units
  }

  async prepare(): Promise<void> {}

  /** A write is visible only once it is durable. */
  async syncFiles(): Promise<void> {}

  look(unit: string): Promise<UnitRecord> {
    return this.unitQueue.take(unit, async () =>
      mergeRecords([
        { claim: this.disk.claims.get(unit), snapshots: this.snapshotsOf(unit).map(({ mark }) => mark) },
      ]),
    )
  }

  async read(unit: string, mark: SnapshotMeta): Promise<Uint8Array | undefined> {
    return this.snapshotsOf(unit).find((one) => newestFirst(one.mark, mark) === 0)?.bytes
  }

  async claim(unit: string, claim: ClaimMeta): Promise<ClaimMeta> {
    return (await this.writeUnlessRefused(unit, claim, ({ fence }) => fence >= claim.fence)) ?? claim
  }

  write(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<ClaimMeta | undefined> {
    return this.writeUnlessRefused(unit, mark, (currentClaim) => forbids(currentClaim, mark) !== undefined, {
      mark,
      bytes,
    })
  }

  async add(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<void> {
    await this.writeUnlessRefused(unit, mark, ({ discarded }) => isDiscarded(mark, discarded), {
      mark,
      bytes,
    })
  }

  /** Discarded snapshots stay on the disk, but the claim hides them. */
  discard(unit: string, claim: ClaimMeta): Promise<ClaimMeta | undefined> {
    return this.writeUnlessRefused(unit, claim, (currentClaim) => forbids(currentClaim, claim) !== undefined)
  }

  close(): Promise<void> {
    return this.unitQueue.settled()
  }

  private failIf(isFull: boolean): void {
    this.fault = isFull ? 'the disk is full' : undefined
    if (this.fault !== undefined) throw new SkeinError('ERR_SKEIN_STORAGE', this.fault, { retryable: true })
  }

  private recordsOf(name: string): Map<string, Uint8Array> {
    const records = this.disk.parts.get(name) ?? new Map<string, Uint8Array>()
    this.disk.parts.set(name, records)
    return records
  }

  private snapshotsOf(unit: string): readonly Stored[] {
    return this.disk.snapshots.get(unit) ?? []
  }

  /**
   * Returns the unit's current claim (its owner's fencing mark) if that refuses the write. Otherwise stores
   * the claim and any snapshot after the sync, and returns undefined.
   */
  private writeUnlessRefused(
    unit: string,
    { fence, owner, from, discarded }: ClaimMeta,
    isRefused: (currentClaim: ClaimMeta) => boolean,
    stored?: Stored,
  ): Promise<ClaimMeta | undefined> {
    const { claims, snapshots } = this.disk
    return this.unitQueue.take(unit, async () => {
      const currentClaim = claims.get(unit)
      if (currentClaim !== undefined && isRefused(currentClaim)) return currentClaim
      this.failIf((await this.sync()) !== 'synced')
      const claim = { fence, owner, from, discarded }
      claims.set(unit, forbids(currentClaim, claim) ?? claim)
      if (stored === undefined) return undefined
      const all = [
        stored,
        ...this.snapshotsOf(unit).filter(({ mark }) => newestFirst(mark, stored.mark) !== 0),
      ]
      const old = obsoleteSnapshots(all.map(({ mark }) => mark))
      snapshots.set(
        unit,
        all.filter(({ mark }) => !old.includes(mark)),
      )
      return undefined
    })
  }
}
