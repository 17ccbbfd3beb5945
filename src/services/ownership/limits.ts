/** The limits of an ownership query. */
export const OWNERSHIP_LIMITS = {
  /** Members queried. Each query may open a data connection. */
  membersMax: 128,
  /** Shorter than the timeout of the command line, so that it gets a partial result. */
  timeoutMs: 2000,
  /** Concurrent queries with different prefixes. */
  queriesMax: 4,
  prefixBytesMax: 512,
  /** Units examined, counting each shard, and the rows that they may produce. */
  unitsMax: 32_768,
  unitRowsMax: 2000,
  locksMax: 200,
  waitersMax: 16,
  /** A unit's error message is cut to this length. */
  whyCharactersMax: 300,
  /** The waits that a node lists, and the absent members whose time of departure it remembers. */
  waitsMax: 100,
  awayMax: 1024,
  /** The units without an owner that a caller remembers, and for how long after its last failed call. */
  ownerlessMax: 4096,
  ownerlessMs: 90_000,
  /** A shorter wait is normal, and is not listed. */
  briefWaitMs: 1000,
  /** The waits that a node reports to the other members, and how often it may change that report. */
  sharedWaitsMax: 32,
  shareEveryMs: 1000,
} as const
