/**
 * The coordinator's list of the units and locks that each lease holder may have (B1 to B4 in
 * docs/internals/rules.md). Units fill it first, and locks then add their entries. A standby keeps a copy, from
 * which the next coordinator recovers the table. So a grant is sent only once the copy has it.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Authority } from '../authority/authority.js'
import type { AuthorityRecord } from '../authority/protocol/record.js'
import type { RecoveredTable, ReplicatedTable } from '../standby/replicated-table.js'
import { Standby } from '../standby/standby.js'

export class CoordinatorTable {
  /** The committed record under which this node has the table. Undefined unless it is the elected coordinator. */
  record: AuthorityRecord | undefined
  /** The table of an earlier coordinator, until the units have adopted it. */
  recovered: RecoveredTable | undefined
  readonly standby: Standby
  /** The table for which the allocation has said that it knows all units. */
  #completed: ReplicatedTable | undefined

  /** `onRecovered` must call `refresh`. */
  constructor(
    runtime: ServiceRuntime,
    private readonly authority: Authority,
    onRecovered: () => void,
  ) {
    this.standby = new Standby(runtime, authority, onRecovered)
  }

  /** The table, once it has all units. The lock service then adds its entries. */
  get withAllUnits(): ReplicatedTable | undefined {
    return this.#completed
  }

  /** To be called after each step of the authority service. */
  refresh(): void {
    this.standby.refresh()
    const { table } = this.standby
    if (this.#completed !== table) this.#completed = undefined
    this.record = table && this.authority.committed
    this.recovered = this.#completed === undefined ? table?.recovered : undefined
  }

  /** The table now has all units that any holder may have (B4). */
  completeUnits(): void {
    const { table } = this.standby
    table?.endTakeover()
    this.#completed = table
  }

  /** B1: sends an assignment once all grants so far may take effect, unless the term ends first. */
  whenStored(send: () => void): void {
    this.standby.table?.whenStored((isStored) => isStored && send())
  }

  /** The incarnation has ended. */
  stop(): void {
    this.standby.closeTable()
    this.record = this.recovered = this.#completed = undefined
  }
}
