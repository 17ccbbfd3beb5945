/** Every bound of the messaging layer. Those of frames and lanes are `DATA_LIMITS`; those marked default can be set by an option. */
export const MESSAGING_LIMITS = {
  /** Default of `largeMessageBytes`: longer messages take the large lane. At most a frame's body. */
  largeMessageBytes: 64 * 1024,
  /** Default of `messageBytesMax`, the longest message either way, and its ceiling. */
  messageBytesMax: 64 * 1024 * 1024,
  messageBytesCeiling: 1024 * 1024 * 1024,
  /** Default of `outboxBytesMax`, per lane: queued and not yet acknowledged. */
  outboxBytesMax: 16 * 1024 * 1024,
  largeOutboxBytesMax: 128 * 1024 * 1024,
  /** Default of `outboxMessagesMax`, per lane. */
  outboxMessagesMax: 262_144,
  /** Default of `highWaterBytes` and `lowWaterBytes`, per lane: queued and not yet written. */
  highWaterBytes: 1024 * 1024,
  lowWaterBytes: 256 * 1024,
  /** Requests without an answer, per peer. */
  requestsInFlightMax: 65_536,
  /** Requests of one peer that handlers are busy with; more are answered `busy`. */
  inboundRequestsMax: 16_384,
  /** Bytes of half-received large messages, per peer; a transfer that does not fit is refused. */
  assemblyBytesMax: 128 * 1024 * 1024,
  /** Large messages of one peer half received at once. */
  transfersMax: 1024,
  /** Large messages to one peer that take turns; and of their bytes at most a quarter of `assemblyBytesMax`, unless it is one alone. */
  transfersBegunMax: 16,
  /** Streams per peer, opened by either end. */
  streamsMax: 1024,
  /** What one direction of a stream may send ahead of its reader. */
  streamWindowBytes: 256 * 1024,
  /** The headers of one message, as JSON. */
  headersBytesMax: 8192,
  /** Interceptors of one node: each is a level of the stack. */
  interceptorsMax: 64,
  /** Text of an error that crosses the wire. */
  errorTextBytesMax: 1024,
  /** Dead letters of one incident that are told one by one; the rest are counted in a last event. */
  deadLettersEventsMax: 256,
  /** What may wait until a program that has just joined says what it handles; more is refused. */
  earlyMessagesMax: 1024,
  earlyBytesMax: 4 * 1024 * 1024,
  /** Requests that came too late are told together, so often. */
  expiredToldMs: 1000,
  /** Handlers may keep the loop busy: every so many requests the time is looked up anew; a power of two. */
  requestsPerLook: 8,
  /** Requests that wait while slow handlers keep the loop busy, of all peers; and their bytes. For more the first are handled at once. */
  backlogRequestsMax: 16_384,
  backlogBytesMax: 32 * 1024 * 1024,
  /** So many of them are handled in the first turn of the loop; then as many as keep a turn about so long. */
  backlogPerTurn: 8,
  backlogTurnMs: 4,
  /** How often it is looked whether the loop is busy: idle for less than this share of the time, and with fewer requests than this. */
  backlogLookMs: 20,
  backlogIdleShare: 0.1,
  backlogRequestsPerMs: 20,
  /** A node that leaves looks so often whether it has answered all. */
  owedLookMs: 10,
  /** It waits so long at most for a word of those that may have sent it something over a link that has just been cut. */
  lastCallMs: 3000,
  /** What a member has said last may arrive after the word that it has left. */
  farewellMs: 500,
  /** Default and range of `timeoutMs` of a request. */
  requestTimeoutMs: 10_000,
  timeoutMsMax: 2_147_483_647,
  /** Late by at most this: pending requests are looked through together. */
  sweepMs: 10,
  /** Default of `unreachableTimeoutMs`: how long messages wait for a peer that cannot be reached. */
  unreachableTimeoutMs: 10_000,
  /** How long `close` waits for the acknowledgement of what was queued. */
  closeTimeoutMs: 1000,
  /** Other names than the advertised one under which a transport without membership remembers to have found itself. */
  ownNamesMax: 64,
  /** Default of `laneIdleMs`: a lane without traffic for this long is closed. */
  laneIdleMs: 60_000,
  /** Default of `lanesMax`: open data lanes of this node. */
  lanesMax: 8192,
} as const
