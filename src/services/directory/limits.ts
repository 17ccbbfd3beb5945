/** The limits of the directory. Received records are checked against them before they are merged. */
export const DIRECTORY_LIMITS = {
  keyBytesMax: 512,
  /** The size of a value as JSON. */
  valueBytesMax: 16 * 1024,
  /** Local writes are refused above this many records, not counting tombstones. */
  recordsMax: 65_536,
  /** Local writes are refused above this total encoded size. */
  bytesMax: 16 * 1024 * 1024,
  /** Local writes are also refused above this multiple of both limits, counting tombstones. */
  withTombstonesMax: 3,
  /**
   * Concurrent writers can together exceed both limits, and replicas must still converge. So received records
   * are accepted up to this multiple. Further ones are refused and counted.
   */
  overshootMax: 4,
  /** How often a node repeats the write of its units and subscriptions while the directory is full. */
  fullRetryMs: 1000,
  /** While a join waits for the initial sync, the node asks another member at this interval. */
  joinRetryMs: 200,
  /** A record with a higher version is malformed. */
  versionMax: 2 ** 48,
  /** The target size of a message. Its last record may exceed it. */
  chunkBytes: 24 * 1024,
  /** A longer message is malformed. */
  messageBytesMax: 64 * 1024,
  /**
   * The lifetime of a tombstone. A node that was away for longer may resurrect the record. Downing ends a
   * partition within minutes, and a day also covers the repair of a machine.
   */
  removedKeepMs: 24 * 3_600_000,
  /** Former members without a `nodeSecret` that stay recorded. A larger cluster keeps one per member. */
  formerNodesKept: 256,
  /** Pending keys of joining nodes. Above this, the oldest joiner has to publish its key itself. */
  claimsMax: 4096,
  /** The rate at which one node reports impostors to the cluster. Its own log has all of them. */
  impostorsMax: 10,
  impostorsWithinMs: 10_000,
} as const
