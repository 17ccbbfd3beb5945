import { HOST_BYTES_MAX } from '../../base/address.js'

/** The size limits of the membership protocol. Decoders check counts against them before allocating. */
export const CORE_LIMITS = {
  membersMax: 12_288,
  /** Removed incarnations that are not yet pruned. */
  tombstonesMax: 16_384,
  /** The size of one message, and its distinct strings. A welcome carries the whole state (`join/admission.ts`). */
  messageBytesMax: 4 * 1024 * 1024,
  messageStringsMax: 0xffff,
  rolesPerMemberMax: 32,
  roleBytesMax: 64,
  nodeIdBytesMax: 255,
  appVersionBytesMax: 64,
  /** For zone, data centre and host names. Equal to the limit of a Kubernetes label. */
  siteNameBytesMax: 63,
  hostBytesMax: HOST_BYTES_MAX,
  /** An observer may suspect every other member. */
  rowsPerObserverMax: 12_288,
  /** Origins in a version vector: members and tombstones. */
  vectorEntriesMax: 28_672,
  /** Changes per incarnation. A higher stamp is invalid, which leaves headroom in a 32-bit field. */
  sequenceMax: 2 ** 31,
  /** Joiners waiting for an older incarnation to be removed. */
  pendingJoinsMax: 256,
  seedsMax: 64,
  /** Includes this node's own data centre. */
  dataCentersMax: 32,
  /** Metadata per node. `metadataBytesMax` limits all keys and values together. */
  metadataPairsMax: 32,
  metadataKeyBytesMax: 64,
  metadataValueBytesMax: 255,
  metadataBytesMax: 1024,
  broadcastNameBytesMax: 64,
  broadcastBytesMax: 512,
  /** Broadcasts in flight per node. */
  broadcastsMax: 16,
  /** Unacknowledged system messages per peer. Further ones are queued. */
  systemMessagesMax: 1000,
  /** Ed25519. */
  publicKeyBytes: 32,
  signatureBytes: 64,
  /** Lines of the configuration that all members share. */
  configurationLinesMax: 32,
  configurationLineBytesMax: 255,
  /** Roll calls whose answers are kept as bitmaps. An answer to an older one no longer counts. */
  answerBitmapsMax: 8,
} as const
