/**
 * Exports units as one consistent cut (E12 to E15):
 *
 * 1. The owner of each unit names its fencing token.
 * 2. Only then does each of these nodes name its last cut, because another export may raise it. All take a higher one.
 * 3. Each unit confirms that it still runs with that token. So any successor starts after all nodes have taken the cut.
 * 4. The exporter reads the checkpoints. Until it has yielded a line, any failure only makes it start again.
 */
import type { Uid } from '../../../base/address.js'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { backoffMs, sleep } from '../../../base/time/delays.js'
import type { StoredEntity } from '../../../cluster/entity-operator.js'
import { textOf } from '../../../messaging/failures.js'
import * as json from '../../../wire/json.js'
import { inSlices, turnEnds } from '../../snapshots/changes/slices.js'
import { type Entry, readTable, writeTable } from '../../snapshots/format/entity-table.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import { isHandledIn, receiptsIn } from '../exactly-once/entries.js'
import { ONCE_LIMITS } from '../exactly-once/limits.js'
import type { ShardReply } from './commands.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'
import { draftsOf, lineOf } from './lines.js'
import { PARCEL_TOPIC } from './parcels.js'
import { type OperatorPorts, serveMembers } from './single-units.js'

const TOPIC = 'skein:unit-cut'
const ACTIONS = ['note', 'take', 'confirm', 'read', 'readReceipts'] as const
const REQUEST = json.object({
  action: json.oneOf(...ACTIONS),
  cut: json.count,
  unit: json.text,
  fence: json.count,
})
/** What `serveMembers` sends in place of no answer. */
const REFUSAL = Buffer.from('null')

export function serveCuts({ units }: OperatorPorts): void {
  serveMembers(units.runtime, PARCEL_TOPIC, (request) => units.parcels.chunkFor(request), '')
  serveMembers(units.runtime, TOPIC, async (bytes) => {
    const [request, cuts] = [json.decode(REQUEST, bytes), units.exchange?.cuts]
    if (request === undefined || cuts === undefined) return undefined
    const { action, cut, unit, fence } = request
    if (action === 'note') return json.encode(json.count, cuts.number)
    cuts.advance(cut)
    if (action === 'take') return cuts.keep(cut) && new Uint8Array()
    if (action === 'confirm') return (await cuts.confirm(cut, unit, fence)) ? new Uint8Array() : undefined
    const table = await cuts.read(cut, unit, action === 'readReceipts')
    return table && units.parcels.packResponse(table, LIMITS.messageBytes)
  })
}

/** A shard, singleton or job to export. */
export interface Source {
  readonly name: string
  readonly unit: string
  /** Whether the export has the line of this id. */
  includes(id: string): boolean
  /** Step 1. Undefined if no member declares the unit. */
  prepare(): Promise<ShardReply | undefined>
  /** Reads a unit that has no checkpoint: it does not run, has no table, or its owner is `WITHOUT_RECEIPTS`. */
  read(prepared: ShardReply | undefined): Promise<Iterable<Entry>>
}

type Entries = ReadonlyMap<string, Entry>
type Reading = 'read' | 'readReceipts'

export async function* exportCut(
  ports: OperatorPorts,
  sources: readonly Source[],
  onStale: (id: string) => void,
): AsyncGenerator<readonly [name: string, line: StoredEntity]> {
  const { clock } = ports.units.runtime
  const cut = await takeCut(ports, sources)
  const incomplete = (error: unknown) => {
    throw failure(`the export is incomplete, because it exceeds ${LIMITS.readAheadBytes} bytes and`, error)
  }
  let bytes = 0
  for (const source of sources) {
    const { name, unit } = source
    for (const { id, isStale } of cut.prepared.get(unit)?.rows ?? []) if (isStale) onStale(id)
    const entries = await cut.entriesOf(source).catch(incomplete)
    for (const draft of await inSlices(draftsOf(entries.values()), clock)) {
      if (!source.includes(draft.id)) continue
      const pending = []
      for (const message of draft.outgoing) {
        const receipts = await cut.receiptsOf(message.head.unit).catch(incomplete)
        if (!isHandledIn(receipts, unit, message.number)) pending.push(message)
      }
      const line = lineOf(name, unit, { ...draft, outgoing: pending })
      if (line !== undefined) yield [name, line]
      bytes += LIMITS.entryOverheadBytes + (draft.record?.length ?? 0)
      if (bytes < LIMITS.sliceBytes) continue
      bytes = 0
      cut.keep()
      await turnEnds(clock.loop)
    }
  }
}

async function takeCut(ports: OperatorPorts, sources: readonly Source[]): Promise<ExportedCut> {
  const { clock } = ports.units.runtime
  let untilMs: number | undefined
  for (let retries = 0; ; retries += 1) {
    const cut = new ExportedCut(ports, sources)
    await inGroups(sources, async (source) => void cut.prepared.set(source.unit, await source.prepare()))
    try {
      await cut.take()
      return cut
    } catch (error) {
      untilMs ??= clock.nowMs() + DELIVERY_LIMITS.unitTimeoutMs
      if (isSkeinError(error, 'ERR_SKEIN_CLOSED') || isSkeinError(error, 'ERR_SKEIN_INVALID_OPTION'))
        throw error
      if (clock.nowMs() >= untilMs)
        throw failure(
          `the export has started again for ${DELIVERY_LIMITS.unitTimeoutMs} ms, because it`,
          error,
        )
    }
    await sleep(clock, backoffMs(LIMITS.askAgainMs, DELIVERY_LIMITS.retryMaxMs, retries))
  }
}

class ExportedCut {
  /** The results of step 1, by unit. */
  readonly prepared = new Map<string, ShardReply | undefined>()
  readonly #sources: ReadonlyMap<string, Source>
  /** Speed: tables stay encoded until their turn. Decoding all at once would delay the calls of this node. */
  readonly #readAhead = new Map<string, Uint8Array>()
  readonly #receipts = new Map<string, Entries>()
  readonly #owners = new Set<Uid>()
  #number = 0
  #keptAtMs = 0

  constructor(
    private readonly ports: OperatorPorts,
    sources: readonly Source[],
  ) {
    this.#sources = new Map(sources.map((source) => [source.unit, source]))
  }

  /** Steps 2 to 4, up to `readAheadBytes`. */
  async take(): Promise<void> {
    const sources = [...this.#sources.values()]
    for (const reply of this.prepared.values()) if (reply?.owner !== undefined) this.#owners.add(reply.owner)
    let last = 0
    await inGroups([...this.#owners], async (owner) => {
      const noted = json.decode(json.count, await this.#ask('note', 'a node', { owner }))!
      last = Math.max(last, noted)
    })
    this.#number = last + 1
    await this.#tellOwners()
    await inGroups(sources, (source) => this.#confirm(source))
    let bytes = 0
    const readAhead = async (source: Source) => {
      if (bytes >= LIMITS.readAheadBytes) return
      const table = await this.#fetch(source, 'read')
      bytes += table.length
      this.#readAhead.set(source.unit, table)
      this.keep()
    }
    await inGroups(sources, readAhead, LIMITS.scansMax)
  }

  /** Call it as the export advances, so that the owners keep the checkpoints that it has not read. */
  keep(): void {
    const isDue = this.ports.units.runtime.clock.nowMs() > this.#keptAtMs + ONCE_LIMITS.cutMs / 4
    // A lost checkpoint fails its read.
    if (isDue) this.#tellOwners().catch(() => {})
  }

  async entriesOf(source: Source): Promise<Entries> {
    const entries = await this.#read(source, 'read')
    this.#readAhead.delete(source.unit)
    return entries
  }

  /** Undefined for a unit that is not in the export. */
  async receiptsOf(unit: string): Promise<Entries | undefined> {
    const source = this.#sources.get(unit)
    if (source !== undefined && !this.#receipts.has(unit)) await this.#read(source, 'readReceipts')
    return this.#receipts.get(unit)
  }

  #tellOwners(): Promise<void> {
    this.#keptAtMs = this.ports.units.runtime.clock.nowMs()
    return inGroups([...this.#owners], (owner) => this.#ask('take', 'a node', { owner }))
  }

  async #confirm({ unit, prepare }: Source): Promise<void> {
    const prepared = this.prepared.get(unit)
    if (prepared?.owner !== undefined) await this.#ask('confirm', unit, prepared)
    else if (prepared?.fence !== undefined && prepared.fence !== (await prepare())?.fence)
      throw new Error(`${unit} has started meanwhile`)
  }

  #fetch({ unit, read }: Source, action: Reading): Promise<Uint8Array> {
    const prepared = this.prepared.get(unit)
    if (prepared?.owner !== undefined) return this.#ask(action, unit, prepared)
    return read(prepared).then((entries) => inSlices(writeTable(entries), this.ports.units.runtime.clock))
  }

  async #read(source: Source, action: Reading): Promise<Entries> {
    this.keep()
    const table = this.#readAhead.get(source.unit) ?? (await this.#fetch(source, action))
    const entries = await inSlices(readTable(table), this.ports.units.runtime.clock)
    // A copy, so that the receipts do not keep the whole table in memory.
    const receipts = [...receiptsIn(entries.values())].map((one) => ({
      ...one,
      state: new Uint8Array(one.state!),
    }))
    this.#receipts.set(source.unit, new Map(receipts.map((one) => [one.id, one])))
    return entries
  }

  async #ask(action: (typeof ACTIONS)[number], unit: string, { owner, fence = 0 }: Partial<ShardReply>) {
    const { runtime, parcels } = this.ports.units
    const request = json.encode(REQUEST, { action, cut: this.#number, unit, fence })
    const options = { timeoutMs: DELIVERY_LIMITS.unitTimeoutMs }
    const answer = await runtime.cluster.request({ uid: owner! }, TOPIC, request, options)
    if (REFUSAL.equals(answer))
      throw new Error(`${unit} has moved, failed to save, or dropped its checkpoint`)
    return parcels.unpack(answer)
  }
}

async function inGroups<T>(
  items: readonly T[],
  task: (item: T) => Promise<unknown>,
  size: number = LIMITS.unitsAskedMax,
) {
  for (let at = 0; at < items.length; at += size) await Promise.all(items.slice(at, at + size).map(task))
}

function failure(what: string, cause: unknown): SkeinError {
  const text = `${what} has lost its cut: ${textOf(cause)}. Repeat it when the cluster is stable`
  return new SkeinError('ERR_SKEIN_UNREACHABLE', text, { cause })
}
