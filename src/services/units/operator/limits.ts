/** The limits of what operators see of entities, and do to them. Times are in milliseconds. */
export const OPERATOR_LIMITS = {
  /** A handler or periodic write that has run for this long is reported. */
  hangMs: 5000,
  /** An alarm or a session's message is reported if it fails again this long after its first failure. */
  retriesFailingMs: 5000,
  /** A node remembers this many failed starts, and as many alarms, saves, sessions and entities with errors. */
  failuresMax: 10_000,
  /** How long it remembers a failed start whose cause may have passed. */
  failedStartMs: 300_000,
  /**
   * A pending message is reported if an attempt fails this long after it was stored. That is longer than a failover, and
   * shorter than the timeout of an attempt.
   */
  pendingMs: 45_000,
  /** How long it remembers a unit or entity that backs off after crashes. Work that still waits is retried sooner. */
  crashMs: 40_000,
  /** A page of stored messages ends once it has this many. It omits a larger payload. */
  pageMessages: 500,
  payloadBytesMax: 4096,
  idsListed: 5,
  errorCharactersMax: 300,
  /** A message with more than one entity. This is below the lowest `messageBytesMax`. */
  messageBytes: 60 * 1024,
  /** The shards that a list or an export reads at once. */
  scansMax: 4,
  /** How much an import reads ahead, and how many of its messages are in flight. */
  batchBytes: 1024 * 1024,
  writesMax: 32,
  /** A larger command is fetched in chunks. With the rest of its batch, this one fits the sender's buffer for a unit. */
  commandBytesMax: 14 * 1024 * 1024,
  chunkBytes: 1024 * 1024,
  /** What an export reads before its first line. */
  readAheadBytes: 256 * 1024 * 1024,
  /** What it converts to lines in one turn of the event loop, and what it adds for each line. A save needs many turns. */
  sliceBytes: 16 * 1024,
  entryOverheadBytes: 256,
  /** The units that an export asks at once to prepare or confirm a cut. */
  unitsAskedMax: 64,
  /** The pause between two attempts to reach the owner of a singleton or job. */
  askAgainMs: 200,
  /** How long a member may take to list the names that it declares. */
  namesTimeoutMs: 30_000,
  /** How long a shard reuses its sorted ids for a scan. */
  indexMs: 10_000,
} as const
