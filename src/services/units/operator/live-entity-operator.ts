/** Implements `cluster.operator.entities(name)` with commands to the shards. Its memory use is bounded. */
import {
  checkStoredEntity,
  type EntityOperator,
  type EntityScanOptions,
  entityIdCheck,
  type StoredEntity,
} from '../../../cluster/entity-operator.js'
import { SkeinError } from '../../../errors.js'
import { text } from '../../../options/checks.js'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import { Reader } from '../../../options/reader.js'
import { FEATURES } from '../../../wire/features.js'
import * as json from '../../../wire/json.js'
import type { Directory } from '../../directory/directory.js'
import { shardOf } from '../allocation/offer.js'
import { shardQuery } from '../delivery/protocol.js'
import { UNIT_LIMITS } from '../limits.js'
import { shardNumberOf, type UnitSender } from '../sharding/proxy.js'
import { recordedShardCount } from '../sharding/shard-count.js'
import type { UnitService } from '../unit-service.js'
import {
  base64Of,
  COMMAND,
  REPLY,
  type Row,
  rowBytes,
  type ShardCommand,
  type ShardReply,
} from './commands.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'
import { entityOf, recordOf } from './stored-entity.js'

export class LiveEntityOperator implements EntityOperator {
  readonly #name: string
  readonly #sender: Pick<UnitSender, 'unit'>
  readonly #shards: number

  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  constructor(
    name: string,
    sender: Pick<UnitSender, 'unit'>,
    directory: Directory,
    units: Pick<UnitService, 'declared'>,
  ) {
    this.#name = text(UNIT_LIMITS.nameBytesMax)(name, 'name')
    this.#sender = sender
    const own = [...units.declared].find(({ offer }) => offer.group === name && offer.placement === 'spread')
    const shards = recordedShardCount(directory, name) ?? own?.offer.shards
    if (shards === undefined)
      throw new InvalidOptionError(
        'name',
        name,
        'a sharded type that a member has started; `skein units` lists them',
      )
    this.#shards = shards
  }

  async *list(options?: EntityScanOptions) {
    for await (const rows of this.#scan(false, options))
      for (const { id, isRunning = false } of rows) yield { id, isRunning }
  }

  async *export(options?: EntityScanOptions) {
    for await (const rows of this.#scan(true, options)) yield* entitiesIn(rows)
  }

  async show(id: string): Promise<StoredEntity | undefined> {
    const { rows } = await this.#ask(this.#shardOf(id), { type: 'show', id })
    return entitiesIn(rows)[0]
  }

  async delete(id: string): Promise<boolean> {
    const { rows } = await this.#ask(this.#shardOf(id), { type: 'replace', rows: [{ id }] })
    return rows.length > 0
  }

  async import(entities: Iterable<StoredEntity> | AsyncIterable<StoredEntity>): Promise<number> {
    if (!(Symbol.iterator in Object(entities) || Symbol.asyncIterator in Object(entities)))
      throw new InvalidOptionError(
        'entities',
        '(not shown)',
        'an array or another iterable, such as export()',
      )
    // If an id is repeated, its last state wins.
    const batch = new Map<string, Uint8Array>()
    let [count, bytes] = [0, 0]
    for await (const entity of entities) {
      const record = recordOf(checkStoredEntity(entity))
      batch.set(entity.id, record)
      count += 1
      bytes += rowBytes(entity.id, record.length)
      if (bytes < LIMITS.batchBytes) continue
      await this.#write(batch)
      batch.clear()
      bytes = 0
    }
    await this.#write(batch)
    return count
  }

  /** Settles only when no write is in flight, so that none overtakes the caller's next step. */
  async #write(batch: ReadonlyMap<string, Uint8Array>): Promise<void> {
    const messages = this.#messagesOf(batch)
    while (messages.length > 0) {
      const writes = messages
        .splice(0, LIMITS.writesMax)
        .map(({ shard, rows }) => this.#ask(shard, { type: 'replace', rows }))
      await Promise.allSettled(writes)
      await Promise.all(writes)
    }
  }

  #messagesOf(batch: ReadonlyMap<string, Uint8Array>) {
    const messages: { shard: number; rows: Row[]; bytes: number }[] = []
    const lastOfShard = new Map<number, (typeof messages)[number]>()
    for (const [id, record] of batch) {
      const [shard, bytes] = [this.#shardOf(id), rowBytes(id, record.length)]
      let message = lastOfShard.get(shard)
      if (message === undefined || message.bytes + bytes > LIMITS.messageBytes) {
        message = { shard, rows: [], bytes: 0 }
        messages.push(message)
        lastOfShard.set(shard, message)
      }
      message.rows.push({ id, record: base64Of(record) })
      message.bytes += bytes
    }
    return messages
  }

  async *#scan(withRecords: boolean, options: EntityScanOptions = {}): AsyncGenerator<readonly Row[]> {
    let after: string | undefined = new Reader(options, '', ['after']).optional(
      'after',
      entityIdCheck,
      undefined,
    )
    for (let shard = after === undefined ? 0 : this.#shardOf(after); shard < this.#shards; ) {
      const { rows, hasMore }: ShardReply = await this.#ask(shard, { type: 'scan', after, withRecords })
      yield rows
      after = hasMore ? rows.at(-1)?.id : undefined
      if (after === undefined) shard += 1
    }
  }

  #shardOf(id: string): number {
    return shardNumberOf(entityIdCheck(id, 'id'), this.#shards)
  }

  async #ask(shard: number, command: ShardCommand): Promise<ShardReply> {
    const unit = shardOf(this.#name, shard)
    const query = shardQuery(JSON.stringify(COMMAND.write(command)))
    const reply = json.decode(REPLY, await this.#sender.unit(unit).request(query, { idempotent: true }))
    if (reply !== undefined) return reply
    throw new SkeinError(
      'ERR_SKEIN_REMOTE_ERROR',
      `${unit} runs on a release before ${FEATURES.entityCommands.since}, which has ignored this command; repeat it when all nodes are upgraded`,
    )
  }
}

function entitiesIn(rows: readonly Row[]): StoredEntity[] {
  return rows.flatMap(({ id, record }) =>
    record === undefined ? [] : entityOf(id, Buffer.from(record, 'base64')),
  )
}
