/** Implements `cluster.operator.entities(name)` with commands to the shards. */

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
  type StoredMessage,
  staleText,
} from '../../../cluster/entity-operator.js'
import { ImportEnd } from '../../../cluster/import-end.js'
import * as json from '../../../wire/json.js'
import { WITHOUT_RECEIPTS } from '../../../wire/previous-release.js'
import { SHARD_SIGN, shardOf } from '../allocation/offer.js'
import { UNIT_PREFIX } from '../delivery/locate.js'
import { shardQuery } from '../delivery/protocol.js'
import { isKeyEntry, writeOutgoing } from '../exactly-once/entries.js'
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
import { exportCut, type Source } from './export.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'
import { entityOf, recordOf } from './lines.js'
import { askSingleUnit, type OperatorPorts, storedEntriesOf } from './single-units.js'
import { LiveMessageOperator } from './stored-messages.js'
import { storedNamesOf } from './stored-names.js'

/** Exports every name that has stored state, as one cut. */
export async function* exportAll(
  sender: Pick<UnitSender, 'unit'>,
  ports: OperatorPorts,
  onStale: (id: string) => void,
) {
  const sources = (await storedNamesOf(ports)).flatMap(({ name, isDeclared }) =>
    new LiveEntityOperator(name, sender, ports).sources(isDeclared),
  )
  for await (const [name, line] of exportCut(ports, sources, onStale)) yield { name, ...line }
}

export class LiveEntityOperator implements CheckingEntityOperator {
  onStale = (id: string) =>
    needsAction(this.#logger, 'SKEIN_STALE_STATE', this.#name).warn({ unit: this.#name }, staleText(id))
  readonly messages: LiveMessageOperator
  readonly #logger: UnitService['runtime']['logger']
  readonly #name: string
  readonly #sender: Pick<UnitSender, 'unit'>
  readonly #shards: number
  /** True for a singleton or job. */
  readonly #isSingle: boolean
  readonly #ports: OperatorPorts

  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  constructor(name: string, sender: Pick<UnitSender, 'unit'>, ports: OperatorPorts) {
    this.#ports = ports
    this.#name = text(UNIT_LIMITS.nameBytesMax)(name, 'name')
    this.#sender = sender
    this.#logger = ports.units.runtime.logger
    const shards = shardsOf(name, ports)
    if (shards === undefined)
      throw new InvalidOptionError(
        'name',
        name,
        'a sharded type, singleton or job that a member has started; `skein units` lists them',
      )
    this.#isSingle = shards === 0
    this.#shards = Math.max(1, shards)
    this.messages = new LiveMessageOperator(ports.units.exchange!, name, shards)
  }

  async *list(options?: EntityScanOptions) {
    for await (const rows of this.#scan(options))
      for (const { id, isRunning = false } of rows) yield { id, isRunning }
  }

  async *export(options?: EntityScanOptions, isDeclared = true) {
    const sources = this.sources(isDeclared, afterIn(options))
    for await (const [, line] of exportCut(this.#ports, sources, (id) => this.onStale(id))) yield line
  }

  exportStored(options: EntityScanOptions) {
    return this.export(options, false)
  }

  /** The earlier shards are in the cut too, because they may have handled messages of the later ones. */
  sources(isDeclared: boolean, after = ''): Source[] {
    const first = after === '' ? 0 : this.#shardOf(after)
    return Array.from({ length: this.#shards }, (_, shard) => ({
      name: this.#name,
      unit: this.#unitOf(shard),
      includes: (id) => shard > first || (shard === first && id > after),
      prepare: async () =>
        isDeclared ? this.#ask(shard, { type: 'scan', withRecords: true, forCut: true }) : undefined,
      read: (page) => (page === undefined ? this.#readStored(shard) : this.#readPages(shard, page)),
    }))
  }

  #readStored(shard: number) {
    const { snapshots, units } = this.#ports
    if (snapshots === undefined)
      throw new InvalidOptionError(
        'name',
        this.#name,
        'a name that a member declares, because this node has no storage to read it from. Export through a node that has',
      )
    return storedEntriesOf(snapshots, this.#unitOf(shard), units.runtime.clock)
  }

  async #readPages(shard: number, first: ShardReply) {
    const pages = [first]
    for (let page = first; page.hasMore; pages.push(page)) {
      page = await this.#ask(shard, { type: 'scan', after: page.rows.at(-1)?.id, withRecords: true })
      for (const { id, isStale } of page.rows) if (isStale) this.onStale(id)
    }
    const rows = pages.flatMap((page) => page.rows)
    return rows.map(({ id, record }) => ({ id, state: bytesOf(record), isPassivated: true }))
  }

  async show(id: string): Promise<StoredEntity | undefined> {
    const [row] = (await this.#ask(this.#shardOf(id), { type: 'show', id })).rows
    if (row?.isStale) this.onStale(id)
    const record = bytesOf(row?.record)
    // Safety: a message may be delivered before the line is imported, and would then take effect twice.
    return record && { ...entityOf(id, record), ...(row!.hasMessages && { keepsMessages: true }) }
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
    if (isArray) for await (const batch of this.#batchesOf(entities)) await this.#admit(batch)
    const end = new ImportEnd()
    let count = 0
    for await (const batch of this.#batchesOf(entities)) {
      if (!isArray) await this.#admit(batch)
      const rows = Array.from(batch.items.values(), ({ line, row }) => {
        const early = end.postpone(this.#name, line, this.canPost)
        return early === line ? row : this.#rowOf(early)
      })
      await this.#sendAll('replace', rows)
      count += batch.count
    }
    await end.finish((_, lines) => this.post(lines))
    return count
  }

  get canPost(): boolean {
    return this.#ports.units.exchange?.isMixed === false
  }

  async post(entities: readonly StoredEntity[]): Promise<void> {
    for await (const { items } of this.#batchesOf(entities))
      await this.#sendAll(
        'post',
        Array.from(items.values(), ({ row }) => row),
      )
  }

  async check(entities: readonly StoredEntity[]): Promise<readonly ImportFinding[]> {
    const findings: ImportFinding[] = []
    for await (const batch of this.#batchesOf(entities))
      for (const { id, fault, migratesTo } of await this.#check(batch))
        findings.push({ index: batch.items.get(id)!.index, fault, migratesTo })
    return findings.sort((a, b) => a.index - b.index)
  }

  #check({ items }: Batch): Promise<Row[]> {
    const rows = Array.from(items.values(), ({ row: { id, record } }) => ({ id, record }))
    return this.#sendAll(
      'check',
      rows.filter(({ record }) => record !== undefined),
    )
  }

  async #admit(batch: Batch): Promise<void> {
    const findings = await this.#check(batch)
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
  async #sendAll(type: 'check' | 'replace' | 'post', all: Iterable<Row>) {
    const messages = this.#messagesOf(all)
    const replies: ShardReply[] = []
    while (messages.length > 0) {
      const sent = messages
        .splice(0, LIMITS.writesMax)
        .map(({ shard, rows }) => this.#ask(shard, { type, rows }))
      await Promise.allSettled(sent)
      replies.push(...(await Promise.all(sent)))
    }
    return replies.flatMap((reply) => reply.rows)
  }

  #messagesOf(rows: Iterable<Row>) {
    const messages: { shard: number; rows: Row[]; bytes: number }[] = []
    const lastOfShard = new Map<number, (typeof messages)[number]>()
    for (const row of rows) {
      const [shard, bytes] = [this.#shardOf(row.id), sizeOf(row)]
      let message = lastOfShard.get(shard)
      if (message === undefined || message.bytes + bytes > LIMITS.messageBytes) {
        message = { shard, rows: [], bytes: 0 }
        messages.push(message)
        lastOfShard.set(shard, message)
      }
      message.rows.push(row)
      message.bytes += bytes
    }
    return messages
  }

  async *#scan(options?: EntityScanOptions): AsyncGenerator<readonly Row[]> {
    const start = afterIn(options)
    const pageOf = (shard: number, after?: string) =>
      this.#ask(shard, { type: 'scan', after, withRecords: false })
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

  #unitOf(shard: number): string {
    return this.#isSingle ? this.#name : shardOf(this.#name, shard)
  }

  #shardOf(id: string): number {
    return shardNumberOf(entityIdCheck(id, 'id'), this.#shards)
  }

  async #ask(shard: number, command: ShardCommand): Promise<ShardReply> {
    if (this.#isSingle) return askSingleUnit(this.#ports, this.#name, command)
    const unit = this.#sender.unit(shardOf(this.#name, shard))
    const send = (packed: Uint8Array) => unit.request(shardQuery(packed), { idempotent: true })
    const reply = json.decode(
      REPLY,
      await this.#ports.units.parcels.send(json.encode(COMMAND, command), send),
    )
    if (reply !== undefined) return reply
    throw new SkeinError(
      'ERR_SKEIN_REMOTE_ERROR',
      `${shardOf(this.#name, shard)} sent a malformed response to a command`,
    )
  }

  async *#batchesOf(entities: Iterable<StoredEntity> | AsyncIterable<StoredEntity>): AsyncGenerator<Batch> {
    const empty = (): Batch => ({ items: new Map(), count: 0, bytes: 0 })
    let [batch, index] = [empty(), 0]
    for await (const entity of entities) {
      const row = this.#rowOf(checkStoredEntity(entity))
      batch.items.set(row.id, { row, index: index++, line: entity })
      batch.count += 1
      batch.bytes += sizeOf(row)
      if (batch.bytes < LIMITS.batchBytes) continue
      yield batch
      batch = empty()
    }
    yield batch
  }

  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  #rowOf(entity: StoredEntity): Row {
    const [{ id, keys = [], messages = [], alarmAtMs }, record] = [entity, recordOf(entity)]
    if (keys.length + messages.length > 0 && this.#ports.units.exchange?.isMixed)
      throw new InvalidOptionError(
        'entity',
        id,
        `no messages or keys while a member runs ${WITHOUT_RECEIPTS}; upgrade it first`,
      )
    if (!keys.every(({ base64 }) => isKeyEntry(Buffer.from(base64, 'base64'))))
      throw new InvalidOptionError('entity', id, 'keys as an export has printed them')
    const outgoing = messages.length === 0 ? undefined : messages.map((one) => this.#entryOf(id, one))
    const isKept = entity.keepsMessages === true && record !== undefined
    return { id, record: record && base64Of(record), keys: isKept ? undefined : keys, outgoing, alarmAtMs }
  }

  #entryOf(sender: string, { name = this.#name, id: entity, base64, ...rest }: StoredMessage): string {
    const shards = entity === undefined ? 0 : shardsOf(name, this.#ports)
    if (entity !== undefined && !shards)
      throw new InvalidOptionError(
        'entity',
        sender,
        `no message to ${JSON.stringify(name)}, which is no sharded type here; declare it, or remove the message`,
      )
    const unit = shards ? shardOf(name, shardNumberOf(entity!, shards)) : name
    return base64Of(writeOutgoing({ ...rest, sender, unit, entity }, Buffer.from(base64, 'base64')))
  }
}

interface Batch {
  /** By id. If an id is repeated, its last line wins. */
  readonly items: Map<string, { readonly row: Row; readonly index: number; readonly line: StoredEntity }>
  count: number
  bytes: number
}

/** Zero for a singleton or job, and undefined for an unknown name. */
function shardsOf(name: string, { directory, units }: OperatorPorts): number | undefined {
  const own = [...units.declared].find(({ offer }) => offer.group === name)?.offer.shards
  const hasRun = !name.includes(SHARD_SIGN) && directory.get(UNIT_PREFIX + name) !== undefined
  return own === 0 ? 0 : (recordedShardCount(directory, name) ?? own ?? (hasRun ? 0 : undefined))
}

function afterIn(options: EntityScanOptions = {}): string | undefined {
  return new Reader(options, '', ['after']).optional('after', entityIdCheck, undefined)
}

function bytesOf(base64: string | undefined): Uint8Array | undefined {
  return base64 === undefined ? undefined : Buffer.from(base64, 'base64')
}

function sizeOf({ record = '', ...rest }: Row): number {
  return rowBytes('', 0) + record.length + Buffer.byteLength(JSON.stringify(rest))
}
