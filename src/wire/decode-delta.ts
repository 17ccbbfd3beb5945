/**
 * Decodes a verified gossip delta into core entries. A duplicate uid in a list is malformed, because the core
 * merges by uid. For speed, each list reuses one accessor, and empty lists return early.
 *
 * `rows` are an observer's reachability records, a presence is one member's per-node state, and `vector` is
 * the version vector. Entries are interned by `entry-cache.ts`.
 */

import { deltaOf } from '../membership/model/entry-factories.js'
import { CORE_LIMITS } from '../membership/model/limits.js'
import type { Delta, MemberEntry, PresenceEntry, Row, RowsEntry } from '../membership/model/model.js'
import { readClusterState, readFlagged, Views } from './decode-cluster-state.js'
import { nameOf } from './decode-names.js'
import { type DecodeTables, listMarks, malformed, SeenOnce, sequence } from './decode-tables.js'
import { readBroadcasts, readMetadata } from './decode-user-data.js'
import { sharedMember, sharedPresence, sharedRows } from './entry-cache.js'
import { DownReason } from './generated/down-reason.js'
import { MemberRecord } from './generated/member-record.js'
import { MemberStatus } from './generated/member-status.js'
import type { Message } from './generated/message.js'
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
  const recordHolders = readFlagged(root, tables, 'recordHolders')
  const announcers = readFlagged(root, tables, 'announcers')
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
    if (announcers?.has(uid)) entry.knowsQuorumSteps = true
    presences.push(sharedPresence(entry))
  }
  return presences
}
