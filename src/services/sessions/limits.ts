/** The limits and timing constants of reliable sessions. */
export const SESSION_LIMITS = {
  /** Default and maximum of the option `bytesMax`: unacknowledged bytes per session. */
  bytesMax: 64 * 1024 * 1024,
  bytesCeiling: 8 * 1024 * 1024 * 1024,
  /** Default and maximum of the option `messagesMax`. */
  messagesMax: 1_000_000,
  messagesCeiling: 1_000_000_000,
  /** Ceiling of `ageMsMax`: a year. */
  ageMsCeiling: 366 * 24 * 3_600_000,
  /** A message expires at most `ageMsMax / ageSteps` late. */
  ageSteps: 16,
  /** `send` returns false above the high-water mark. `drain` resolves at the low-water mark. */
  highWaterBytes: 4 * 1024 * 1024,
  lowWaterBytes: 2 * 1024 * 1024,
  /** A batch fits one frame of the ordinary lane. A larger message gets its own batch. */
  batchBytesMax: 32 * 1024,
  /** Batches are allocated from segments that grow between these sizes. Full-size segments are pooled. */
  segmentBytesMin: 4 * 1024,
  segmentBytes: 256 * 1024,
  segmentsPooledMax: 32,
  /** The send window per session: data that is sent but not yet handled. One batch is always allowed. */
  windowBytes: 2 * 1024 * 1024,
  windowBatches: 1024,
  /**
   * The receive buffer, per session and in total. One batch is always allowed. It is twice the window,
   * because the sender may have dropped messages that are still buffered here.
   */
  heldBytesMax: 4 * 1024 * 1024,
  heldBatchesMax: 2048,
  heldBytesTotalMax: 512 * 1024 * 1024,
  /** Selective ranges per ack. */
  rangesMax: 16,
  /** Ranges of failed messages that the sender has not confirmed. At this many, delivery pauses. */
  failedRangesMax: 1024,
  /** The receiver acknowledges after this many bytes, or else after `ackDelayMs`. */
  ackEveryBytes: 256 * 1024,
  ackDelayMs: 5,
  /** The transmission counter restarts here, because its field has 32 bits. */
  transmissionsMax: 2 ** 31,
  /** The retransmission timeout doubles from the minimum to the maximum. */
  resendMinMs: 100,
  resendMaxMs: 5000,
  /** The assumed minimum throughput. It extends the timeout by the data in flight. */
  bytesPerMs: 10_000,
  /** How long a message waits for a handler. A node that has just started may not have registered it yet. */
  handlerWaitMs: 10_000,
  /** Topics per session for which that wait is skipped after it has timed out. Overflow clears the set. */
  unhandledTopicsMax: 256,
  /** How often a blocked receiver checks whether it can continue. */
  retryMs: 50,
  /** Inbound sessions, per peer and in total. Further ones wait until one ends. */
  sessionsPerPeerMax: 1024,
  sessionsMax: 65_536,
  /** Sessions whose sender was removed, and may return. Beyond this count, those older than this age end. */
  orphansKept: 1024,
  orphanAgeMs: 24 * 3_600_000,
  /** Name of a durable outbox, in bytes. */
  nameBytesMax: 128,
  /** The largest batch of a durable outbox, which is the storage's limit for a value. */
  recordBytesMax: 16 * 1024 * 1024,
  /** Acknowledged batches are deleted from disk with the next write, or after this delay. */
  forgetDelayMs: 50,
} as const
