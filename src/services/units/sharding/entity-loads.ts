/** Counts a node's entities and their waiting messages. The cost follows the shards and the busy mailboxes. */
import type { EntityLoad } from '../../../cluster/diagnostics/entity-load.js'
import type { Mailbox } from '../delivery/mailbox.js'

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

  list(): EntityLoad[] {
    return [...this.#shards].map(([name, shards]) => {
      const load = { name, entities: 0, queuedMessages: 0, queuedMessagesMax: 0 }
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
