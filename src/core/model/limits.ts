/** Every bound of membership. Counts read off the wire are checked against these before anything is built. */
export const CORE_LIMITS = {
  membersMax: 12_288,
  /** Removed incarnations remembered. */
  tombstonesMax: 16_384,
  rolesPerMemberMax: 32,
  roleBytesMax: 64,
  nodeIdBytesMax: 255,
  appVersionBytesMax: 64,
  /** Of a zone, a data centre and a machine: as long as a label of Kubernetes. */
  siteNameBytesMax: 63,
  hostBytesMax: 255,
  /** Rows one observer may hold: everybody else. */
  rowsPerObserverMax: 12_288,
  /** Origins in a version vector: members and tombstones. */
  vectorEntriesMax: 28_672,
  /** Changes one incarnation can make; a stamp beyond it is a lie, and room remains for encoders to count on. */
  sequenceMax: 2 ** 31,
  /** Newcomers that wait for an older incarnation to go. */
  pendingJoinsMax: 256,
  seedsMax: 64,
  /** The own one included. */
  dataCentersMax: 32,
  /** What a node may tell of itself: pairs, and bytes of all keys and values together. */
  metadataPairsMax: 32,
  metadataKeyBytesMax: 64,
  metadataValueBytesMax: 255,
  metadataBytesMax: 1024,
  broadcastNameBytesMax: 64,
  broadcastBytesMax: 512,
  /** Broadcasts of one node under way at once. */
  broadcastsMax: 16,
  /** Notices under way to one peer at once; what comes after them waits. */
  systemMessagesMax: 1000,
  /** Ed25519. */
  publicKeyBytes: 32,
  signatureBytes: 64,
  /** Lines of the configuration that all members share. */
  configurationLinesMax: 32,
  configurationLineBytesMax: 255,
} as const
