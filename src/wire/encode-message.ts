/**
 * Encodes membership messages as FlatBuffers. It checks most of the decoder's limits, so that an invalid
 * message fails here instead of at the peer. It skips the duplicate checks, because the core keys entries by
 * uid.
 *
 * All kinds of message share one root table, so the meaning of `reply`, `number` and `digest` depends on the
 * kind. FlatBuffers are built back to front, so vectors precede the root and are written in reverse.
 */
import { Builder, type Offset } from 'flatbuffers'
import { NO_UID, type Uid } from '../base/address.js'
import { CENTER_MESSAGE_KINDS, type DataCenterMessage } from '../membership/model/data-centers.js'
import type { Handled } from '../membership/model/handled.js'
import { CORE_LIMITS } from '../membership/model/limits.js'
import type { Message } from '../membership/model/messages.js'
import type {
  BroadcastsEntry,
  Delta,
  IdentityEvidence,
  IdentityProof,
  JoinRequest,
  MemberEntry,
  MemberKey,
  MetadataEntry,
  PresenceEntry,
  RowsEntry,
} from '../membership/model/model.js'
import { writeBitmaps } from './answer-bitmaps.js'
import { addLineage, createHalves, writeAddresses, writeClusterState } from './encode-cluster-state.js'
import { EncodeTables, halvesOf, refuse, type TableOffsets } from './encode-tables.js'
import { counter, entries, uid } from './encode-values.js'
import { BroadcastRecord } from './generated/broadcast-record.js'
import { BroadcasterRecord } from './generated/broadcaster-record.js'
import { DownReason } from './generated/down-reason.js'
import { JoinRefusal } from './generated/join-refusal.js'
import { MemberRecord } from './generated/member-record.js'
import { MemberStatus } from './generated/member-status.js'
import { Message as Root } from './generated/message.js'
import { MessageKind } from './generated/message-kind.js'
import { MetadataRecord } from './generated/metadata-record.js'
import { NackReason } from './generated/nack-reason.js'
import { Notice } from './generated/notice.js'
import { PairRecord } from './generated/pair-record.js'
import { PendingReason } from './generated/pending-reason.js'
import { PresenceRecord } from './generated/presence-record.js'
import { QuarantineCause } from './generated/quarantine-cause.js'
import { RemovalCause } from './generated/removal-cause.js'
import { RowRecord } from './generated/row-record.js'
import { RowStatus } from './generated/row-status.js'
import { RowsRecord } from './generated/rows-record.js'
import { VectorRecord } from './generated/vector-record.js'
import { withLabels } from './labels.js'
import { WIRE_LIMITS } from './limits.js'
import { pooledCopy } from './pool.js'
import { isSameMessage } from './same-message.js'

type Vector = readonly (readonly [origin: Uid, seq: number])[]

/** Caches messages without fields. They are a third of all messages while links open. */
const fieldlessCache = new Map<Message['type'], Uint8Array>()

/** Caches the last message of each type, because the same welcome or gossip goes to several peers. */
const lastByType = new Map<Message['type'], { readonly message: Message; readonly bytes: Uint8Array }>()

/** Reused for every message. Its buffer grows to fit the largest. */
const builder = new Builder(64 * 1024)

/**
 * Encodes one message. The result may be shared, so do not modify it. Throws `RangeError` if the message
 * exceeds a limit, for example with too many entries, a counter above 32 bits or an empty name.
 */
export function encodeMessage(message: Message): Uint8Array {
  const { type } = message
  const isBareQuestion = type === 'initJoin' && !message.isAboutToFound && message.predecessor === undefined
  if (isBareQuestion || type === 'follow' || type === 'unfollow') {
    if (!fieldlessCache.has(type)) fieldlessCache.set(type, encode(message))
    return fieldlessCache.get(type) as Uint8Array
  }
  const before = lastByType.get(type)
  if (before !== undefined && isSameMessage(before.message, message)) return before.bytes
  const bytes = encode(message)
  lastByType.set(type, { message, bytes })
  return bytes
}

function encode(message: Message): Uint8Array {
  builder.clear()
  const tables = new EncodeTables()
  switch (message.type) {
    case 'initJoin':
      return finish(builder, message.type, () => {
        Root.addReply(builder, message.isAboutToFound === true)
        addAbove(message.predecessor)
      })
    case 'follow':
    case 'unfollow':
      break
    case 'initJoinAck':
      return encodeAck(builder, tables, message)
    case 'initJoinNack':
      return encodeNack(builder, message)
    case 'join':
      return encodeJoin(builder, tables, message.request)
    case 'welcome':
      return encodeWelcome(builder, tables, message)
    case 'joinRefused': {
      const lines = configuration(tables, message.configuration)
      const texts = lines.length === 0 ? 0 : Root.createTextsVector(builder, lines)
      return finishWithTables(builder, tables.write(builder), message.type, () => {
        Root.addRefusal(builder, JoinRefusal[message.reason])
        Root.addTexts(builder, texts)
        addAbove(message.above)
      })
    }
    case 'joinPending':
      return finish(builder, message.type, () => Root.addPending(builder, PendingReason[message.reason]))
    case 'gossip':
      return encodeGossip(builder, tables, message)
    case 'dataCenter':
      return encodeDataCenter(builder, tables, message)
    case 'vector':
      return encodeVector(builder, tables, message)
    case 'digest':
      return encodeDigest(builder, message)
    case 'report': {
      entries(message.members.length, 'reporters')
      const reporters = Root.createReportersVector(
        builder,
        message.members.map((member) => uid(tables, member, 'reporter')),
      )
      const leader = uid(tables, message.leader, 'leader')
      return finishWithTables(builder, tables.write(builder), message.type, () => {
        Root.addNumber(builder, counter(message.number, 'number', 1))
        Root.addLeader(builder, leader)
        Root.addReporters(builder, reporters)
        if (message.view !== undefined) Root.addDigest(builder, createHalves(builder, message.view))
      })
    }
    case 'system':
      return finish(builder, message.type, () => {
        Root.addNumber(builder, counter(message.number, 'number', 1))
        Root.addNotice(builder, Notice[message.notice])
      })
    case 'systemAck':
      return finish(builder, message.type, () =>
        Root.addNumber(builder, counter(message.number, 'number', 1)),
      )
  }
  return finish(builder, message.type, () => {})
}

function encodeWelcome(
  builder: Builder,
  tables: EncodeTables,
  { type, state, date, rollCalls }: Extract<Message, { type: 'welcome' }>,
): Uint8Array {
  const addBitmaps = writeBitmaps(builder, rollCalls)
  return encodeDelta(builder, tables, type, state, false, () => {
    addAbove(date)
    addBitmaps?.()
  })
}

function encodeGossip(
  builder: Builder,
  tables: EncodeTables,
  { type, delta, answers = false, rollCalls }: Extract<Message, { type: 'gossip' }>,
): Uint8Array {
  return encodeDelta(builder, tables, type, delta, answers, writeBitmaps(builder, rollCalls))
}

function encodeDigest(builder: Builder, message: Extract<Message, { type: 'digest' }>): Uint8Array {
  const { asks, answers = asks, isLazy = false, rollCallHash = 0 } = message
  return finish(builder, message.type, () => {
    Root.addDigest(builder, createHalves(builder, message))
    if (answers !== undefined) Root.addNumber(builder, counter(answers, 'number', 1))
    Root.addReply(builder, asks !== undefined)
    Root.addLazy(builder, isLazy)
    Root.addAnswerHash(builder, rollCallHash)
  })
}

function addAbove(above: Uid | undefined): void {
  if (above !== undefined) Root.addAbove(builder, createHalves(builder, halvesOf(above)))
}

function encodeDataCenter(
  builder: Builder,
  tables: EncodeTables,
  { type, name, kind, delta }: DataCenterMessage,
): Uint8Array {
  const texts = Root.createTextsVector(builder, [tables.string(name, CORE_LIMITS.siteNameBytesMax)])
  return encodeDelta(builder, tables, type, delta, false, () => {
    Root.addTexts(builder, texts)
    Root.addNumber(builder, CENTER_MESSAGE_KINDS.indexOf(kind) + 1)
  })
}

function encodeVector(
  builder: Builder,
  tables: EncodeTables,
  { type, vector, floor, reply, insists = false }: Extract<Message, { type: 'vector' }>,
): Uint8Array {
  const vectorAt = writeVector(builder, tables, vector)
  const floorAt = tables.uid(floor)
  return finishWithTables(builder, tables.write(builder), type, () => {
    Root.addVector(builder, vectorAt)
    Root.addFloor(builder, floorAt)
    Root.addReply(builder, reply)
    Root.addInsists(builder, insists)
  })
}

function encodeNack(
  builder: Builder,
  { type, reason, named, remembers }: Extract<Message, { type: 'initJoinNack' }>,
): Uint8Array {
  return finish(builder, type, () => {
    Root.addNack(builder, NackReason[reason])
    addUidAndFlag(builder, named, remembers === true)
  })
}

/** Stores a uid and a flag in early fields, to keep the vtable of these frequent join messages short. */
function addUidAndFlag(builder: Builder, about: Uid | undefined, flag: boolean): void {
  Root.addReply(builder, flag)
  if (about !== undefined) Root.addDigest(builder, createHalves(builder, halvesOf(about)))
}

function writeMemberKeys(builder: Builder, members: readonly MemberKey[]): number {
  if (members.length === 0) return 0
  Root.startViewsVector(builder, members.length)
  for (const { nodeId, address } of members.toReversed())
    createHalves(builder, { high: nodeId, low: address })
  return builder.endVector()
}

/** Writes the vectors, and returns a function that adds them to the root. */
function writeEvidence(builder: Builder, tables: EncodeTables, evidence: IdentityEvidence): () => void {
  const { isVouched, seeds, incarnations } = evidence
  const uids = incarnations.map((one) => uid(tables, one, 'incarnations'))
  const seedsAt = seeds.length === 0 ? 0 : Root.createTextsVector(builder, configuration(tables, seeds))
  const uidsAt = uids.length === 0 ? 0 : Root.createReportersVector(builder, uids)
  return () => {
    Root.addNumber(builder, isVouched ? 2 : 1)
    Root.addTexts(builder, seedsAt)
    Root.addReporters(builder, uidsAt)
  }
}

function encodeAck(
  builder: Builder,
  tables: EncodeTables,
  {
    founder,
    evidence,
    lineage,
    configuration,
    leader,
    members = [],
    isShuttingDown,
  }: Extract<Message, { type: 'initJoinAck' }>,
): Uint8Array {
  const addEvidence = evidence && writeEvidence(builder, tables, evidence)
  const address = writeAddresses(builder, tables, leader === undefined ? [] : [leader])
  const membersAt = writeMemberKeys(builder, members)
  return finishWithTables(builder, tables.write(builder), 'initJoinAck', () => {
    addEvidence?.()
    if (founder !== undefined) return addUidAndFlag(builder, founder, true)
    address()
    Root.addViews(builder, membersAt)
    if (isShuttingDown === true) Root.addNack(builder, NackReason.closing)
    addLineage(builder, lineage)
    if (configuration !== undefined) Root.addDigest(builder, createHalves(builder, configuration))
  })
}

type EncodedRequest = Handled<
  JoinRequest,
  | 'roles'
  | 'appVersion'
  | 'site'
  | 'hasDisk'
  | 'unknownLabels'
  | 'knowsQuorumSteps'
  | 'configuration'
  | 'proof'
>

function encodeJoin(builder: Builder, tables: EncodeTables, request: EncodedRequest): Uint8Array {
  const roles = tables.roles(withLabels(request))
  const version = appVersion(tables, request.appVersion)
  const { publicKey, signature } = checkedProof(request)
  const publicKeyAt = publicKey === undefined ? 0 : Root.createPublicKeyVector(builder, publicKey)
  const signatureAt = signature === undefined ? 0 : Root.createSignatureVector(builder, signature)
  return finishWithTables(builder, tables.write(builder), 'join', () => {
    Root.addPublicKey(builder, publicKeyAt)
    Root.addSignature(builder, signatureAt)
    Root.addJoinRoles(builder, roles)
    Root.addJoinVersion(builder, version)
    Root.addKnowsQuorumSteps(builder, request.knowsQuorumSteps === true)
    if (request.configuration !== undefined)
      Root.addDigest(builder, createHalves(builder, request.configuration))
  })
}

function checkedProof({ proof }: JoinRequest): Partial<IdentityProof> {
  if (proof === undefined) return {}
  const { publicKeyBytes, signatureBytes } = CORE_LIMITS
  const { publicKey, signature } = proof
  if (publicKey.length !== publicKeyBytes) refuse('publicKey', publicKey.length, `${publicKeyBytes} bytes`)
  if (signature.length !== signatureBytes) refuse('signature', signature.length, `${signatureBytes} bytes`)
  return proof
}

/** References to the lines of a configuration. */
function configuration(tables: EncodeTables, lines: readonly string[]): number[] {
  const { configurationLinesMax, configurationLineBytesMax } = CORE_LIMITS
  if (lines.length > configurationLinesMax)
    refuse('configuration', lines.length, `at most ${configurationLinesMax}`)
  return lines.map((line) => tables.string(line, configurationLineBytesMax))
}

function appVersion(tables: EncodeTables, version: string): number {
  return version === '' ? 0 : tables.string(version, CORE_LIMITS.appVersionBytesMax)
}

function encodeDelta(
  builder: Builder,
  tables: EncodeTables,
  type: Message['type'],
  delta: Delta,
  answers: boolean,
  addExtraFields?: () => void,
): Uint8Array {
  const members = writeMembers(builder, tables, delta.members)
  const rows = writeRows(builder, tables, delta.rows)
  const observers = writeObservers(builder, tables, delta.rows)
  const presences = writePresences(builder, tables, delta.presences)
  const vector = writeVector(builder, tables, delta.vector)
  const userData = writeUserData(builder, tables, delta)
  const clusterState = writeClusterState(builder, tables, delta)
  return finishWithTables(builder, tables.write(builder), type, () => {
    userData()
    clusterState()
    addExtraFields?.()
    Root.addReply(builder, answers)
    Root.addMembers(builder, members)
    Root.addRows(builder, rows)
    Root.addObservers(builder, observers)
    Root.addPresences(builder, presences)
    Root.addVector(builder, vector)
  })
}

function finishWithTables(
  builder: Builder,
  tables: TableOffsets,
  type: Message['type'],
  fields: () => void,
): Uint8Array {
  return finish(builder, type, () => {
    fields()
    Root.addUids(builder, tables.uids)
    Root.addStringBytes(builder, tables.stringBytes)
    Root.addStringLengths(builder, tables.stringLengths)
    Root.addRoleNames(builder, tables.roleNames)
    Root.addRoleLengths(builder, tables.roleLengths)
  })
}

function finish(builder: Builder, type: Message['type'], fields: () => void): Uint8Array {
  Root.startMessage(builder)
  fields()
  Root.addKind(builder, MessageKind[type])
  Root.finishMessageBuffer(builder, Root.endMessage(builder))
  const buffer = builder.dataBuffer()
  return pooledCopy(buffer.bytes(), buffer.position(), builder.offset())
}

/** `decode-delta.ts` reads the same fields. */
type EncodedMember = Handled<
  MemberEntry,
  | 'uid'
  | 'nodeId'
  | 'address'
  | 'roles'
  | 'appVersion'
  | 'site'
  | 'hasDisk'
  | 'unknownLabels'
  | 'knowsQuorumSteps'
  | 'status'
  | 'upNumber'
  | 'cause'
  | 'downReason'
  | 'origin'
  | 'seq'
>

function writeMembers(builder: Builder, tables: EncodeTables, members: readonly EncodedMember[]): Offset {
  if (entries(members.length, 'members') === 0) return 0
  Root.startMembersVector(builder, members.length)
  for (let i = members.length - 1; i >= 0; i--) {
    const entry = members[i] as EncodedMember
    const { host, port } = entry.address
    if ((port & 0xffff) !== port || port === 0) refuse('port', port, '1 to 65535')
    if ((entry.status === 'removed') !== (entry.cause !== 'none')) {
      refuse('cause', entry.cause, 'a member has a cause if and only if it is removed')
    }
    MemberRecord.createMemberRecord(
      builder,
      uid(tables, entry.uid, 'member'),
      tables.string(host, CORE_LIMITS.hostBytesMax),
      tables.string(entry.nodeId, CORE_LIMITS.nodeIdBytesMax),
      tables.roles(withLabels(entry)),
      uid(tables, entry.origin, 'origin'),
      port,
      MemberStatus[entry.status],
      RemovalCause[entry.cause],
      DownReason[entry.downReason],
      entry.knowsQuorumSteps === true,
      appVersion(tables, entry.appVersion),
      0,
      counter(entry.upNumber, 'upNumber', 0),
      counter(entry.seq, 'seq', 1),
    )
  }
  return builder.endVector()
}

/** Concatenates the reachability records of all observers, in observer order. */
function writeRows(builder: Builder, tables: EncodeTables, observers: readonly RowsEntry[]): Offset {
  const count = observers.reduce((sum, entry) => sum + entry.rows.length, 0)
  if (count > WIRE_LIMITS.rowsMax) refuse('rows', count, `at most ${WIRE_LIMITS.rowsMax} in one message`)
  if (count === 0) return 0
  Root.startRowsVector(builder, count)
  for (let i = observers.length - 1; i >= 0; i--) {
    const { rows } = observers[i] as RowsEntry
    if (rows.length > CORE_LIMITS.rowsPerObserverMax) {
      refuse('rows', rows.length, `at most ${CORE_LIMITS.rowsPerObserverMax} of one observer`)
    }
    for (let j = rows.length - 1; j >= 0; j--) {
      const row = rows[j] as RowsEntry['rows'][number]
      RowRecord.createRowRecord(
        builder,
        uid(tables, row.subject, 'subject'),
        RowStatus[row.status],
        QuarantineCause[row.quarantine],
      )
    }
  }
  return builder.endVector()
}

function writeObservers(builder: Builder, tables: EncodeTables, observers: readonly RowsEntry[]): Offset {
  if (entries(observers.length, 'observers') === 0) return 0
  Root.startObserversVector(builder, observers.length)
  for (let i = observers.length - 1; i >= 0; i--) {
    const entry = observers[i] as RowsEntry
    RowsRecord.createRowsRecord(
      builder,
      uid(tables, entry.observer, 'observer'),
      entry.rows.length,
      counter(entry.seq, 'seq', 1),
      counter(entry.rollCall, 'rollCall', 0),
    )
  }
  return builder.endVector()
}

/** `encode-cluster-state.ts` writes the optional fields. */
type EncodedPresence = Handled<
  PresenceEntry,
  | 'uid'
  | 'seq'
  | 'rollCall'
  | 'cut'
  | 'reportNumber'
  | 'reportLeader'
  | 'exitConfirmed'
  | 'hasRecord'
  | 'shuttingDown'
  | 'floor'
  | 'view'
>

function writePresences(
  builder: Builder,
  tables: EncodeTables,
  presences: readonly EncodedPresence[],
): Offset {
  if (entries(presences.length, 'presences') === 0) return 0
  Root.startPresencesVector(builder, presences.length)
  for (let i = presences.length - 1; i >= 0; i--) {
    const entry = presences[i] as EncodedPresence
    if ((entry.reportNumber === 0) !== (entry.reportLeader === NO_UID)) {
      refuse('report', entry.reportNumber, 'an epoch has a number and a leader, or neither')
    }
    PresenceRecord.createPresenceRecord(
      builder,
      uid(tables, entry.uid, 'presence'),
      tables.uid(entry.reportLeader),
      counter(entry.seq, 'seq', 1),
      counter(entry.rollCall, 'rollCall', 0),
      counter(entry.cut, 'cut', 0),
      counter(entry.reportNumber, 'reportNumber', 0),
      entry.exitConfirmed,
      entry.shuttingDown,
      tables.uid(entry.floor),
    )
  }
  return builder.endVector()
}

function writeVector(builder: Builder, tables: EncodeTables, vector: Vector): Offset {
  if (vector.length > CORE_LIMITS.vectorEntriesMax) {
    refuse('vector', vector.length, `at most ${CORE_LIMITS.vectorEntriesMax} origins`)
  }
  if (vector.length === 0) return 0
  Root.startVectorVector(builder, vector.length)
  for (let i = vector.length - 1; i >= 0; i--) {
    const [origin, seq] = vector[i] as Vector[number]
    VectorRecord.createVectorRecord(builder, uid(tables, origin, 'origin'), 0, counter(seq, 'seq', 1))
  }
  return builder.endVector()
}

// Encodes the application data in a gossip delta: member metadata and broadcasts. The pairs and broadcasts of
// all members are concatenated, and each member's record has its count. FlatBuffers are built back to front,
// so records are written in reverse.

/** Writes the vectors, and returns a function that adds them once the root table is started. */
function writeUserData(builder: Builder, tables: EncodeTables, delta: Delta): () => void {
  if (delta.metadata.length + delta.broadcasts.length === 0) return () => {}
  const pairs = writePairs(builder, tables, delta.metadata)
  const metadata = writeMetadata(builder, tables, delta.metadata)
  const broadcasts = writeBroadcasts(builder, tables, delta.broadcasts)
  const broadcasters = writeBroadcasters(builder, tables, delta.broadcasts)
  const bytes = writeBytes(builder, delta.broadcasts)
  return () => {
    Root.addPairs(builder, pairs)
    Root.addMetadata(builder, metadata)
    Root.addBroadcasts(builder, broadcasts)
    Root.addBroadcasters(builder, broadcasters)
    Root.addBroadcastBytes(builder, bytes)
  }
}

function writePairs(builder: Builder, tables: EncodeTables, all: readonly MetadataEntry[]): Offset {
  const pairs = all.flatMap(({ metadata }) => {
    if (metadata.length > CORE_LIMITS.metadataPairsMax)
      refuse('metadata', metadata.length, `at most ${CORE_LIMITS.metadataPairsMax} pairs`)
    return metadata
  })
  if (pairs.length === 0) return 0
  Root.startPairsVector(builder, pairs.length)
  for (const [key, value] of pairs.toReversed()) {
    PairRecord.createPairRecord(
      builder,
      tables.string(key, CORE_LIMITS.metadataKeyBytesMax),
      value === '' ? 0 : tables.string(value, CORE_LIMITS.metadataValueBytesMax),
    )
  }
  return builder.endVector()
}

function writeMetadata(builder: Builder, tables: EncodeTables, all: readonly MetadataEntry[]): Offset {
  if (entries(all.length, 'metadata') === 0) return 0
  Root.startMetadataVector(builder, all.length)
  for (const entry of all.toReversed()) {
    MetadataRecord.createMetadataRecord(
      builder,
      uid(tables, entry.uid, 'metadata'),
      entry.metadata.length,
      counter(entry.seq, 'seq', 1),
    )
  }
  return builder.endVector()
}

function writeBroadcasts(builder: Builder, tables: EncodeTables, all: readonly BroadcastsEntry[]): Offset {
  const broadcasts = all.flatMap((entry) => {
    if (entry.broadcasts.length > CORE_LIMITS.broadcastsMax)
      refuse('broadcasts', entry.broadcasts.length, `at most ${CORE_LIMITS.broadcastsMax} of one member`)
    return entry.broadcasts
  })
  if (broadcasts.length === 0) return 0
  Root.startBroadcastsVector(builder, broadcasts.length)
  for (const { name, bytes } of broadcasts.toReversed()) {
    if (bytes.length > CORE_LIMITS.broadcastBytesMax)
      refuse('broadcast', bytes.length, `at most ${CORE_LIMITS.broadcastBytesMax} bytes`)
    BroadcastRecord.createBroadcastRecord(
      builder,
      tables.string(name, CORE_LIMITS.broadcastNameBytesMax),
      bytes.length,
    )
  }
  return builder.endVector()
}

function writeBroadcasters(builder: Builder, tables: EncodeTables, all: readonly BroadcastsEntry[]): Offset {
  if (entries(all.length, 'broadcasters') === 0) return 0
  Root.startBroadcastersVector(builder, all.length)
  for (const entry of all.toReversed()) {
    BroadcasterRecord.createBroadcasterRecord(
      builder,
      uid(tables, entry.uid, 'broadcaster'),
      entry.broadcasts.length,
      counter(entry.seq, 'seq', 1),
      counter(entry.sent, 'sent', 1),
    )
  }
  return builder.endVector()
}

function writeBytes(builder: Builder, all: readonly BroadcastsEntry[]): Offset {
  const chunks = all.flatMap((entry) => entry.broadcasts.map(({ bytes }) => bytes))
  const joined = Buffer.concat(chunks)
  return joined.length === 0 ? 0 : builder.createByteVector(joined)
}
