/**
 * Decodes a verified gossip delta into core entries. A duplicate uid in a list is malformed, because the core
 * merges by uid. For speed, each list reuses one accessor, and empty lists return early.
 *
 * `rows` are an observer's reachability records, a presence is one member's per-node state, and `vector` is
 * the version vector. Entries are interned by `entry-cache.ts`.
 */
import { deltaOf } from '../membership/model/entry-factories.js'
import { CORE_LIMITS } from '../membership/model/limits.js'
import type {
  Broadcast,
  BroadcastsEntry,
  Delta,
  MemberEntry,
  MetadataEntry,
  PresenceEntry,
  Row,
  RowsEntry,
} from '../membership/model/model.js'
import { readClusterState, readRecordHolders, Views } from './decode-cluster-state.js'
import { type DecodeTables, listMarks, malformed, SeenOnce, sequence } from './decode-tables.js'
import { sharedMember, sharedPresence, sharedRows } from './entry-cache.js'
import { BroadcastRecord } from './generated/broadcast-record.js'
import { BroadcasterRecord } from './generated/broadcaster-record.js'
import { DownReason } from './generated/down-reason.js'
import { MemberRecord } from './generated/member-record.js'
import { MemberStatus } from './generated/member-status.js'
import type { Message } from './generated/message.js'
import { MetadataRecord } from './generated/metadata-record.js'
import { PairRecord } from './generated/pair-record.js'
import { PresenceRecord } from './generated/presence-record.js'
import { QuarantineCause } from './generated/quarantine-cause.js'
import { RemovalCause } from './generated/removal-cause.js'
import { RowRecord } from './generated/row-record.js'
import { RowStatus } from './generated/row-status.js'
import { RowsRecord } from './generated/rows-record.js'
import { VectorRecord } from './generated/vector-record.js'
import { withoutLabels } from './labels.js'

export function readDelta(root: Message, tables: DecodeTables): Delta {
  const entries = {
    members: readMembers(root, tables),
    rows: readObservers(root, tables),
    presences: readPresences(root, tables),
    metadata: readMetadata(root, tables),
    broadcasts: readBroadcasts(root, tables),
    vector: readVector(root, tables),
  }
  const clusterState = readClusterState(root, tables)
  return deltaOf(entries, clusterState, clusterState)
}

export function readVector(root: Message, tables: DecodeTables): Delta['vector'] {
  const vector: [origin: string, seq: number][] = []
  if (root.vectorLength() === 0) return vector
  const record = new VectorRecord()
  const seen = new SeenOnce()
  for (let i = 0, count = root.vectorLength(); i < count; i++) {
    root.vector(i, record)
    const origin = record.origin()
    const uid = tables.uid(origin, 'vector.origin')
    seen.add(origin, 'vector.origin')
    vector.push([uid, sequence(record.seq(), 'vector.seq')])
  }
  return vector
}

function readMembers(root: Message, tables: DecodeTables): MemberEntry[] {
  const members: MemberEntry[] = []
  if (root.membersLength() === 0) return members
  const record = new MemberRecord()
  const seen = new SeenOnce()
  for (let i = 0, count = root.membersLength(); i < count; i++) {
    root.members(i, record)
    const uid = tables.uid(record.uid(), 'members.uid')
    seen.add(record.uid(), 'members.uid')
    const port = record.port()
    if (port === 0) malformed('members.port: 0')
    const status = nameOf(MemberStatus, record.status(), 'members.status')
    const cause = nameOf(RemovalCause, record.cause(), 'members.cause')
    if ((status === 'removed') !== (cause !== 'none')) malformed(`members.cause: ${cause} of ${status}`)
    const { roles, site, hasDisk, unknownLabels } = withoutLabels(
      tables.roles(record.roles(), 'members.roles'),
    )
    const entry: { -readonly [Key in keyof MemberEntry]: MemberEntry[Key] } = {
      uid,
      nodeId: tables.string(record.nodeId(), CORE_LIMITS.nodeIdBytesMax, 'members.nodeId'),
      address: { host: tables.string(record.host(), CORE_LIMITS.hostBytesMax, 'members.host'), port },
      roles,
      appVersion: tables.stringOrNone(
        record.appVersion(),
        CORE_LIMITS.appVersionBytesMax,
        'members.appVersion',
      ),
      status,
      upNumber: record.upNumber(),
      cause,
      downReason: nameOf(DownReason, record.downReason(), 'members.downReason'),
      origin: tables.uid(record.origin(), 'members.origin'),
      seq: sequence(record.seq(), 'members.seq'),
    }
    if (record.knowsQuorumSteps()) entry.knowsQuorumSteps = true
    if (hasDisk !== undefined) entry.hasDisk = hasDisk
    if (site !== undefined) entry.site = site
    if (unknownLabels !== undefined) entry.unknownLabels = unknownLabels
    members.push(sharedMember(entry))
  }
  return members
}

function readObservers(root: Message, tables: DecodeTables): RowsEntry[] {
  const observers: RowsEntry[] = []
  const record = new RowsRecord()
  const seen = new SeenOnce()
  const rows = new RowReader(root, tables)
  for (let i = 0, count = root.observersLength(); i < count; i++) {
    root.observers(i, record)
    const reference = record.observer()
    const observer = tables.uid(reference, 'observers.observer')
    seen.add(reference, 'observers.observer')
    const entry = {
      observer,
      seq: sequence(record.seq(), 'observers.seq'),
      rollCall: record.rollCall(),
      rows: rows.take(record.rowCount(), reference),
    }
    observers.push(sharedRows(entry))
  }
  rows.finish()
  return observers
}

/** Subjects need their own marks, because they are read in the middle of the observer list. */
const SUBJECT_MARKS = listMarks()

/** Splits the concatenated reachability records (`rows`) by observer. */
class RowReader {
  private readonly root: Message
  private readonly tables: DecodeTables
  private readonly record = new RowRecord()
  private readonly seen = new SeenOnce(SUBJECT_MARKS)
  private next = 0

  constructor(root: Message, tables: DecodeTables) {
    this.root = root
    this.tables = tables
  }

  take(count: number, observer: number): Row[] {
    if (count > CORE_LIMITS.rowsPerObserverMax) malformed(`observers.rowCount: ${count}`)
    if (this.next + count > this.root.rowsLength()) malformed('observers.rowCount: more than there are rows')
    this.seen.restart()
    const rows: Row[] = []
    for (const end = this.next + count; this.next < end; this.next++) {
      this.root.rows(this.next, this.record)
      const reference = this.record.subject()
      const subject = this.tables.uid(reference, 'rows.subject')
      if (reference === observer) malformed('rows.subject: its own observer')
      this.seen.add(reference, 'rows.subject')
      const status = nameOf(RowStatus, this.record.status(), 'rows.status')
      if (status === 'reachable') malformed('rows.status: reachable has no row')
      const quarantine = nameOf(QuarantineCause, this.record.quarantine(), 'rows.quarantine')
      // No node gives this cause. Only its number is reserved.
      rows.push({
        subject,
        status,
        quarantine: quarantine === 'reliableDeliveryFailed' ? 'operator' : quarantine,
      })
    }
    return rows
  }

  finish(): void {
    if (this.next !== this.root.rowsLength()) malformed('observers.rowCount: fewer than there are rows')
  }
}

function readPresences(root: Message, tables: DecodeTables): PresenceEntry[] {
  const presences: PresenceEntry[] = []
  if (root.presencesLength() + root.viewsLength() === 0) return presences
  const record = new PresenceRecord()
  const seen = new SeenOnce()
  const views = new Views(root)
  const recordHolders = readRecordHolders(root, tables)
  for (let i = 0, count = root.presencesLength(); i < count; i++) {
    root.presences(i, record)
    const uid = tables.uid(record.uid(), 'presences.uid')
    seen.add(record.uid(), 'presences.uid')
    const reportNumber = record.reportNumber()
    if ((reportNumber === 0) !== (record.reportLeader() === 0)) malformed('presences.report: half an epoch')
    const view = views.of(i)
    const entry: { -readonly [Key in keyof PresenceEntry]: PresenceEntry[Key] } = {
      uid,
      seq: sequence(record.seq(), 'presences.seq'),
      rollCall: record.rollCall(),
      cut: record.cut(),
      reportNumber,
      reportLeader: tables.uidOrNone(record.reportLeader(), 'presences.reportLeader'),
      exitConfirmed: record.exitConfirmed(),
      shuttingDown: record.shuttingDown(),
      floor: tables.uidOrNone(record.floor(), 'presences.floor'),
    }
    if (view !== undefined) entry.view = view
    if (recordHolders?.has(uid)) entry.hasRecord = true
    presences.push(sharedPresence(entry))
  }
  return presences
}

// Decodes the application data in a gossip delta: member metadata and broadcasts.

function readMetadata(root: Message, tables: DecodeTables): MetadataEntry[] {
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

function readBroadcasts(root: Message, tables: DecodeTables): BroadcastsEntry[] {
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

// Converts wire enum values to the core's names. A mismatch between schema and model fails to compile.

type Names = Readonly<Record<string, string | number>>

/** The name of a value; an unknown one is malformed. */
function nameOf<E extends Names>(names: E, value: number, path: string): keyof E & string {
  return (names[value] as (keyof E & string) | undefined) ?? malformed(`${path}: unknown value ${value}`)
}

/** Like `nameOf`, but `none` (0) is also malformed. */
export function reasonOf<E extends Names>(
  names: E,
  value: number,
  path: string,
): Exclude<keyof E & string, 'none'> {
  if (value === 0) malformed(`${path}: missing`)
  return nameOf(names, value, path) as Exclude<keyof E & string, 'none'>
}
