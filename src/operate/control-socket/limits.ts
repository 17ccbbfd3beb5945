/** The limits of the operator's commands. The server of a control socket also has `MANAGEMENT_LIMITS`. */
export const CONTROL_LIMITS = {
  /** Fits a page with the longest line of an export. */
  replyBytesMax: 257 * 1024 * 1024,
  /** How often recorded heartbeats are sent. */
  recordIntervalMs: 200,
  /**
   * Heartbeats buffered for a slow client: 10 s of 100 peers at the highest rate. More are dropped and
   * counted.
   */
  recordedEventsMax: 50_000,
  /** The client's timeout, which exceeds any healthy event loop lag. */
  answerTimeoutMs: 5000,
  /** The client's timeout while it identifies the local agents. */
  whoTimeoutMs: 1500,
  /** A page of entities ends once it has this many characters, or has taken this long. */
  entityPageLength: 256 * 1024,
  entityPageMs: 2000,
  /** In Base64, such a line still fits a string. */
  entityLineBytesMax: 256 * 1024 * 1024,
  /** The exports that wait for the request of their next page, and how long. A further one ends the oldest. */
  exportsMax: 8,
  exportIdleMs: 60_000,
  /** The client's timeout for entities. The node waits up to 60 s for a shard that moves. */
  entityTimeoutMs: 70_000,
} as const
