/** Decodes the application data in a gossip delta: member metadata and broadcasts. */
import { CORE_LIMITS } from '../membership/model/limits.js'
import type { Broadcast, BroadcastsEntry, MetadataEntry } from '../membership/model/model.js'
import { type DecodeTables, malformed, SeenOnce, sequence } from './decode-tables.js'
import { BroadcastRecord } from './generated/broadcast-record.js'
import { BroadcasterRecord } from './generated/broadcaster-record.js'
import type { Message } from './generated/message.js'
import { MetadataRecord } from './generated/metadata-record.js'
import { PairRecord } from './generated/pair-record.js'

export function readMetadata(root: Message, tables: DecodeTables): MetadataEntry[] {
  const all: MetadataEntry[] = []
  if (root.metadataLength() + root.pairsLength() === 0) return all
  const record = new MetadataRecord()
  const seen = new SeenOnce()
  let next = 0
  for (let i = 0; i < root.metadataLength(); i++) {
    root.metadata(i, record)
    const uid = tables.uid(record.uid(), 'metadata.uid')
    seen.add(record.uid(), 'metadata.uid')
    const count = record.pairCount()
    if (count > CORE_LIMITS.metadataPairsMax) malformed(`metadata.pairCount: ${count}`)
    if (next + count > root.pairsLength()) malformed('metadata.pairCount: more than there are pairs')
    all.push({
      uid,
      seq: sequence(record.seq(), 'metadata.seq'),
      metadata: readPairs(root, tables, next, count),
    })
    next += count
  }
  if (next !== root.pairsLength()) malformed('metadata.pairCount: fewer than there are pairs')
  return all
}

/** Reads key-value pairs. Keys must be strictly ascending, which excludes duplicates. */
function readPairs(root: Message, tables: DecodeTables, start: number, count: number): [string, string][] {
  const pairs: [string, string][] = []
  const record = new PairRecord()
  for (let i = start; i < start + count; i++) {
    root.pairs(i, record)
    const key = tables.string(record.key(), CORE_LIMITS.metadataKeyBytesMax, 'pairs.key')
    const before = pairs.at(-1)
    if (before !== undefined && before[0] >= key) malformed('pairs.key: not in order')
    pairs.push([key, tables.stringOrNone(record.value(), CORE_LIMITS.metadataValueBytesMax, 'pairs.value')])
  }
  return pairs
}

export function readBroadcasts(root: Message, tables: DecodeTables): BroadcastsEntry[] {
  const all: BroadcastsEntry[] = []
  if (root.broadcastersLength() + root.broadcastsLength() + root.broadcastBytesLength() === 0) return all
  const record = new BroadcasterRecord()
  const seen = new SeenOnce()
  const broadcasts = new BroadcastReader(root, tables)
  for (let i = 0; i < root.broadcastersLength(); i++) {
    root.broadcasters(i, record)
    const uid = tables.uid(record.uid(), 'broadcasters.uid')
    seen.add(record.uid(), 'broadcasters.uid')
    const sent = sequence(record.sent(), 'broadcasters.sent')
    if (record.count() > sent) malformed(`broadcasters.count: ${record.count()} of ${sent}`)
    const seq = sequence(record.seq(), 'broadcasters.seq')
    all.push({ uid, seq, sent, broadcasts: broadcasts.take(record.count()) })
  }
  broadcasts.finish()
  return all
}

/** Splits the concatenated broadcasts and their payloads by member. */
class BroadcastReader {
  private readonly root: Message
  private readonly tables: DecodeTables
  private readonly record = new BroadcastRecord()
  private readonly bytes: Uint8Array
  private next = 0
  private offset = 0

  constructor(root: Message, tables: DecodeTables) {
    this.root = root
    this.tables = tables
    this.bytes = root.broadcastBytesArray() ?? new Uint8Array(0)
  }

  take(count: number): Broadcast[] {
    if (count > CORE_LIMITS.broadcastsMax) malformed(`broadcasters.count: ${count}`)
    if (this.next + count > this.root.broadcastsLength())
      malformed('broadcasters.count: more than there are broadcasts')
    const taken: Broadcast[] = []
    for (const end = this.next + count; this.next < end; this.next++) taken.push(this.read())
    return taken
  }

  finish(): void {
    if (this.next !== this.root.broadcastsLength())
      malformed('broadcasters.count: fewer than there are broadcasts')
    if (this.offset !== this.bytes.length) malformed('broadcasts.length: fewer than there are bytes')
  }

  /** The bytes are copied: entries outlive the buffer that they came in. */
  private read(): Broadcast {
    this.root.broadcasts(this.next, this.record)
    const length = this.record.length()
    if (length > CORE_LIMITS.broadcastBytesMax) malformed(`broadcasts.length: ${length}`)
    const end = this.offset + length
    if (end > this.bytes.length) malformed('broadcasts.length: more than there are bytes')
    const bytes = this.bytes.slice(this.offset, end)
    this.offset = end
    return {
      name: this.tables.string(this.record.name(), CORE_LIMITS.broadcastNameBytesMax, 'broadcasts.name'),
      bytes,
    }
  }
}
