/** Counts a node's entities and their waiting messages. The cost follows the shards, busy mailboxes and faults. */
import type { EntityLoad } from '../../../cluster/diagnostics/entity-load.js'
import { unitLabel } from '../delivery/call-labels.js'
import type { Mailbox } from '../delivery/mailbox.js'
import type { MessageTable } from '../exactly-once/message-table.js'

export interface ShardLoad {
  readonly size: number
  /** Includes each mailbox in which a message waits. */
  readonly busyMailboxes: ReadonlySet<Mailbox>
}

export class EntityLoads {
  /** The running shards of each name. A name stays, so that its metrics return to 0. */
  readonly #shards = new Map<string, ReadonlyMap<string, ShardLoad>>()

  add(name: string, shards: ReadonlyMap<string, ShardLoad>): void {
    this.#shards.set(name, shards)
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
        for (const { depth } of busyMailboxes) {
          load.queuedMessages += depth
          load.queuedMessagesMax = Math.max(load.queuedMessagesMax, depth)
        }
      }
      return { ...load, pendingMessages: stored - parkedMessages, parkedMessages }
    })
  }
}
