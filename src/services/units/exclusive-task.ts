/**
 * The lock service's view of `UnitService`. It gives locks and elections the same ownership rules as units:
 * when they must stop, and when they may move. It also tells the lock table which nodes may still run
 * exclusive work. B1 to B4 (docs/internals/rules.md) replicate the coordinator's table of units and locks to
 * a standby.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Uid } from '../../core/model/address.js'
import { isSkeinError } from '../../errors.js'
import * as json from '../../wire/json.js'
import type { Authority } from '../authority/authority.js'
import { isIsolating } from '../authority/protocol/record.js'
import type { WorkPermit } from '../coordination/permit.js'
import type { ReplicatedTable } from '../standby/replicated-table.js'
import type { CoordinatorTable } from './coordinator-table.js'
import { holdersOf } from './lease-view.js'
import { UNIT_LIMITS } from './limits.js'

/** The reserved topic for asking the coordinator which nodes may run exclusive work. */
const TOPIC = 'skein:may-run'

export interface ExclusiveTaskPorts {
  readonly runtime: ServiceRuntime
  readonly permit: WorkPermit
  readonly authority: Authority
  readonly table: CoordinatorTable
  /** The removal margin of the downing strategy. */
  readonly marginMs: number
  /** All nodes that may run exclusive work. Undefined unless this node is the coordinator. */
  fromCoordinator(): readonly Uid[] | undefined
  /** The same from local knowledge. Undefined until this node has been up for `upForMs`. */
  fromLocalView(upForMs: number): readonly Uid[] | undefined
}

/** The locks of this node, as the units see them. */
export interface ExclusiveTask {
  /** All exclusive work must stop. `isMember` is false if the incarnation has ended. */
  lost(isMember: boolean): void
  leaseChanged(): void
  /** The node is leaving. Resolves when it holds no lock any more. */
  leave(): Promise<void>
}

export class ExclusiveTasks {
  readonly #ports: ExclusiveTaskPorts
  #task: ExclusiveTask | undefined
  #isBegun = false

  constructor(ports: ExclusiveTaskPorts) {
    this.#ports = ports
  }

  /** True once this node uses locks. */
  get isBegun(): boolean {
    return this.#isBegun
  }

  /** True if the coordinator hosts the lock table, as far as this node knows. */
  get isIsolating(): boolean {
    const { record } = this.#ports.authority
    return record !== undefined && isIsolating(record)
  }

  get coordinator(): Uid | undefined {
    return this.#ports.authority.coordinator
  }

  get leaseTerm(): number | undefined {
    return this.#ports.authority.leaseTerm
  }

  /** Undefined unless this node is the coordinator, B1 to B4 apply, and the table has all units. */
  get coordinatorTable(): ReplicatedTable | undefined {
    return this.#ports.table.withAllUnits
  }

  /** True if grants wait for the standby, or for the record that names it. */
  get waitsForStandby(): boolean {
    return this.#ports.table.standby.table?.isStored === false
  }

  storeUpdate(update: unknown): boolean {
    return this.#ports.table.standby.storeUpdate(update)
  }

  /** True while this node may do exclusive work. */
  get isPermitted(): boolean {
    return this.#ports.permit.isValid
  }

  /** Answers `mayRun` requests. Any node that takes part in allocation may become the coordinator. */
  serve(): void {
    this.#ports.runtime.cluster.handle(TOPIC, (bytes, { from }) => {
      // Safety: a deposed coordinator does not know the holders that its successor has added.
      const isCurrent = Number(Buffer.from(bytes).toString()) <= (this.#ports.authority.committed?.term ?? 0)
      const uids = isCurrent && this.isPermitted ? this.#ports.fromCoordinator() : undefined
      return JSON.stringify(uids?.includes(from.uid) ? uids : null)
    })
  }

  /** False while leases apply and this node has none. A lock granted then would not be covered by it. */
  get mayClaim(): boolean {
    return !this.#ports.permit.usesLease || this.#ports.authority.leaseTerm !== undefined
  }

  /** Why exclusive work waits, and what to do. */
  get waitText(): string | undefined {
    return this.#ports.authority.waitText
  }

  /** False if leases apply and that member can hold none. */
  mayHold(uid: Uid): boolean {
    const record = this.#ports.authority.committed ?? this.#ports.authority.record
    return record === undefined || holdersOf(record).has(uid)
  }

  /** Exchanges the ceiling of the fencing tokens with a quorum. Resolves with false if that has failed. */
  synchronizeCeiling(): Promise<boolean> {
    return this.#ports.authority.synchronizeIndex()
  }

  leaseChanged(): void {
    this.#task?.leaseChanged()
  }

  async ended(): Promise<void> {
    await this.#task?.leave()
  }

  attach(task: ExclusiveTask): void {
    this.#task = task
  }

  begin(): void {
    this.#isBegun = true
    this.#ports.permit.setInUse(true)
  }

  lose(isMember: boolean): void {
    this.#task?.lost(isMember)
  }

  ready(signal: AbortSignal): Promise<void> {
    return this.#ports.permit.ready(signal)
  }

  /** The nodes that may run exclusive work. Undefined unless this node is the coordinator, and knows them. */
  mayRunAsCoordinator(): ReadonlySet<Uid> | undefined {
    const uids = this.#ports.fromCoordinator()
    return uids && new Set(uids)
  }

  /** Asks the coordinator which nodes may run exclusive work. Resolves with undefined if that is unknown. */
  async mayRun(): Promise<ReadonlySet<Uid> | undefined> {
    const { cluster } = this.#ports.runtime
    const up = cluster.state.members.filter(({ status }) => status === 'up')
    const { authority, permit } = this.#ports
    const uid = permit.usesLease ? authority.coordinator : up.sort((a, b) => a.upNumber - b.upNumber)[0]?.uid
    if (uid === undefined) return undefined
    const term = `${authority.record?.term ?? ''}`
    try {
      const answer = await cluster.request({ uid }, TOPIC, term, { timeoutMs: UNIT_LIMITS.requestTimeoutMs })
      const uids = json.decode(json.list(json.uid), answer)
      return uids && new Set(uids)
    } catch (error) {
      // A coordinator of an earlier release has no handler for this topic.
      if (permit.usesLease || !isSkeinError(error) || error.code !== 'ERR_SKEIN_NO_HANDLER') return undefined
      const uids = this.#ports.fromLocalView(this.#ports.marginMs + UNIT_LIMITS.detectionSkewMs)
      return uids && new Set(uids)
    }
  }
}
