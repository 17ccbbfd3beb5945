/** Counts and describes a node's entities on demand. The cost follows the shards, busy mailboxes and faults. */
import {
  type EntityActivity,
  type EntityLoad,
  type EntityQuery,
  leadersBy,
} from '../../../cluster/diagnostics/entity-load.js'
import { unitLabel } from '../delivery/call-labels.js'
import type { Mailbox } from '../delivery/mailbox.js'
import type { MessageTable } from '../exactly-once/message-table.js'
import type { UnitService } from '../unit-service.js'

export interface ShardLoad {
  readonly size: number
  /** Includes each mailbox in which a message waits, with the id of its entity. */
  readonly busyMailboxes: ReadonlyMap<Mailbox, string>
  /** Undefined if the entity belongs to another shard. */
  inspect(id: string): Pick<EntityActivity, 'isRunning' | 'queued' | 'stateBytes'> | undefined
}

export class EntityLoads {
  /** The running shards of each name. A name stays, so that its metrics return to 0. */
  readonly #shards = new Map<string, ReadonlyMap<string, ShardLoad>>()

  add(name: string, shards: ReadonlyMap<string, ShardLoad>): void {
    this.#shards.set(name, shards)
  }

  /** An `id` has a row in each name whose shard runs here, even if no such entity exists. */
  activity(
    query: EntityQuery,
    units: Pick<UnitService, 'faults' | 'runtime' | 'supervisor'>,
  ): EntityActivity[] {
    const { errors, running } = units.faults
    const shards = [...this.#shards].flatMap(([name, all]) =>
      [name, ''].includes(query.name) ? [...all] : [],
    )
    const candidates = shards.flatMap(([unit, shard]) => {
      const ids =
        query.id === '' ? [...shard.busyMailboxes.values(), ...(errors.get(unit)?.keys() ?? [])] : [query.id]
      return [...new Set(ids)].flatMap((id) => {
        const own = shard.inspect(id)
        return own === undefined ? [] : { unit, id, ...own, failures: errors.get(unit)?.get(id)?.count ?? 0 }
      })
    })
    const leaders = new Set([...leadersBy('queued', candidates), ...leadersBy('failures', candidates)])
    const ageOf = (atMs: number) => Math.round(units.runtime.clock.nowMs() - atMs)
    return (query.id === '' ? [...leaders] : candidates).map(({ unit, ...row }) => {
      const handler = running.find((one) => one.unit === unit && one.entity === row.id)
      const error = errors.get(unit)?.get(row.id)
      const stored = units.supervisor(unit)?.turns?.table?.outbox.messages.values() ?? []
      const sent = [...stored].filter(({ head }) => head.sender === row.id)
      const parked = sent.filter(({ isParked }) => isParked).length
      return {
        ...{ name: unitLabel(unit), owner: units.runtime.cluster.self.nodeId, ...row },
        handling: handler && { type: handler.messageType!, forMs: ageOf(handler.sinceMs) },
        lastError: error && { message: error.detail, agoMs: ageOf(error.atMs) },
        ...{ pending: sent.length - parked, parked },
      }
    })
  }

  list(tables: readonly MessageTable[]): EntityLoad[] {
    const holders = tables.filter(({ outbox }) => outbox.messages.size > 0)
    for (const { unit, isShard } of holders) if (!isShard) this.add(unit.name, new Map())
    return [...this.#shards].map(([name, shards]) => {
      const load = { name, entities: 0, queuedMessages: 0, queuedMessagesMax: 0 }
      let [stored, parkedMessages] = [0, 0]
      for (const { outbox } of holders.filter(({ unit }) => unitLabel(unit.name) === name)) {
        stored += outbox.messages.size
        for (const { isParked } of outbox.stuck) parkedMessages += Number(isParked)
      }
      for (const { size, busyMailboxes } of shards.values()) {
        load.entities += size
        for (const { depth } of busyMailboxes.keys()) {
          load.queuedMessages += depth
          load.queuedMessagesMax = Math.max(load.queuedMessagesMax, depth)
        }
      }
      return { ...load, pendingMessages: stored - parkedMessages, parkedMessages }
    })
  }
}
