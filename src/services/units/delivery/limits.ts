/** The limits of messages to units and entities. */
export const DELIVERY_LIMITS = {
  /** The name of a recipient. A frame has one byte for its length. */
  nameBytesMax: 255,
  /** An `idempotencyKey`. */
  keyBytesMax: 256,
  /** The default `timeoutMs` of a message to a unit. It is longer than a failover. */
  unitTimeoutMs: 60_000,
  /** Unanswered messages to one unit, buffered or in flight, and their size. */
  unitMessagesMax: 4096,
  unitBytesMax: 16 * 1024 * 1024,
  /** The same for all units together. */
  heldMessagesMax: 32_768,
  heldBytesMax: 64 * 1024 * 1024,
  /** How often a committed message tries a full outbox again. It waits for at most `unitTimeoutMs`. */
  outboxRetryMs: 10,
  /** Exponential back-off after an owner has refused a message. A new owner is tried at once. */
  retryMinMs: 100,
  retryMaxMs: 2000,
  /** A retry sends one message. The rest follow when it is answered, or is not refused within this time. */
  trialMs: 500,
} as const
