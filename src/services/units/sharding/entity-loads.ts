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
    const outboxes = new Map<string, { pendingMessages: number; parkedMessages: number }>()
    for (const { unit, outbox } of tables) {
      if (outbox.messages.size === 0) continue
      const name = unitLabel(unit.name)
      const sum = outboxes.get(name) ?? { pendingMessages: 0, parkedMessages: 0 }
      const parked = [...outbox.stuck].filter(({ isParked }) => isParked).length
      sum.pendingMessages += outbox.messages.size - parked
      sum.parkedMessages += parked
      outboxes.set(name, sum)
      if (!this.#shards.has(name)) this.add(name, new Map())
    }
    return [...this.#shards].map(([name, shards]) => {
      const stored = outboxes.get(name) ?? { pendingMessages: 0, parkedMessages: 0 }
      const load = { name, entities: 0, queuedMessages: 0, queuedMessagesMax: 0, ...stored }
      for (const { size, busyMailboxes } of shards.values()) {
        load.entities += size
        for (const { depth } of busyMailboxes) {
          load.queuedMessages += depth
          load.queuedMessagesMax = Math.max(load.queuedMessagesMax, depth)
        }
      }
      return load
    })
  }
}
