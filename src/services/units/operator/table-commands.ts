/** What an operator's commands do with the messages and keys of a running shard, singleton or job. */
import { RequestDeclined } from '../../../messaging/failures.js'
import { entryId, readOutgoing } from '../exactly-once/entries.js'
import type { MessageTable } from '../exactly-once/message-table.js'
import { Outgoing } from '../exactly-once/outbox.js'
import type { Row, ShardReply } from './commands.js'

/** The reply to `forCut`. */
export function cutOf({ exchange, unit }: MessageTable, staleIds: readonly string[]): ShardReply {
  const rows = staleIds.map((id) => ({ id, isStale: true }))
  return { rows, owner: exchange.uid, fence: unit.fence }
}

export function hasMessagesOrKeys(table: MessageTable, entity: string): boolean {
  return sentBy(table, entity).length + table.keys.idsOf(entity).length > 0
}

/** Call it in the step that replaces the entity's record. Its imported messages follow with `post`. */
export function replaceOwn(table: MessageTable, { id: entity, keys }: Row): void {
  table.guard.forget(entity)
  if (keys === undefined) return
  for (const message of sentBy(table, entity)) table.outbox.remove(message, entity)
  for (const id of table.keys.idsOf(entity)) table.keys.delete(id, entity)
  for (const { key, base64 } of keys)
    table.keys.store(entryId('key', entity, key), new Uint8Array(Buffer.from(base64, 'base64')), entity)
}

/** Stores or sends imported messages. Each has a key, so a repeated command has no second effect. */
export async function post(table: MessageTable | undefined, rows: readonly Row[]): Promise<ShardReply> {
  if (table === undefined || table.unit.signal.aborted) throw new RequestDeclined()
  for (const { id, outgoing, alarmAtMs } of rows) {
    if (outgoing === undefined && alarmAtMs === undefined) table.outbox.releaseImported(id)
    for (const entry of outgoing ?? []) {
      const { head, bytes } = readOutgoing(Buffer.from(entry, 'base64'))
      table.outbox.storeImported(new Outgoing(head, table.exchange.post.recipient(head), undefined, bytes))
    }
  }
  await table.saved()
  return { rows: [] }
}

function sentBy({ outbox }: MessageTable, entity: string): Outgoing[] {
  return [...outbox.messages.values()].filter(({ head }) => head.sender === entity)
}
