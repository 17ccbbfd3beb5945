/** The `dataDir` of a simulated host. It decides by the same order as a real one; what it has taken is never damaged. */
import { SkeinError } from '../../../errors.js'
import {
  forbids,
  isDiscarded,
  mergeRecords,
  newestFirst,
  superfluous,
} from '../../../services/snapshots/order.js'
import type { ClaimMark, OwnShelf, SnapshotMark, UnitRecord } from '../../../services/snapshots/shelf.js'
import { Turns } from '../../../services/snapshots/turns.js'
import type { Storage, StoragePart } from '../../../services/storage/storage.js'

interface Stored {
  readonly mark: SnapshotMark
  readonly bytes: Uint8Array
}

/** Outlives processes. */
export class SimulatedDisk {
  readonly claims = new Map<string, ClaimMark>()
  readonly snapshots = new Map<string, readonly Stored[]>()
  readonly parts = new Map<string, Map<string, Uint8Array>>()
}

/** A disk as one process has it open. */
export class OpenDisk implements OwnShelf, Storage {
  readonly dataDir = 'simulated'
  /** Why it takes no snapshots now. */
  fault: string | undefined
  private readonly turns = new Turns()

  constructor(
    private readonly disk: SimulatedDisk,
    /** The time that a write takes; never over for a process that is killed meanwhile. */
    private readonly sync: () => Promise<void>,
  ) {}

  part(name: string): StoragePart {
    const records = this.disk.parts.get(name) ?? new Map<string, Uint8Array>()
    this.disk.parts.set(name, records)
    return {
      get: async (key) => records.get(key),
      entries: async function* () {
        yield* records
      },
      write: async (changes) => {
        await this.sync()
        for (const { key, value } of changes)
          if (value === undefined) records.delete(key)
          else records.set(key, value)
      },
    }
  }

  async units(): Promise<readonly string[]> {
    return [...this.disk.snapshots.keys()]
  }

  look(unit: string): Promise<UnitRecord> {
    return this.turns.take(unit, async () =>
      mergeRecords([{ claim: this.disk.claims.get(unit), snapshots: this.of(unit).map(({ mark }) => mark) }]),
    )
  }

  async read(unit: string, mark: SnapshotMark): Promise<Uint8Array | undefined> {
    return this.of(unit).find((one) => newestFirst(one.mark, mark) === 0)?.bytes
  }

  async claim(unit: string, claim: ClaimMark): Promise<ClaimMark> {
    return (await this.write(unit, claim, ({ fence }) => fence >= claim.fence)) ?? claim
  }

  keep(unit: string, mark: SnapshotMark, bytes: Uint8Array): Promise<ClaimMark | undefined> {
    return this.write(unit, mark, (standing) => forbids(standing, mark) !== undefined, { mark, bytes })
  }

  async add(unit: string, mark: SnapshotMark, bytes: Uint8Array): Promise<void> {
    await this.write(unit, mark, ({ discarded }) => isDiscarded(mark, discarded), { mark, bytes })
  }

  /** What its claim says is discarded is not found any more. */
  discard(unit: string, claim: ClaimMark): Promise<ClaimMark | undefined> {
    return this.write(unit, claim, (standing) => forbids(standing, claim) !== undefined)
  }

  close(): Promise<void> {
    return this.turns.settled()
  }

  private of(unit: string): readonly Stored[] {
    return this.disk.snapshots.get(unit) ?? []
  }

  private write(
    unit: string,
    { fence, owner, from, discarded }: ClaimMark,
    isRefused: (standing: ClaimMark) => boolean,
    stored?: Stored,
  ): Promise<ClaimMark | undefined> {
    const { claims, snapshots } = this.disk
    return this.turns.take(unit, async () => {
      const standing = claims.get(unit)
      if (standing !== undefined && isRefused(standing)) return standing
      await this.sync()
      if (this.fault !== undefined) throw new SkeinError('ERR_SKEIN_STORAGE', this.fault)
      const claim = { fence, owner, from, discarded }
      claims.set(unit, forbids(standing, claim) ?? claim)
      if (stored === undefined) return undefined
      const all = [stored, ...this.of(unit).filter(({ mark }) => newestFirst(mark, stored.mark) !== 0)]
      const old = superfluous(all.map(({ mark }) => mark))
      snapshots.set(
        unit,
        all.filter(({ mark }) => !old.includes(mark)),
      )
      return undefined
    })
  }
}
