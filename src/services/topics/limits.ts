/** The limits of topics, the service registry and messages to units. Times are in milliseconds. */
export const SERVICE_LIMITS = {
  /** Names of topics, groups, services and units. */
  nameBytesMax: 255,
  /** The subscribed topics or registered services of one node, and their size in the directory. */
  entriesMax: 1024,
  entriesBytesMax: 15 * 1024,
  /** Groups of one topic that one node has subscribers in. */
  groupsMax: 64,
  /** The default buffer of a topic iterator. Also bounds the queue of an asynchronous schema. */
  unreadMax: 10_000,
  unreadBytesMax: 16 * 1024 * 1024,
  /** The largest buffer that an iterator may request. */
  unreadCeiling: 1_000_000,
  unreadBytesCeiling: 2 ** 32,

  /** The default `timeoutMs` of a message to a unit. It is longer than a failover. */
  unitTimeoutMs: 60_000,
  /** Unanswered messages to one unit, buffered or in flight, and their size. */
  unitMessagesMax: 4096,
  unitBytesMax: 16 * 1024 * 1024,
  /** The same for all units together. */
  heldMessagesMax: 32_768,
  heldBytesMax: 64 * 1024 * 1024,
  /** Exponential back-off after an owner has refused a message. A new owner is tried at once. */
  retryMinMs: 100,
  retryMaxMs: 2000,
  /** A retry sends one message. The rest follow when it is answered, or is not refused within this time. */
  trialMs: 500,
} as const
