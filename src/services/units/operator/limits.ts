/** The limits of what operators see of entities, and do to them. Times are in milliseconds. */
export const OPERATOR_LIMITS = {
  /** A handler that has run for this long is reported. */
  hangMs: 5000,
  /** Failed starts that a node remembers, and how long it remembers one whose cause may have passed. */
  failedStartsMax: 10_000,
  failedStartMs: 300_000,
  idsListed: 5,
  errorCharactersMax: 300,
  /** A message with more than one entity. This is below the lowest `messageBytesMax`. */
  messageBytes: 60 * 1024,
  /** How much an import reads ahead, and how many of its messages are in flight. */
  batchBytes: 1024 * 1024,
  writesMax: 32,
  /** An imported state. In Base64 and with the rest of its batch, it fits the sender's buffer for one unit. */
  stateBytesMax: 10 * 1024 * 1024,
  /** How long a shard reuses its sorted ids for a scan. */
  indexMs: 10_000,
} as const
