/**
 * The limits of the management server.
 *
 * uWebSockets.js has fixed limits instead of the header size and HTTP timeouts below: 4 KiB for the request
 * line and headers, and 10 s for an idle connection or for receiving the headers.
 */
export const MANAGEMENT_LIMITS = {
  /** Includes the request line. */
  headerBytesMax: 16 * 1024,
  /** Path and query. Fits a fully escaped nodeId of 255 bytes. */
  urlBytesMax: 2048,
  /** The `from` parameter of a bootstrap probe. */
  askerCharactersMax: 300,
  /** Seeds in a request to `/cluster/join`. */
  seedsMax: 64,
  allowedHostsMax: 64,
  /** Tokens that are valid at the same time. */
  tokensMax: 4,
  /** Fits the uids of 12,288 members. Only the bodies of authorized requests are read. */
  bodyBytesMax: 256 * 1024,
  /** The body of a request to `/cluster/entities`, which may import large states. */
  entityBodyBytesMax: 257 * 1024 * 1024,
  /** Includes subscribers. Not enforced on uWebSockets.js. */
  connectionsMax: 1024,
  /** Per remote address, excluding health checks. A proxy counts as one address. */
  requestsPerSecondMax: 500,
  /** Addresses tracked per second. Further ones share one rate limit. */
  remotesMax: 4096,
  /** The time allowed for receiving the headers. */
  headersTimeoutMs: 10_000,
  /** The time allowed for receiving the whole request. */
  requestTimeoutMs: 15_000,
  /** Longer than the bootstrap probe interval, so that probes reuse their connection. */
  keepAliveMs: 75_000,
  /** How often connections are checked for timeouts. */
  sweepIntervalMs: 1000,
  subscribersMax: 256,
  /** A subscriber is disconnected if its backlog exceeds this plus the size of its snapshot. */
  backlogBytesMax: 1024 * 1024,
  /** The minimum time between batches. The first event after an idle period is sent at once. */
  tellIntervalMs: 100,
  /** The keep-alive interval for subscribers. */
  heartbeatMs: 15_000,
  /**
   * Consecutive missed pings. They can queue behind a snapshot, and some clients reply only while reading.
   */
  unansweredPingsMax: 4,
  /** How long expensive responses are cached. */
  answerAgeMaxMs: 250,
  /** How long a dismissed subscriber has to read its backlog and the close reason. */
  farewellMs: 10_000,
  /** How long clients have to read pending data when the server closes. */
  lingerMs: 1000,
} as const

/** Tests override the limits. */
export type ManagementLimits = Readonly<Record<keyof typeof MANAGEMENT_LIMITS, number>>
