/**
 * Says whether this node may do exclusive work. It owns the work permit, and the
 * coordinator's table with its standby. It tells units and locks of each change, and stops them in order.
 */

import type { Uid } from '../../base/address.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Authority } from '../authority/authority.js'
import { holderUidsOf } from '../authority/protocol/record.js'
import { CoordinatorTable } from './coordinator-table.js'
import { WorkPermit } from './permit.js'

/** The units of this node. */
export interface CoordinatedUnits {
  /** Makes this node take part in the allocation, through which the coordinator completes its table. */
  activate(): void
  /** True until every unit that was assigned to this node has stopped. */
  areRunning(): boolean
  /** The lowest term that is above the fencing tokens of all known units. */
  termMin(): number
  /** The coordinator, its record or the term of this node's lease has changed. */
  changed(): void
  abort(reason: 'fenced' | 'closed'): void
  /** Assignments from before the loss are void. Returns false if this node offers no units. */
  leaseLost(): boolean
  /** The incarnation has ended. Resolves when the aborted units have stopped, or after a bounded wait. */
  stop(): Promise<void>
  /** Hands over all units, if possible within `leftMs`. */
  handOver(leftMs: number): Promise<unknown>
  /** Gives up the units whose handover has missed its deadline. */
  abandon(): void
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
  /** D4: called when the cluster begins to refuse units. */
  onRefusal: ((why: string) => void) | undefined
  #units: CoordinatedUnits | undefined
  #locks: CoordinatedLocks | undefined
  /** The present incarnation of this node. */
  #self: Uid
  /** The values of which units and locks were last told. */
  #announced: readonly unknown[] = []
  #leasesLost = 0
  #usesLocks = false
  #isOutOfCluster = false

  constructor(
    runtime: ServiceRuntime,
    readonly authority: Authority,
    self: Uid,
  ) {
    const { cluster, shutdown } = runtime
    this.#self = self
    this.permit = new WorkPermit(runtime, () => this.#abortAll('fenced'), authority)
    this.table = new CoordinatorTable(runtime, authority, () => this.#refresh())
    authority.attach({
      termMin: () => Math.max(this.#units?.termMin() ?? 0, this.table.standby.termMin),
      changed: () => this.#refresh(),
      lost: () => this.#loseLease(),
    })
    cluster.on('rejoining', ({ uid }) => {
      this.#self = uid
      this.#isOutOfCluster = false
    })
    cluster.on('memberDowned', ({ member }) => {
      if (member.uid === this.#self) void this.#onSelfDowned()
    })
    cluster.on('closed', () => {
      this.#isOutOfCluster = true
    })
    shutdown.add('handOverUnits', (_signal, _timeoutMs, leftMs) => this.#units?.handOver(leftMs))
    shutdown.add('releaseLocks', () => this.#locks?.leave())
    shutdown.add('releaseLease', () => this.#releaseLease())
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

  /** False while this node has no lease. A lock granted then would not be covered by one. */
  get mayClaim(): boolean {
    return this.authority.leaseTerm !== undefined
  }

  /** False if that member can hold no lease. */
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
    this.#units?.activate()
  }

  /** Lets the locks add their entries, after `CoordinatorTable.completeUnits`. */
  openTableToLocks(): void {
    this.#locks?.changed()
  }

  /** Aborts all work, because this node is no longer a member. Waits a bounded time for its units to stop. */
  stop(): Promise<void> {
    this.#isOutOfCluster = true
    this.table.stop()
    this.#locks?.changed()
    this.#abortAll('closed')
    this.permit.refresh()
    return this.#units?.stop() ?? Promise.resolve()
  }

  /** A renewal of the lease is no change. */
  #refresh(): void {
    const { table, authority } = this
    this.permit.refresh()
    if (!this.#isOutOfCluster) table.refresh()
    const values = [
      table.record,
      table.recovered,
      authority.coordinator,
      authority.leaseTerm,
      authority.refusal,
    ]
    if (values.every((value, index) => value === this.#announced[index])) return
    this.#announced = values
    this.#units?.changed()
    this.#locks?.changed()
    if (authority.refusal !== undefined) this.onRefusal?.(authority.refusal)
  }

  #loseLease(): boolean {
    this.#leasesLost += 1
    this.permit.revoke()
    return this.#units?.leaseLost() === true || this.#usesLocks
  }

  #abortAll(reason: 'fenced' | 'closed'): void {
    this.#units?.abort(reason)
    this.#locks?.abort(reason !== 'closed')
  }

  async #onSelfDowned(): Promise<void> {
    const self = this.#self
    await this.stop()
    if (self === this.#self && !this.#units?.areRunning()) await this.authority.release()
  }

  /** Tells the coordinator that nothing runs here, so that it need not wait for the lease to end. */
  async #releaseLease(): Promise<void> {
    this.#units?.abandon()
    this.#loseLease()
    await this.authority.release()
  }
}
