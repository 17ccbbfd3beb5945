/**
 * Decodes membership messages from untrusted bytes, without throwing. It verifies the buffer's structure
 * first, then checks values, references, duplicates and counts, so that the core can rely on them.
 *
 * All kinds of message share one root table, so the meaning of `reply`, `number` and `digest` depends on the
 * kind (see `schema/messages.fbs`).
 */

import { ByteBuffer } from 'flatbuffers'
import { CENTER_MESSAGE_KINDS } from '../membership/model/data-centers.js'
import { CORE_LIMITS } from '../membership/model/limits.js'
import type { Message } from '../membership/model/messages.js'
import type { ClusterCard, IdentityProof, JoinRequest } from '../membership/model/model.js'
import { readBitmaps } from './answer-bitmaps.js'
import { readAddresses, readDigest, readLineage, readUid, readUidOrNone } from './decode-cluster-state.js'
import { readDelta, readVector, reasonOf } from './decode-delta.js'
import { DecodeTables, MalformedError, malformed, sequence } from './decode-tables.js'
import { JoinRefusal } from './generated/join-refusal.js'
import { Message as Root } from './generated/message.js'
import { MessageKind } from './generated/message-kind.js'
import { NackReason } from './generated/nack-reason.js'
import { Notice } from './generated/notice.js'
import { PendingReason } from './generated/pending-reason.js'
import { withoutLabels } from './labels.js'
import { cachedMessage, cacheMessage } from './message-cache.js'
import { MESSAGE_IDENTIFIER, MESSAGE_SHAPE } from './message-shape.js'
import { verifyBuffer } from './verify.js'

export type Decoded =
  | { readonly ok: true; readonly message: Message }
  /** `detail` names the field and what is wrong with it, for a log line. */
  | { readonly ok: false; readonly reason: 'malformed'; readonly detail: string }

/**
 * Decodes one message. The result does not reference `bytes`. It may be shared, so do not modify it.
 *
 * Every decoded message satisfies these rules:
 * - Enum values are known, uids are non-zero, and sequences are at least 1.
 * - Hosts, node ids and roles are non-empty UTF-8 within CORE_LIMITS. Ports are 1 to 65535.
 * - List lengths are within CORE_LIMITS and WIRE_LIMITS.
 * - No member, observer, presence, vector origin, or subject of one observer occurs twice.
 * - No observer suspects itself.
 * - A member has a removal cause if and only if it is removed.
 * - An epoch ack has both a leader and a number, or neither.
 */
export function decodeMessage(bytes: Uint8Array): Decoded {
  const known = cachedMessage(bytes)
  if (known !== undefined) return { ok: true, message: known }
  const structureError = verifyBuffer(bytes, MESSAGE_SHAPE, MESSAGE_IDENTIFIER)
  if (structureError !== undefined) return { ok: false, reason: 'malformed', detail: structureError }
  try {
    const message = readMessage(Root.getRootAsMessage(bufferOf(bytes)))
    cacheMessage(bytes, message)
    return { ok: true, message }
  } catch (error) {
    if (error instanceof MalformedError) return { ok: false, reason: 'malformed', detail: error.message }
    throw error
  }
}

/** Each new `ByteBuffer` creates a `TextDecoder`, which costs more than copying most messages. */
const reused = ByteBuffer.allocate(16 * 1024)

/** The bytes must be verified, so that stale data after their end is never read. */
function bufferOf(bytes: Uint8Array): ByteBuffer {
  if (bytes.length > reused.capacity()) return new ByteBuffer(bytes)
  reused.bytes().set(bytes)
  return reused
}

function readMessage(root: Root): Message {
  const kind = root.kind()
  switch (kind) {
    case MessageKind.initJoin:
      return {
        type: 'initJoin',
        ...(root.reply() && { isAboutToFound: true }),
        ...optional('predecessor', readUid(root.above(), 'above')),
      }
    case MessageKind.initJoinAck:
      return readAck(root, new DecodeTables(root))
    case MessageKind.initJoinNack:
      return {
        type: 'initJoinNack',
        reason: reasonOf(NackReason, root.nack(), 'nack'),
        ...optional('named', readUidOrNone(root.digest())),
        ...(root.reply() && { remembers: true }),
      }
    case MessageKind.join:
      return { type: 'join', request: readJoin(root, new DecodeTables(root)) }
    case MessageKind.welcome:
      return {
        type: 'welcome',
        state: readDelta(root, new DecodeTables(root)),
        ...optional('rollCalls', readBitmaps(root)),
        ...optional('date', readUid(root.above(), 'above')),
      }
    case MessageKind.joinRefused:
      return {
        type: 'joinRefused',
        reason: reasonOf(JoinRefusal, root.refusal(), 'refusal'),
        configuration: readConfiguration(root, new DecodeTables(root)),
        ...optional('above', readUid(root.above(), 'above')),
      }
    case MessageKind.joinPending:
      return { type: 'joinPending', reason: reasonOf(PendingReason, root.pending(), 'pending') }
    case MessageKind.follow:
      return { type: 'follow' }
    case MessageKind.unfollow:
      return { type: 'unfollow' }
    case MessageKind.gossip:
      return {
        type: 'gossip',
        delta: readDelta(root, new DecodeTables(root)),
        ...(root.reply() && { answers: true }),
        ...optional('rollCalls', readBitmaps(root)),
      }
    case MessageKind.vector:
      return readVectorMessage(root, new DecodeTables(root))
    case MessageKind.digest:
      return readDigestMessage(root)
    case MessageKind.report:
      return readReport(root, new DecodeTables(root))
    case MessageKind.system:
      return {
        type: 'system',
        number: sequence(root.number(), 'number'),
        notice: reasonOf(Notice, root.notice(), 'notice'),
      }
    case MessageKind.systemAck:
      return { type: 'systemAck', number: sequence(root.number(), 'number') }
    case MessageKind.dataCenter:
      return readDataCenter(root, new DecodeTables(root))
    default:
      return malformed(`kind: ${kind}`)
  }
}

function readDigestMessage(root: Root): Message {
  const digest = root.digest() ?? malformed('digest: missing')
  const number = root.number()
  const rollCallHash = root.answerHash()
  return {
    type: 'digest',
    high: digest.high(),
    low: digest.low(),
    ...(number > 0 && (root.reply() ? { asks: number } : { answers: number })),
    ...(root.lazy() && { isLazy: true }),
    ...(rollCallHash > 0 && { rollCallHash }),
  }
}

function readDataCenter(root: Root, tables: DecodeTables): Message {
  if (root.textsLength() !== 1) malformed(`texts: ${root.textsLength()} names of a data centre`)
  return {
    type: 'dataCenter',
    name: tables.string(root.texts(0) as number, CORE_LIMITS.siteNameBytesMax, 'texts'),
    kind: CENTER_MESSAGE_KINDS[root.number() - 1] ?? malformed(`number: ${root.number()}`),
    delta: readDelta(root, tables),
  }
}

function readVectorMessage(root: Root, tables: DecodeTables): Message {
  const floor = tables.uidOrNone(root.floor(), 'floor')
  return {
    type: 'vector',
    vector: readVector(root, tables),
    floor,
    reply: root.reply(),
    ...(root.insists() && { insists: true }),
  }
}

function readReport(root: Root, tables: DecodeTables): Message {
  const number = sequence(root.number(), 'number')
  const leader = tables.uid(root.leader(), 'leader')
  const references = root.reportersArray() ?? []
  return {
    type: 'report',
    number,
    leader,
    members: Array.from(references, (reference) => tables.uid(reference, 'reporters')),
    ...optional('view', readDigest(root.digest())),
  }
}

/**
 * With `reply`, an `initJoinAck` names a founder. Otherwise it carries a card: the lineage, configuration and
 * leader of the sender's cluster, which merges use too. `number` is 0 without evidence, and 2 if it is
 * vouched.
 */
function readAck(root: Root, tables: DecodeTables): Message {
  const body = root.reply() ? optional('founder', readUid(root.digest(), 'founder')) : readCard(root, tables)
  if (root.number() === 0) return { type: 'initJoinAck', ...body }
  const evidence = {
    isVouched: root.number() === 2,
    seeds: readConfiguration(root, tables),
    incarnations: Array.from(root.reportersArray() ?? [], (one) => tables.uid(one, 'incarnations')),
  }
  return { type: 'initJoinAck', ...body, evidence }
}

function readCard(root: Root, tables: DecodeTables): ClusterCard {
  const [leader] = readAddresses(root, tables)
  const members = Array.from({ length: root.viewsLength() }, (_, i) => {
    const halves = root.views(i)!
    return { nodeId: halves.high(), address: halves.low() }
  })
  return {
    ...optional('lineage', readLineage(root)),
    ...optional('configuration', readDigest(root.digest())),
    ...optional('leader', leader),
    ...(members.length > 0 && { members }),
    ...(root.nack() === NackReason.closing && { isShuttingDown: true }),
  }
}

/** Omits a property that the sender did not set. */
function optional<K extends string, V>(key: K, value: V | undefined): { readonly [key in K]?: V } {
  return value === undefined ? {} : ({ [key]: value } as { readonly [key in K]: V })
}

function readJoin(root: Root, tables: DecodeTables): JoinRequest {
  const digest = root.digest()
  return {
    ...withoutLabels(tables.roles(root.joinRoles(), 'joinRoles')),
    appVersion: tables.stringOrNone(root.joinVersion(), CORE_LIMITS.appVersionBytesMax, 'joinVersion'),
    configuration: digest === null ? undefined : { high: digest.high(), low: digest.low() },
    proof: readProof(root),
    ...(root.knowsQuorumSteps() && { knowsQuorumSteps: true }),
  }
}

/** Copies the proof, because it may outlive the receive buffer. */
function readProof(root: Root): IdentityProof | undefined {
  const publicKey = root.publicKeyArray()?.slice()
  const signature = root.signatureArray()?.slice()
  if (publicKey === undefined && signature === undefined) return undefined
  if (publicKey?.length !== CORE_LIMITS.publicKeyBytes) malformed(`publicKey: ${publicKey?.length} bytes`)
  if (signature?.length !== CORE_LIMITS.signatureBytes) malformed(`signature: ${signature?.length} bytes`)
  return { publicKey, signature }
}

function readConfiguration(root: Root, tables: DecodeTables): string[] {
  const lines: string[] = []
  for (let i = 0; i < root.textsLength(); i++) {
    lines.push(tables.string(root.texts(i) as number, CORE_LIMITS.configurationLineBytesMax, 'texts'))
  }
  return lines
}
