/**
 * Connects the allocation of units to the replicated table, the coordinator's list of the units and locks
 * that each lease holder may have (B1 to B4 in docs/internals/rules.md).
 *
 * `UnitService` writes the allocation's effects to it. A standby member keeps a copy, from which the next
 * coordinator recovers the table. So an assignment is sent only once the copy has it.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Authority } from '../authority/authority.js'
import { isIsolating } from '../authority/protocol/record.js'
import type { ReplicatedTable } from '../standby/replicated-table.js'
import { Standby } from '../standby/standby.js'
import type { AllocationEffect, Election, RecoveredUnits } from './allocation/machine-io.js'
import { holdersOf } from './lease-view.js'
import { readUnits, writeUnits } from './table-entries.js'

export class CoordinatorTable {
  /** Undefined unless this node is the elected coordinator. It is replaced with each change. */
  election: Election | undefined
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
    const [{ table }, { committed }, last] = [this.standby, this.authority, this.election]
    if (this.#completed !== table) this.#completed = undefined
    if (table === undefined || committed === undefined) {
      this.election = undefined
      return
    }
    const [holders, recovered] = [holdersOf(committed), this.#recoveredFrom(table)]
    if (holders === last?.holders && recovered === last.recovered) return
    this.election = { term: committed.term, holders, isIsolating: isIsolating(committed), recovered }
  }

  write(effects: readonly AllocationEffect[]): void {
    const { table } = this.standby
    if (table === undefined) return
    for (const effect of effects) {
      writeUnits(table, effect)
      if (effect.type !== 'complete') continue
      table.endTakeover()
      this.#completed = table
    }
  }

  /** B1: sends an assignment once all grants so far may take effect, unless the term ends first. */
  whenStored(send: () => void): void {
    const { table } = this.standby
    if (table === undefined) send()
    else table.whenStored((isStored) => isStored && send())
  }

  /** The incarnation has ended. */
  stop(): void {
    this.standby.closeTable()
    this.election = this.#completed = undefined
  }

  #recoveredFrom(table: ReplicatedTable): RecoveredUnits | undefined {
    if (table.recovered === undefined || this.#completed === table) return undefined
    return (this.election?.term === table.id.term && this.election.recovered) || readUnits(table.recovered)
  }
}
