/** Describes `schema/messages.fbs` for the verifier. A test compares the two field by field. */
import { CORE_LIMITS } from '../membership/model/limits.js'
import { BroadcastRecord } from './generated/broadcast-record.js'
import { BroadcasterRecord } from './generated/broadcaster-record.js'
import { Halves } from './generated/halves.js'
import { MemberRecord } from './generated/member-record.js'
import { MetadataRecord } from './generated/metadata-record.js'
import { PairRecord } from './generated/pair-record.js'
import { PresenceRecord } from './generated/presence-record.js'
import { RowRecord } from './generated/row-record.js'
import { RowsRecord } from './generated/rows-record.js'
import { VectorRecord } from './generated/vector-record.js'
import { WIRE_LIMITS } from './limits.js'
import { scalar, struct, type TableShape, vectorOf } from './verify.js'

export const MESSAGE_IDENTIFIER = 'SKM1'

const { referencesMax, entriesMax, rowsMax, stringBytesMax, broadcastsMax } = WIRE_LIMITS

export const MESSAGE_SHAPE: TableShape = {
  kind: scalar(1),
  nack: scalar(1),
  refusal: scalar(1),
  pending: scalar(1),
  reply: scalar(1),
  digest: struct(Halves.sizeOf(), 4),
  uids: vectorOf(Halves.sizeOf(), 4, referencesMax),
  stringBytes: vectorOf(1, 1, referencesMax * stringBytesMax),
  stringLengths: vectorOf(2, 2, referencesMax),
  roleNames: vectorOf(2, 2, referencesMax * CORE_LIMITS.rolesPerMemberMax),
  roleLengths: vectorOf(1, 1, referencesMax),
  members: vectorOf(MemberRecord.sizeOf(), 4, entriesMax),
  observers: vectorOf(RowsRecord.sizeOf(), 4, entriesMax),
  rows: vectorOf(RowRecord.sizeOf(), 2, rowsMax),
  presences: vectorOf(PresenceRecord.sizeOf(), 4, entriesMax),
  vector: vectorOf(VectorRecord.sizeOf(), 4, CORE_LIMITS.vectorEntriesMax),
  joinRoles: scalar(2),
  joinVersion: scalar(2),
  floor: scalar(2),
  texts: vectorOf(2, 2, CORE_LIMITS.configurationLinesMax),
  metadata: vectorOf(MetadataRecord.sizeOf(), 4, CORE_LIMITS.membersMax),
  pairs: vectorOf(PairRecord.sizeOf(), 2, CORE_LIMITS.metadataPairsMax * CORE_LIMITS.membersMax),
  broadcasters: vectorOf(BroadcasterRecord.sizeOf(), 4, CORE_LIMITS.membersMax),
  broadcasts: vectorOf(BroadcastRecord.sizeOf(), 2, broadcastsMax),
  broadcastBytes: vectorOf(1, 1, broadcastsMax * CORE_LIMITS.broadcastBytesMax),
  number: scalar(4),
  notice: scalar(1),
  leader: scalar(2),
  reporters: vectorOf(2, 2, CORE_LIMITS.membersMax),
  publicKey: vectorOf(1, 1, CORE_LIMITS.publicKeyBytes),
  signature: vectorOf(1, 1, CORE_LIMITS.signatureBytes),
  settled: vectorOf(2, 2, entriesMax),
  views: vectorOf(Halves.sizeOf(), 4, entriesMax),
  viewRefs: vectorOf(2, 2, entriesMax),
  founder: struct(Halves.sizeOf(), 4),
  generation: scalar(4),
  peak: scalar(4),
  above: struct(Halves.sizeOf(), 4),
  hosts: vectorOf(2, 2, CORE_LIMITS.seedsMax),
  ports: vectorOf(2, 2, CORE_LIMITS.seedsMax),
  settledTo: scalar(4),
  settledDigest: struct(Halves.sizeOf(), 4),
  insists: scalar(1),
  voteless: vectorOf(2, 2, entriesMax),
  recordHolders: vectorOf(2, 2, entriesMax),
  lazy: scalar(1),
  answerCalls: vectorOf(4, 4, CORE_LIMITS.answerBitmapsMax),
  answerBits: vectorOf(1, 1, CORE_LIMITS.answerBitmapsMax * Math.ceil(entriesMax / 8)),
  answerMembers: struct(Halves.sizeOf(), 4),
  answerHash: scalar(4),
  knowsQuorumSteps: scalar(1),
  announcers: vectorOf(2, 2, entriesMax),
}
