/** Executes an operator's commands on the owner of a shard. */
import type { ShellClock } from '../../../base/time/clock.js'
import { POSTPONED_ALARM_MS } from '../../../cluster/import-end.js'
import * as json from '../../../wire/json.js'
import type { MessageTable } from '../exactly-once/message-table.js'
import type { EntityInfo } from '../sharding/entity-list.js'
import type { StateType } from '../state/state-type.js'
import { alarmOf, readRecord, writeRecord } from '../state/stored-record.js'
import type { RefuseLate } from '../unit.js'
import {
  base64Of,
  COMMAND,
  REPLY,
  type Row,
  rowBytes,
  type ShardCommand,
  type ShardReply,
} from './commands.js'
import { checkImport } from './import-check.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'
import type { Parcels } from './parcels.js'
import { cutOf, hasMessagesOrKeys, post, replaceOwn } from './table-commands.js'

export interface CommandPorts {
  readonly clock: ShellClock
  readonly isPersisted: boolean
  readonly type?: StateType | undefined
  readonly operated?:
    | (() => { readonly parcels: Parcels; readonly table: MessageTable | undefined })
    | undefined
  isHere(id: string): boolean
  all(): Iterable<EntityInfo>
  running(): readonly string[]
  isRunning(id: string): boolean
  /** The latest record, which may not be saved yet. */
  peek(id: string): Uint8Array | undefined
  /** Records the current states of running entities. `isStale` then tells where that has failed. */
  refresh(ids: readonly string[]): Promise<void>
  isStale(id: string): boolean
  read(id: string): Promise<Uint8Array | undefined>
  /** Resolves with true if the entity had a record. */
  replace(
    id: string,
    change: (last: Uint8Array | undefined) => Uint8Array | undefined,
    refuseLate: RefuseLate,
  ): Promise<boolean>
}

export class ShardCommands {
  /** The sorted ids, taken no earlier than the first page of any scan. They save a sort for each later page. */
  #index: { readonly ids: readonly string[]; readonly untilMs: number } | undefined

  constructor(private readonly ports: CommandPorts) {}

  /** Borrows `query`. Returns undefined if it is not a command. */
  answer(query: Uint8Array, refuseLate: RefuseLate): Promise<Uint8Array> | undefined {
    const parcels = this.ports.operated?.().parcels
    if (parcels?.isTicket(query))
      return parcels.unpack(query).then((whole) => this.answer(whole, refuseLate)!)
    const command = json.decode(COMMAND, query)
    const answer = command && this.#execute(command, refuseLate).then((reply) => json.encode(REPLY, reply))
    return answer?.then((bytes) => parcels?.packResponse(bytes) ?? bytes)
  }

  async #execute(command: ShardCommand, refuseLate: RefuseLate): Promise<ShardReply> {
    const { ports } = this
    const table = ports.operated?.().table
    refuseLate()
    if (command.type === 'scan' && !command.withRecords) return this.#page(command.after, false)
    if (!ports.isPersisted)
      throw new Error('these entities have no saved state; declare them with state or remember')
    if (command.type === 'show') {
      await ports.refresh([command.id])
      const hasMessages = table && hasMessagesOrKeys(table, command.id)
      return { rows: [{ ...(await this.#read(command.id)), hasMessages }] }
    }
    if (command.type === 'scan' && command.forCut && table !== undefined) {
      const ids = ports.running()
      await ports.refresh(ids)
      return cutOf(table, ids.filter(ports.isStale))
    }
    if (command.type === 'scan') return this.#readAll(this.#page(command.after, true))
    if (command.type === 'check') return { rows: await this.#check(command.rows) }
    if (!command.rows.every(({ id }) => ports.isHere(id)))
      throw new Error('an entity is in another shard here; use the same number of shards on all members')
    if (command.type === 'post') {
      const withAlarms = command.rows.filter(({ alarmAtMs }) => alarmAtMs !== undefined)
      await Promise.all(
        withAlarms.map((row) => ports.replace(row.id, (last) => withAlarm(last, row), refuseLate)),
      )
      return post(table, command.rows)
    }
    const recordOf = (row: Row) => {
      if (table !== undefined) replaceOwn(table, row)
      return row.record === undefined ? undefined : Buffer.from(row.record, 'base64')
    }
    const replace = (row: Row) => ports.replace(row.id, () => recordOf(row), refuseLate)
    const hadRecord = await Promise.all(command.rows.map(replace))
    return { rows: command.rows.flatMap(({ id }, at) => (hadRecord[at] ? { id } : [])) }
  }

  async #check(rows: readonly Row[]): Promise<Row[]> {
    const { type } = this.ports
    const findings: Row[] = []
    for (const { id, record = '' } of rows) {
      const finding = type && (await checkImport(type, id, Buffer.from(record, 'base64')))
      if (finding !== undefined) findings.push(finding)
      if (finding?.fault !== undefined) break
    }
    return findings
  }

  /** Only an export through a member `WITHOUT_RECEIPTS` reads pages of records. */
  async #readAll(page: ShardReply): Promise<ShardReply> {
    const ids = page.rows.map(({ id }) => id)
    await this.ports.refresh(ids)
    // The current states may be larger than the records by which the page was measured.
    const { rows, hasMore = page.hasMore } = this.#fill(ids, 0, true)
    return { rows: await Promise.all(rows.map(({ id }) => this.#read(id))), hasMore }
  }

  async #read(id: string): Promise<Row> {
    const record = await this.ports.read(id)
    return { id, record: record && base64Of(record), isStale: this.ports.isStale(id) || undefined }
  }

  #page(after: string | undefined, withRecords: boolean): ShardReply {
    const { ports } = this
    const nowMs = ports.clock.nowMs()
    if (after === undefined || this.#index === undefined || nowMs > this.#index.untilMs)
      this.#index = {
        ids: [...new Set(Array.from(ports.all(), ({ id }) => id))].sort(),
        untilMs: nowMs + LIMITS.indexMs,
      }
    const { ids } = this.#index
    const page = this.#fill(ids, indexAfter(ids, after ?? ''), withRecords)
    if (page.hasMore !== true) this.#index = undefined
    return page
  }

  /** The rows from `start` on that fit one message. */
  #fill(ids: readonly string[], start: number, withRecords: boolean): ShardReply {
    const { ports } = this
    const rows: Row[] = []
    let bytes = 0
    for (let at = start; at < ids.length; at += 1) {
      const id = ids[at]!
      bytes += rowBytes(id, withRecords ? (ports.peek(id)?.length ?? 0) : 0)
      if (bytes > LIMITS.messageBytes && rows.length > 0) return { rows, hasMore: true }
      rows.push({ id, isRunning: ports.isRunning(id) })
    }
    return { rows }
  }
}

function withAlarm(record: Uint8Array | undefined, { alarmAtMs }: Row): Uint8Array | undefined {
  return alarmOf(record) === POSTPONED_ALARM_MS ? writeRecord({ ...readRecord(record!), alarmAtMs }) : record
}

function indexAfter(sorted: readonly string[], id: string): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle]! <= id) low = middle + 1
    else high = middle
  }
  return low
}
