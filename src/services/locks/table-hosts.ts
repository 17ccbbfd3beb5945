/**
 * Where the lock table runs. The coordinator hosts it, and keeps a copy on its standby (B1 to B4). Without
 * leases, or in the mode `withoutStandby`, the table is a unit instead.
 * Rule numbers refer to docs/internals/rules.md.
 */
import { whenAborted } from '../../options/signals.js'
import type { ReplicatedTable } from '../standby/replicated-table.js'
import { ASSIGNMENT_MAX, fencingToken, lastFence, termOf } from '../units/allocation/fencing-token.js'
import { UNIT_LIMITS } from '../units/limits.js'
import type { UnitService } from '../units/unit-service.js'
import { COORDINATOR_TOPIC, TABLE_TOPIC, TABLE_UNIT } from './protocol.js'
import { type LockRuntime, LockTableServer, type TableHost } from './table-server.js'

/** Members follow the table with the highest id. A coordinator's table ranks above all units of its term. */
const coordinatorTableId = (term: number): number => lastFence(fencingToken(term, ASSIGNMENT_MAX))

export const isCoordinatorTable = (id: number): boolean => id === coordinatorTableId(termOf(id))

/** All that locks need of units: to host their table and elections, and to say who may still work. */
export type LockUnits = Pick<UnitService, 'offer' | 'withdraw' | 'supervisor' | 'mayRun'>

export class TableHosts {
  readonly #parts: LockRuntime
  readonly #units: LockUnits
  #unitServer: LockTableServer | undefined
  #reportsToCoordinator = false
  /** The unit that ran here at the last switch to a coordinator's table. */
  #outdatedUnit: ReturnType<UnitService['supervisor']>
  #coordinatorTable: { readonly shared: ReplicatedTable; readonly server: LockTableServer } | undefined

  constructor(parts: LockRuntime, units: LockUnits) {
    this.#parts = parts
    this.#units = units
  }

  /** The last table that ran on this node. */
  get local(): LockTableServer | undefined {
    return this.#coordinatorTable?.server ?? this.#unitServer
  }

  get isCoordinator(): boolean {
    return this.#coordinatorTable !== undefined
  }

  /** Offers to host the table as a unit. */
  offer(): void {
    this.#units.offer(
      { group: TABLE_UNIT, placement: 'home', shards: 0, standBy: undefined },
      {
        isPersisted: false,
        intervalMs: UNIT_LIMITS.snapshotIntervalMs,
        start: ({ fence, signal }) => {
          const server = new LockTableServer(this.#parts, this.#unitHost(fence))
          this.#unitServer = server
          whenAborted(signal, () => server.stop())
          return { stop: () => server.stop() }
        },
      },
    )
  }

  /** To be called when the record or the coordinator's table may have changed. */
  refresh(): void {
    this.#stopUnitOnSwitch()
    const shared = this.#parts.coordination.table.withAllUnits
    if (shared === this.#coordinatorTable?.shared) return this.#coordinatorTable?.server.reviewHolders()
    this.#coordinatorTable?.server.stop()
    this.#coordinatorTable = shared && {
      shared,
      server: new LockTableServer(this.#parts, this.#coordinatorHost(shared)),
    }
  }

  /**
   * Safety: the unit misses the grants of a coordinator's table, so it never serves again, even if its order to
   * stop is lost. A unit that starts after the switch grants nothing until this node reports to it.
   */
  #stopUnitOnSwitch(): void {
    const reportsToCoordinator = this.#parts.coordination.mode.accepted === 'withStandby'
    if (reportsToCoordinator === this.#reportsToCoordinator) return
    this.#reportsToCoordinator = reportsToCoordinator
    if (!reportsToCoordinator) return this.#outdatedUnit?.stop('handedOver')
    this.#unitServer?.stop()
    this.#outdatedUnit = this.#units.supervisor(TABLE_UNIT)
  }

  #unitHost(fence: number): TableHost {
    const { coordination } = this.#parts
    return {
      id: fence,
      topic: TABLE_TOPIC,
      shared: undefined,
      mayGrant: () => coordination.permit.isValid,
      mayRun: () => this.#units.mayRun.ask(),
      // Liveness: a coordinator's table has come and gone meanwhile, so the unit needs a higher fencing
      // token.
      outrankedBy: (id) => {
        if (isCoordinatorTable(id)) this.#units.supervisor(TABLE_UNIT)?.stop('handedOver')
      },
    }
  }

  /**
   * It needs no lease: a successor makes a copy refuse this term's updates (B2), or else each member with a
   * lease promises to ignore this term (B4).
   */
  #coordinatorHost(shared: ReplicatedTable): TableHost {
    return {
      id: coordinatorTableId(shared.id.term),
      topic: COORDINATOR_TOPIC,
      shared,
      mayGrant: () => true,
      mayRun: async () => this.#units.mayRun.asCoordinator(),
      outrankedBy: () => {},
    }
  }
}
