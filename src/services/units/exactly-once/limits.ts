/** The limits of stored messages, receipts and keys. Times are in milliseconds. */
export const ONCE_LIMITS = {
  /** What the names and the stamp may add to a message. */
  envelopeBytes: 1024,
  /** How long a repeated attempt waits for an earlier one that is still running. It is then declined. */
  duplicateMs: 5000,
  /** How often a unit that has receipts asks their senders for their floors. */
  floorMs: 10_000,
  /** How long a singleton or job that stops waits for its messages and floors, and how often it asks. */
  settleMs: 500,
  settleRetryMs: 10,
  /** The exceptions that a floor lists. They fit the lowest `messageBytesMax`. */
  openNumbersMax: 2048,
  /** The timeout of one command between units. */
  commandMs: 10_000,
  /** How long a node keeps the checkpoints of a cut that no export reads. */
  cutMs: 60_000,
  /** The stored text of a handler's error. */
  errorCharactersMax: 300,
  /** The default `idempotencyWindowMs`, and its maximum. */
  keyWindowMs: 86_400_000,
  keyWindowMsMax: 366 * 86_400_000,
  /** The keys of one shard, singleton or job, and their size with their responses. */
  keysMax: 250_000,
  keyBytesMax: 128 * 1024 * 1024,
  /** The shortest pause between two deletions of expired keys, and the keys that each may delete. */
  expiryMs: 100,
  expiredKeysMax: 4096,
  /** Work backs off after this many attempts that never ended, for a time that doubles with each further one. */
  crashesMax: 2,
  crashPauseMs: 60_000,
  crashPauseMaxMs: 600_000,
  /** How long such an attempt counts. */
  crashMemoryMs: 3_600_000,
  /** How long work with such an attempt keeps other such work waiting. */
  suspectMs: 1000,
} as const
