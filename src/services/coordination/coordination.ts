/**
 * Says whether this node may do exclusive work, and in which mode. It owns the work permit, and the
 * coordinator's table with its standby. It tells units and locks of each change, and stops them in order.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Uid } from '../../core/model/address.js'
import type { Authority } from '../authority/authority.js'
import { holderUidsOf } from '../authority/protocol/record.js'
import { CoordinatorTable } from './coordinator-table.js'
import { type Margins, type Mode, tableModeOf } from './mode.js'
import { WorkPermit } from './permit.js'

/** The units of this node. */
export interface CoordinatedUnits {
  /** True until every unit that was assigned to this node has stopped. */
  areRunning(): boolean
  /** The lowest term that is above the fencing tokens of all known units. */
  termMin(): number
  /** The mode, the coordinator, its record or the term of this node's lease has changed. */
  changed(): void
  abort(reason: 'fenced' | 'closed'): void
  /** Assignments from before the loss are void. Returns false if this node offers no units. */
  leaseLost(): boolean
  /** The incarnation has ended. Resolves when the aborted units have stopped, or after a bounded wait. */
  stop(): Promise<void>
  /** Hands over all units but the lock table. */
  handOver(): Promise<unknown>
  handOverLockTable(): Promise<void>
  /** Gives up the units whose handover has missed its deadline. */
  abandon(): void
  /** Resolves once the coordinator knows that no unit runs here. Undefined if it needs no further report. */
  pendingReport(): Promise<void> | undefined
}

/** The locks of this node. */
export interface CoordinatedLocks {
  /** As for units. Also called when the coordinator's table becomes ready for locks. */
  changed(): void
  /** `isMember` is false if the incarnation has ended. */
  abort(isMember: boolean): void
  /** The node is leaving. Resolves when it holds no lock any more. */
  leave(): Promise<void>
}

export class Coordination {
  readonly permit: WorkPermit
  readonly table: CoordinatorTable
  #units: CoordinatedUnits | undefined
  #locks: CoordinatedLocks | undefined
  /** The present incarnation of this node. */
  #self: Uid
  /** The values of which units and locks were last told. */
  #announced: readonly unknown[] = []
  #leasesLost = 0
  #usesLocks = false
  /** All work was aborted, and the permit's pause accounting is not reset yet. */
  #hasLostAll = false
  #isOutOfCluster = false

  constructor(
    runtime: ServiceRuntime,
    readonly authority: Authority,
    readonly margins: Margins,
    self: Uid,
  ) {
    const { cluster, shutdown } = runtime
    this.#self = self
    this.permit = new WorkPermit(runtime, margins.removalMarginMs, () => this.#abortAll('fenced'), authority)
    this.table = new CoordinatorTable(runtime, authority, () => this.#refresh())
    authority.attach({
      termMin: () => Math.max(this.#units?.termMin() ?? 0, this.table.standby.termMin),
      changed: () => this.#refresh(),
      lost: () => this.#loseLease(),
    })
    cluster.on('rejoining', ({ uid }) => {
      this.#self = uid
      this.#isOutOfCluster = false
      this.updatePauseDetection()
    })
    cluster.on('memberDowned', ({ member }) => {
      if (member.uid === this.#self) void this.#onSelfDowned()
    })
    cluster.on('closed', () => {
      this.#isOutOfCluster = true
    })
    // Units may take locks until they have stopped, so the lock table goes later.
    shutdown.add('handOverUnits', () => this.#units?.handOver())
    shutdown.add('releaseLocks', () => this.#releaseLocks())
    shutdown.add('releaseLease', () => this.#releaseLease())
  }

  get mode(): Mode {
    const { protection, record } = this.authority
    const committed = protection === 'margins' ? undefined : tableModeOf(this.table.record)
    return { protection, accepted: tableModeOf(record), committed }
  }

  /** True while this node is not a member. No work starts then. */
  get isOutOfCluster(): boolean {
    return this.#isOutOfCluster
  }

  /** Work that began under a lower count is not covered by the present lease. */
  get leasesLost(): number {
    return this.#leasesLost
  }

  get usesLocks(): boolean {
    return this.#usesLocks
  }

  /** False while leases apply and this node has none. A lock granted then would not be covered by it. */
  get mayClaim(): boolean {
    return !this.permit.usesLease || this.authority.leaseTerm !== undefined
  }

  /** False if leases apply and that member can hold none. */
  mayHold(uid: Uid): boolean {
    const record = this.authority.committed ?? this.authority.record
    return record === undefined || holderUidsOf(record).has(uid)
  }

  attachUnits(units: CoordinatedUnits): void {
    this.#units = units
  }

  attachLocks(locks: CoordinatedLocks): void {
    this.#locks = locks
  }

  /** To be called before this node's first lock. */
  useLocks(): void {
    this.#usesLocks = true
    this.permit.setInUse(true)
  }

  /** Lets the locks add their entries, after `CoordinatorTable.completeUnits`. */
  openTableToLocks(): void {
    this.#locks?.changed()
  }

  /** Keeps pause detection on while units or locks need it, and resets it once aborted work has stopped. */
  updatePauseDetection(): void {
    if (this.#units?.areRunning()) return
    const isNeeded = this.#usesLocks && !this.#isOutOfCluster
    if (this.#hasLostAll || !isNeeded) this.permit.setInUse(false)
    this.#hasLostAll = false
    if (isNeeded) this.permit.setInUse(true)
  }

  /** Aborts all work, because this node is no longer a member. Waits a bounded time for its units to stop. */
  stop(): Promise<void> {
    this.#isOutOfCluster = true
    this.table.stop()
    this.#locks?.changed()
    this.#abortAll('closed')
    return this.#units?.stop() ?? Promise.resolve()
  }

  /** A renewal of the lease is no change. */
  #refresh(): void {
    const { table, authority } = this
    this.permit.refresh()
    if (!this.#isOutOfCluster) table.refresh()
    const { protection, accepted } = this.mode
    const values = [
      protection,
      accepted,
      table.record,
      table.recovered,
      authority.coordinator,
      authority.leaseTerm,
    ]
    if (values.every((value, index) => value === this.#announced[index])) return
    this.#announced = values
    this.#units?.changed()
    this.#locks?.changed()
  }

  #loseLease(): boolean {
    this.#leasesLost += 1
    this.permit.revoke()
    return this.#units?.leaseLost() ?? false
  }

  #abortAll(reason: 'fenced' | 'closed'): void {
    this.#units?.abort(reason)
    this.#locks?.abort(reason !== 'closed')
    this.#hasLostAll = true
    this.updatePauseDetection()
  }

  async #onSelfDowned(): Promise<void> {
    const self = this.#self
    await this.stop()
    if (self === this.#self && !this.#units?.areRunning()) await this.authority.release()
  }

  async #releaseLocks(): Promise<void> {
    await this.#locks?.leave()
    await this.#units?.handOverLockTable()
  }

  /** Tells the coordinator that nothing runs here, so that it need not wait for a lease or a margin. */
  async #releaseLease(): Promise<void> {
    const self = this.#self
    this.#units?.abandon()
    if (this.permit.usesLease) this.#loseLease()
    else await this.#units?.pendingReport()
    if (self === this.#self) await this.authority.release()
  }
}
