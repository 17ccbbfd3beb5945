/** Implements `cluster.operator.entities(name)` with commands to the shards. Its memory use is bounded. */

import { SkeinError } from '../../../base/errors.js'
import { text } from '../../../base/options/checks.js'
import { needsAction } from '../../../base/options/default-logger.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { Reader } from '../../../base/options/reader.js'
import {
  type CheckingEntityOperator,
  checkStoredEntity,
  type EntityScanOptions,
  entityIdCheck,
  type ImportFinding,
  type StoredEntity,
  staleText,
} from '../../../cluster/entity-operator.js'
import { textOf } from '../../../messaging/failures.js'
import * as json from '../../../wire/json.js'
import { SHARD_SIGN, shardOf } from '../allocation/offer.js'
import { UNIT_PREFIX } from '../delivery/locate.js'
import { shardQuery } from '../delivery/protocol.js'
import { UNIT_LIMITS } from '../limits.js'
import { shardNumberOf, type UnitSender } from '../sharding/proxy.js'
import { recordedShardCount } from '../sharding/shard-count.js'
import {
  convertAt,
  dateFromIso,
  dateMarksOf,
  datePathsIn,
  isPlainDate,
  reviveDates,
} from '../state/json-dates.js'
import { lostInJson } from '../state/losses.js'
import { readRecord, writeRecord } from '../state/stored-record.js'
import { copyOf } from '../state/values.js'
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
import { OPERATOR_LIMITS as LIMITS, OPERATOR_LIMITS } from './limits.js'
import { askSingleUnit, type OperatorPorts, storedRowsOf } from './single-units.js'
import { storedRowsOfShard } from './stored-names.js'

export class LiveEntityOperator implements CheckingEntityOperator {
  onStale = (id: string) =>
    needsAction(this.#logger, 'SKEIN_STALE_STATE', this.#name).warn({ unit: this.#name }, staleText(id))
  readonly #logger: UnitService['runtime']['logger']
  readonly #name: string
  readonly #sender: Pick<UnitSender, 'unit'>
  readonly #shards: number
  /** True for a singleton or job. */
  readonly #isSingle: boolean
  readonly #ports: OperatorPorts

  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  constructor(name: string, sender: Pick<UnitSender, 'unit'>, ports: OperatorPorts) {
    const { directory, units } = ports
    this.#ports = ports
    this.#name = text(UNIT_LIMITS.nameBytesMax)(name, 'name')
    this.#sender = sender
    this.#logger = units.runtime.logger
    const own = [...units.declared].find(({ offer }) => offer.group === name)
    const hasRun = !name.includes(SHARD_SIGN) && directory.get(UNIT_PREFIX + name) !== undefined
    const shards =
      own?.offer.shards === 0
        ? 0
        : (recordedShardCount(directory, name) ?? own?.offer.shards ?? (hasRun ? 0 : undefined))
    if (shards === undefined)
      throw new InvalidOptionError(
        'name',
        name,
        'a sharded type, singleton or job that a member has started; `skein units` lists them',
      )
    this.#isSingle = shards === 0
    this.#shards = Math.max(1, shards)
  }

  async *list(options?: EntityScanOptions) {
    for await (const rows of this.#scan(false, options))
      for (const { id, isRunning = false } of rows) yield { id, isRunning }
  }

  async *export(options?: EntityScanOptions) {
    for await (const rows of this.#scan(true, options)) yield* this.#entitiesIn(rows)
  }

  async *exportStored({ after }: EntityScanOptions) {
    const { snapshots } = this.#ports
    if (snapshots === undefined)
      throw new InvalidOptionError(
        'name',
        this.#name,
        'a name that a member declares, because this node has no storage to read it from. Export through a node that has',
      )
    if (this.#isSingle)
      return yield* this.#entitiesIn(
        after === undefined ? await storedRowsOf(snapshots, this.#name, this.#ports.units.runtime.clock) : [],
      )
    const first = after === undefined ? 0 : this.#shardOf(after)
    for (let shard = first; shard < this.#shards; shard += 1) {
      const rows = await storedRowsOfShard(snapshots, shardOf(this.#name, shard), this.#ports)
      yield* this.#entitiesIn(rows.filter(({ id }) => shard > first || id > (after ?? '')))
    }
  }

  async show(id: string): Promise<StoredEntity | undefined> {
    const { rows } = await this.#ask(this.#shardOf(id), { type: 'show', id })
    return [...this.#entitiesIn(rows)][0]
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
    const isArray = Array.isArray(entities)
    if (isArray) for await (const batch of batchesOf(entities)) await this.#admit(batch)
    let count = 0
    for await (const batch of batchesOf(entities)) {
      if (!isArray) await this.#admit(batch)
      await this.#sendAll(batch, (shard, rows) => this.#ask(shard, { type: 'replace', rows }))
      count += batch.count
    }
    return count
  }

  async check(entities: readonly StoredEntity[]): Promise<readonly ImportFinding[]> {
    const findings: ImportFinding[] = []
    for await (const batch of batchesOf(entities))
      for (const { id, fault, migratesTo } of await this.#findingsOf(batch))
        findings.push({ index: batch.entries.get(id)!.index, fault, migratesTo })
    return findings.sort((a, b) => a.index - b.index)
  }

  #findingsOf(batch: Batch): Promise<readonly Row[]> {
    return this.#sendAll(batch, (shard, rows) => this.#ask(shard, { type: 'check', rows }))
  }

  async #admit(batch: Batch): Promise<void> {
    const findings = await this.#findingsOf(batch)
    const refused = findings.find(({ fault }) => fault !== undefined)
    if (refused !== undefined)
      throw new InvalidOptionError(
        'entity',
        refused.id,
        `a state that ${this.#name} can load (${refused.fault})`,
      )
    const version = findings[0]?.migratesTo
    if (version === undefined) return
    needsAction(this.#logger, 'SKEIN_IMPORT_MIGRATES', this.#name).warn(
      {
        unit: this.#name,
        count: findings.length,
        ids: findings.slice(0, LIMITS.idsListed).map(({ id }) => id),
      },
      `imported states will be migrated to version ${version}; set that version on those that already have the current form`,
    )
  }

  /** Settles only when no command is in flight, so that no write overtakes the caller's next step. */
  async #sendAll(batch: Batch, send: (shard: number, rows: Row[]) => Promise<ShardReply>) {
    const messages = this.#messagesOf(batch)
    const replies: ShardReply[] = []
    while (messages.length > 0) {
      const sent = messages.splice(0, LIMITS.writesMax).map(({ shard, rows }) => send(shard, rows))
      await Promise.allSettled(sent)
      replies.push(...(await Promise.all(sent)))
    }
    return replies.flatMap((reply) => reply.rows)
  }

  #messagesOf({ entries }: Batch) {
    const messages: { shard: number; rows: Row[]; bytes: number }[] = []
    const lastOfShard = new Map<number, (typeof messages)[number]>()
    for (const [id, { record }] of entries) {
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
    const start = new Reader(options, '', ['after']).optional('after', entityIdCheck, undefined)
    const pageOf = (shard: number, after?: string) => this.#ask(shard, { type: 'scan', after, withRecords })
    const first = start === undefined ? 0 : this.#shardOf(start)
    // Speed: a shard that is not running must start first, which takes many round trips.
    const firstPages: Promise<ShardReply>[] = []
    for (let shard = first, next = first; shard < this.#shards; shard += 1) {
      for (; next < Math.min(shard + LIMITS.scansMax, this.#shards); next += 1) {
        const page = pageOf(next, next === first ? start : undefined)
        // The caller gets the error when it reaches that shard.
        page.catch(() => {})
        firstPages.push(page)
      }
      let page = await firstPages.shift()!
      yield page.rows
      while (page.hasMore) {
        page = await pageOf(shard, page.rows.at(-1)?.id)
        yield page.rows
      }
    }
  }

  #shardOf(id: string): number {
    return shardNumberOf(entityIdCheck(id, 'id'), this.#shards)
  }

  async #ask(shard: number, command: ShardCommand): Promise<ShardReply> {
    if (this.#isSingle) return askSingleUnit(this.#ports, this.#name, command)
    const unit = this.#sender.unit(shardOf(this.#name, shard))
    const query = shardQuery(JSON.stringify(COMMAND.write(command)))
    const reply = json.decode(REPLY, await unit.request(query, { idempotent: true }))
    if (reply !== undefined) return reply
    throw new SkeinError(
      'ERR_SKEIN_REMOTE_ERROR',
      `${shardOf(this.#name, shard)} sent a malformed response to a command`,
    )
  }

  *#entitiesIn(rows: readonly Row[]): Generator<StoredEntity> {
    for (const { id, record, isStale } of rows) {
      if (isStale === true) this.onStale(id)
      if (record !== undefined) yield entityOf(id, Buffer.from(record, 'base64'))
    }
  }
}

interface Batch {
  /** By id. If an id is repeated, its last state wins. */
  readonly entries: Map<string, { readonly index: number; readonly record: Uint8Array }>
  count: number
  bytes: number
}

async function* batchesOf(
  entities: Iterable<StoredEntity> | AsyncIterable<StoredEntity>,
): AsyncGenerator<Batch> {
  const empty = (): Batch => ({ entries: new Map(), count: 0, bytes: 0 })
  let [batch, index] = [empty(), 0]
  for await (const entity of entities) {
    const record = recordOf(checkStoredEntity(entity))
    batch.entries.set(entity.id, { index: index++, record })
    batch.count += 1
    batch.bytes += rowBytes(entity.id, record.length)
    if (batch.bytes < LIMITS.batchBytes) continue
    yield batch
    batch = empty()
  }
  yield batch
}

// Converts between an entity's stored record and its exported form, without loss.

function entityOf(id: string, record: Uint8Array): StoredEntity {
  const { body, version, alarmAtMs, deleted, declared } = readRecord(record)
  const dated = reviveDates(json.parse(body), body)
  const marks = dateMarksOf(dated)
  const state = marks === '' ? dated : json.parse(body)
  // Parsing changes some JSON of hand-written snapshots, such as 64-bit integers.
  const isExact = state !== undefined && Buffer.from(JSON.stringify(dated) + marks).equals(body)
  return {
    id,
    ...(isExact ? { state } : { base64: base64Of(body) }),
    ...(version > 0 && { version }),
    ...(alarmAtMs !== undefined && { alarmAtMs }),
    ...(deleted !== undefined && { deletedFields: deleted }),
    ...(declared !== undefined && { declaredFields: declared }),
    ...(isExact && marks !== '' && { dateFields: datePathsIn(dated) }),
  }
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
function recordOf({
  id,
  state,
  base64,
  version = 0,
  alarmAtMs,
  deletedFields,
  declaredFields,
  dateFields,
}: StoredEntity): Uint8Array {
  const body = base64 === undefined ? encode(id, state, dateFields) : Buffer.from(base64, 'base64')
  if (body.length > OPERATOR_LIMITS.stateBytesMax)
    throw new InvalidOptionError('entity', id, `a state of at most ${OPERATOR_LIMITS.stateBytesMax} bytes`)
  return writeRecord({ body, version, alarmAtMs, deleted: deletedFields, declared: declaredFields })
}

function encode(id: string, given: unknown, dateFields: StoredEntity['dateFields']): Uint8Array {
  const state = dateFields === undefined ? given : copyOf(given)
  for (const path of dateFields ?? [])
    if (convertAt(state, [path], (value) => (isPlainDate(value) ? value : dateFromIso(value))) === 0)
      throw new InvalidOptionError(
        'entity',
        id,
        `a time with an offset, such as 2030-01-02T03:04:05Z, in ${['state', ...path].join('.')}, or dateFields without that path`,
      )
  let fault: string
  try {
    const bytes = Buffer.from(JSON.stringify(state) + dateMarksOf(state))
    const loss = lostInJson(state)
    if (loss === undefined) return bytes
    fault = `it would change ${['state', ...loss.path].join('.')}`
  } catch (error) {
    fault = textOf(error)
  }
  throw new InvalidOptionError('entity', id, `a state that JSON preserves (${fault})`)
}
