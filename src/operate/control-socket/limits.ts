/** The limits of the operator's commands. The server of a control socket also has `MANAGEMENT_LIMITS`. */
export const CONTROL_LIMITS = {
  /** Fits the explanation of 12,288 members with 100 observers each. */
  replyBytesMax: 64 * 1024 * 1024,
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
  entityLineBytesMax: 15 * 1024 * 1024,
  /** The client's timeout for entities. The node waits up to 60 s for a shard that moves. */
  entityTimeoutMs: 70_000,
} as const
