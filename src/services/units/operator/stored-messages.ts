/** What operators see of the messages in the outboxes of units, and how they delete one. */
import { isUtf8 } from 'node:buffer'
import { SkeinError } from '../../../base/errors.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { sleep } from '../../../base/time/delays.js'
import { entityIdCheck, type ListedMessage, type MessageOperator } from '../../../cluster/entity-operator.js'
import { isBytes } from '../../../messaging/bytes.js'
import * as json from '../../../wire/json.js'
import { shardOf } from '../allocation/offer.js'
import { dispatchedTypeOf, unitLabel } from '../delivery/call-labels.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import { splitName } from '../delivery/protocol.js'
import type { Exchange } from '../exactly-once/exchange.js'
import type { MessageTable } from '../exactly-once/message-table.js'
import type { Outgoing, Stage } from '../exactly-once/outbox.js'
import { shardNumberOf } from '../sharding/proxy.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'

export type MessageCommand =
  | { readonly type: 'messages'; readonly entity?: string | undefined; readonly after: string }
  | { readonly type: 'deleteMessage'; readonly number: string }

export const MESSAGE_COMMANDS = {
  messages: { entity: json.optional(json.text), after: json.text },
  deleteMessage: { number: json.text },
}

export interface MessageReply {
  /** Their ids are only their numbers. */
  readonly messages?: readonly ListedMessage[] | undefined
  readonly deletion?: 'deleted' | 'absent' | 'inUse' | undefined
}

export const MESSAGE_REPLY = {
  messages: json.optional(json.list(json.unchecked<ListedMessage>())),
  deletion: json.optional(json.oneOf('deleted', 'absent', 'inUse')),
}

/** A running handler can still undo such a message, or awaits it. */
const IN_USE: readonly Stage[] = ['held', 'awaited', 'failed']

/** Undefined for plain bytes, and for a loaded message whose type this process does not know. */
export function typeOfMessage({ type, payload }: Outgoing): string | undefined {
  return type?.topic ?? (isBytes(payload) ? dispatchedTypeOf(payload) : undefined)
}

/** Runs on the unit's owner. A list needs no write, because a failing store may be why its messages wait. */
export async function executeMessageCommand(
  table: MessageTable | undefined,
  command: MessageCommand,
): Promise<MessageReply | undefined> {
  if (table === undefined) return {}
  if (!table.exchange.permit.isValid) return undefined
  if (command.type === 'messages') return { messages: pageOf(table, command.after, command.entity) }
  const message = table.outbox.messages.get(command.number)
  if (message !== undefined && IN_USE.includes(message.stage)) return { deletion: 'inUse' }
  if (message !== undefined) table.outbox.remove(message)
  return table.saved().then(
    () => ({ deletion: message === undefined ? 'absent' : 'deleted' }),
    () => undefined,
  )
}

function pageOf({ outbox }: MessageTable, after: string, entity: string | undefined): ListedMessage[] {
  const page: ListedMessage[] = []
  let bytes = 0
  for (const [number, message] of outbox.messages) {
    if (number <= after || (entity !== undefined && message.head.sender !== entity)) continue
    const row = rowOf(message)
    bytes += Buffer.byteLength(JSON.stringify(row))
    if (bytes > LIMITS.messageBytes) break
    page.push(row)
  }
  return page
}

function rowOf(message: Outgoing): ListedMessage {
  const { number, head, isParked, error, payload } = message
  const type = typeOfMessage(message)
  const hasName = type !== undefined && message.type === undefined
  const body = hasName ? splitName(payload as Uint8Array)!.rest : payload
  const bytes = Buffer.byteLength(body)
  const shown = bytes <= LIMITS.payloadBytesMax ? Buffer.from(body) : undefined
  return {
    ...{ id: number, entity: head.sender, isParked, type, storedAtMs: Math.round(head.atMs), error, bytes },
    to: { name: unitLabel(head.unit), id: head.entity },
    ...(shown && (isUtf8(shown) ? { payload: shown.toString() } : { base64: shown.toString('base64') })),
  }
}

/** The id of a message is the number of its shard, a hyphen, and its own number. */
export class LiveMessageOperator implements MessageOperator {
  constructor(
    private readonly exchange: Exchange,
    private readonly name: string,
    /** 0 for a singleton or job. */
    private readonly shards: number,
  ) {}

  async list(entity?: string, after?: string) {
    const count = Math.max(1, this.shards)
    const only = entity === undefined ? undefined : shardNumberOf(entityIdCheck(entity, 'id'), count)
    let [shard, number] = after === undefined ? [only ?? 0, ''] : this.#split(after, 'after')
    const messages: ListedMessage[] = []
    while (shard <= (only ?? count - 1)) {
      const { messages: found = [] } = await this.#ask(shard, { type: 'messages', entity, after: number })
      for (const one of found)
        if (messages.push({ ...one, id: `${shard}-${one.id}` }) === LIMITS.pageMessages)
          return { count: messages.length, messages, next: messages.at(-1)!.id }
      number = found.at(-1)?.id ?? ''
      if (number === '') shard += 1
    }
    return { count: messages.length, messages }
  }

  async delete(id: string): Promise<boolean> {
    const [shard, number] = this.#split(id, 'message')
    const { deletion } = await this.#ask(shard, { type: 'deleteMessage', number })
    if (deletion !== 'inUse') return deletion === 'deleted'
    const text = `message ${id} was not deleted, because its handler is still running; try again later`
    throw new SkeinError('ERR_SKEIN_BUSY', text)
  }

  #split(id: string, path: string): [shard: number, number: string] {
    const [, shard, number] = /^(\d{1,9})-([0-9a-z]{1,32})$/.exec(id) ?? []
    if (number !== undefined && Number(shard) < Math.max(1, this.shards)) return [Number(shard), number]
    throw new InvalidOptionError(path, id, `an id that \`skein entities messages ${this.name}\` has printed`)
  }

  async #ask(shard: number, command: MessageCommand): Promise<MessageReply> {
    const { clock } = this.exchange
    const unit = this.shards === 0 ? this.name : shardOf(this.name, shard)
    const untilMs = clock.nowMs() + DELIVERY_LIMITS.unitTimeoutMs
    for (; clock.nowMs() < untilMs; await sleep(clock, LIMITS.askAgainMs)) {
      const reply = await this.exchange.ask(unit, command)
      if (reply !== undefined) return reply
    }
    const text = `${unit} has not answered for ${DELIVERY_LIMITS.unitTimeoutMs} ms. Its owner is unavailable, cannot save, or must be upgraded; see \`skein explain\``
    throw new SkeinError('ERR_SKEIN_UNREACHABLE', text)
  }
}
