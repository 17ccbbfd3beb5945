/**
 * P7: lets a repaired copy count for an indexed holder while the unit's writer is unreachable. Only the writer may
 * change the index entry while it is a member. Without stand-ins, a unit would wait forever if its indexed holders
 * failed one after another before the writer's removal.
 *
 * 1. The holder *seals* the entry: it changes the `seals` in its replies to that writer.
 * 2. It checks that it has the latest snapshot, and appoints the members that have a copy of it.
 * 3. A writer that sees the change renews the entry before it acknowledges a save (`holder-changes.ts`).
 * 4. A reader counts a stand-in only for the version of the entry that was sealed.
 *
 * Rule numbers refer to docs/internals/rules.md.
 */

import type { Uid } from '../../../base/address.js'
import type { ServiceCluster } from '../../../cluster/service-runtime.js'
import { evictOldest } from '../cache-limit.js'
import { isPosition } from '../format/metadata.js'
import type { Holding, SnapshotPosition, UnitRecord } from '../model/backend.js'
import { compareClaims, newestFirst } from '../model/order.js'
import type { HolderIndex } from './holder-index.js'

/** No save after `mark` has been acknowledged under this version of the unit's index entry, or will be. */
export interface Appointment {
  /** The nodeId of the indexed holder that has sealed the entry. */
  readonly holder: string
  readonly entry: number
  readonly mark: SnapshotPosition
}

export class StandIns {
  /** For each writer, how often this node has sealed one of its entries. */
  readonly #seals = new Map<Uid, number>()
  /** By unit. They end with the process; the unit then waits for the indexed holders. */
  readonly #appointments = new Map<string, Appointment>()

  constructor(
    private readonly cluster: ServiceCluster,
    private readonly holders: HolderIndex,
  ) {
    cluster.on('memberRemoved', ({ member }) => this.#seals.delete(member.uid))
  }

  /** Safety: read this after a write has reached the disk, so that a seal covers each reply that omits it. */
  sealsOf(writer: Uid): number | undefined {
    return this.#seals.get(writer)
  }

  /**
   * Returns undefined unless this node is an indexed holder, and the writer will renew the entry. The appointment
   * is valid only if the disk then has no snapshot after `mark`.
   */
  seal(unit: string, { fence, version, owner }: SnapshotPosition): Appointment | undefined {
    const mark = { fence, version, owner }
    const holder = this.cluster.self.nodeId
    const entry = this.#entryOf(unit, holder, mark)
    if (entry === undefined || !this.holders.isRenewable(unit)) return undefined
    this.#seals.set(owner.uid, (this.#seals.get(owner.uid) ?? 0) + 1)
    return { holder, entry, mark }
  }

  /** Stores an appointment from another member. Throws if it is malformed. */
  accept(unit: string, appointment: unknown): void {
    if (!isAppointment(appointment)) throw new Error('malformed appointment of a stand-in')
    evictOldest(this.#appointments.set(unit, appointment))
  }

  /** What this node reports to a reader. */
  appointmentFor(unit: string): Appointment | undefined {
    return this.#appointments.get(unit)
  }

  /**
   * The holder for which a disk with this record counts, given the appointment that its member has reported.
   * `awaited` is the entry that the reader must satisfy.
   */
  namesOf(
    unit: string,
    { snapshots: [newest] }: UnitRecord,
    reported: unknown,
    awaited: Holding | undefined,
  ): readonly string[] {
    if (newest === undefined || !isAppointment(reported)) return []
    const { holder, entry, mark } = reported
    // Safety: after a merge, the sealed entry may have replaced the awaited one, with the same holder (A8).
    if (awaited === undefined || compareClaims(awaited, mark) !== 0) return []
    return newestFirst(newest, mark) === 0 && this.#entryOf(unit, holder, mark) === entry ? [holder] : []
  }

  /** The version of the unit's entry, if that is of the same claim and names the holder. */
  #entryOf(unit: string, holder: string, mark: SnapshotPosition): number | undefined {
    const holding = this.holders.of(unit)
    const isNamed = holding?.at.includes(holder) && compareClaims(holding, mark) === 0
    return isNamed ? this.holders.versionOf(unit) : undefined
  }
}

function isAppointment(value: unknown): value is Appointment {
  const { holder, entry, mark } = (value ?? {}) as Readonly<Record<string, unknown>>
  return typeof holder === 'string' && typeof entry === 'number' && isPosition(mark)
}
