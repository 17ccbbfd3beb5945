/** Every bound of the directory. What comes off the wire is checked against these before anything is kept. */
export const DIRECTORY_LIMITS = {
  keyBytesMax: 512,
  /** Of a value as JSON. */
  valueBytesMax: 16 * 1024,
  /** Records, those removed and still remembered included, up to which this node's users may write. */
  recordsMax: 65_536,
  /** Of all records as they travel, up to which this node's users may write. */
  bytesMax: 16 * 1024 * 1024,
  /**
   * Writes of many nodes side by side may exceed both together, by this factor: one node must take what the others have taken. Beyond it
   * records are refused, and counted.
   */
  overshootMax: 4,
  /** Changes a key can see; a higher version is a lie. */
  versionMax: 2 ** 48,
  /** Records in a message, but for the last one, which may be longer. */
  chunkBytes: 24 * 1024,
  /** Longer messages are no words of this protocol. */
  messageBytesMax: 64 * 1024,
  /**
   * How long it is remembered that a record was removed. Whoever was away for longer may bring it back. Strategies end a partition within
   * minutes; a day also covers a machine that is repaired.
   */
  removedKeepMs: 24 * 3_600_000,
  /** Newcomers with a `nodeSecret` whose keys a member holds until they are up. Beyond it the oldest binds its nodeId alone. */
  claimsMax: 4096,
  /** Impostors that one node tells the others of within this time; all are in its own log. */
  impostorsMax: 10,
  impostorsWithinMs: 10_000,
} as const
