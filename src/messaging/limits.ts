/** Limits and option defaults of the messaging layer. See `DATA_LIMITS` for frames and lanes. */
export const MESSAGING_LIMITS = {
  /** Default and maximum of the option: one frame body. Longer messages use the large lane. */
  largeMessageBytes: 64 * 1024,
  /** Default and maximum of the largest message that can be sent or received. */
  messageBytesMax: 64 * 1024 * 1024,
  messageBytesCeiling: 1024 * 1024 * 1024,
  /** Defaults for the bytes that one lane may hold until they are acknowledged. */
  outboxBytesMax: 16 * 1024 * 1024,
  largeOutboxBytesMax: 128 * 1024 * 1024,
  /** Default of `outboxMessagesMax`, per lane. */
  outboxMessagesMax: 262_144,
  /** Default back-pressure thresholds, in bytes per lane that are queued but not yet written. */
  highWaterBytes: 1024 * 1024,
  lowWaterBytes: 256 * 1024,
  /** Pending outgoing requests per peer. */
  requestsInFlightMax: 65_536,
  /** Requests of one peer being handled concurrently. Further requests are refused as `busy`. */
  inboundRequestsMax: 16_384,
  /** Bytes of partly received large messages per peer. A transfer that does not fit is refused. */
  assemblyBytesMax: 128 * 1024 * 1024,
  /** Partly received large messages per peer. */
  transfersMax: 1024,
  /** Large messages to one peer whose chunks are interleaved. */
  transfersBegunMax: 16,
  /** Default and maximum of the streams per peer, opened by either end. */
  streamsMax: 16_384,
  streamsCeiling: 1_048_576,
  /** Further streams with one peer start with a small window, which bounds the memory if nobody reads them. */
  fullWindowStreamsMax: 1024,
  streamSmallWindowBytes: 16 * 1024,
  /** The initial and the largest flow-control window of each direction of a stream. */
  streamWindowBytes: 256 * 1024,
  streamWindowBytesMax: 16 * 1024 * 1024,
  /** The most by which the windows of one peer's streams together exceed their initial size. */
  streamGrowthBytesMax: 32 * 1024 * 1024,
  /** Windows do not grow on a shorter round trip. */
  streamRoundTripMinMs: 1,
  /** The minimum time between two measurements of the round trip. */
  streamPingMs: 1000,
  /** The headers of one message, as JSON. */
  headersBytesMax: 8192,
  /** Interceptors per node. Each adds frames to the call stack. */
  interceptorsMax: 64,
  /** Length of an error message sent to a peer. */
  errorTextBytesMax: 1024,
  /** Dead letters of one incident that get their own event. The rest are summed by topic. */
  deadLettersEventsMax: 256,
  /** Messages buffered until an application that has just joined registers its handlers. */
  earlyMessagesMax: 1024,
  earlyBytesMax: 4 * 1024 * 1024,
  /** For this long after a node has started, as many one-way messages may wait for their handlers. */
  startupMs: 10_000,
  /** Interval at which expired requests are reported. */
  expiredReportMs: 1000,
  /** The time that handlers may take in one turn of the event loop, for all peers together. */
  turnMs: 10,
  /** The most handler calls between two clock readings. */
  handlersPerClockRead: 8,
  /** Async handlers that a lane starts in a row. A raised limit lapses if it is not needed for a while. */
  asyncBatchInitial: 8,
  asyncBatchMax: 256,
  asyncBatchKeptMs: 100,
  /** The unfinished async handlers of one peer's messages, and the size of those. Further messages wait. */
  runningMessagesMax: 16_384,
  runningBytesMax: 64 * 1024 * 1024,
  /** If none of them finishes for this long, they may be waiting in `drain` for a peer that waits in turn. */
  runningStalledMs: 1000,
  /** If none of them finishes for this long, they no longer count, since they may wait for a later message. */
  runningForgottenMs: 60_000,
  /** The memory of a waiting frame, apart from its body. */
  waitingFrameBytes: 200,
  /** The waiting frames of one lane. Above this, it stops reading, or refuses requests that wait for room. */
  waitingBytesMax: { ordinary: 64 * 1024 * 1024, large: 128 * 1024 * 1024 },
  /** While all lanes together hold more than `backlogBytesMax`, those above their share stop reading. */
  backlogBytesMax: 128 * 1024 * 1024,
  waitingShareBytes: 1024 * 1024,
  /** Waiting requests are acknowledged at once while all lanes together hold less than this. */
  backlogRequestBytesMax: 32 * 1024 * 1024,
  /** Interval at which a lane that waits for room or for handlers is checked. */
  blockedCheckMs: 50,
  /** Interval at which a leaving node checks whether it has answered all requests. */
  drainPollMs: 10,
  /** How long a leaving node waits for its final probes to be acknowledged. */
  lastCallMs: 3000,
  /** Grace period for a member's last messages, which can arrive after the gossip that it has left. */
  farewellMs: 500,
  /** Default and maximum of a request's `timeoutMs`. */
  requestTimeoutMs: 10_000,
  timeoutMsMax: 2_147_483_647,
  /** Minimum interval between scans for timed-out requests. */
  sweepMs: 10,
  /** A delay from which request timeouts treat the event loop as having been blocked. */
  lagMs: 20,
  /**
   * After such a block, requests expire once their peer is silent for this long, or sooner (`afterReading`).
   */
  readQuietMs: 100,
  /** Default of `unreachableTimeoutMs`: how long messages wait for a peer that cannot be reached. */
  unreachableTimeoutMs: 10_000,
  /** How long `close` waits for the acknowledgement of what was queued. */
  closeTimeoutMs: 1000,
  /** Aliases of its own address that a standalone transport remembers. */
  ownNamesMax: 64,
  /** Default of `laneIdleMs`: a lane without traffic for this long is closed. */
  laneIdleMs: 60_000,
  /** Default of `lanesMax`: open data lanes of this node. */
  lanesMax: 8192,
  /** Maximum of `busyPollMicros`. */
  busyPollMicrosMax: 10_000,
  /** The smallest batch of requests that is written before the end of the current tick. */
  earlyFlushRequestsMin: 32,
  /** Strings up to this length are encoded straight into the outbox, which needs room for their worst case. */
  inPlaceTextLengthMax: 4096,
  /** Nesting depth of a value with `encoding: 'structured'`. */
  structuredDepthMax: 256,
  /** Entries of `errorProperties`. */
  errorPropertiesMax: 32,
  /** The properties of an error that are sent to the caller, as JSON. Escaped once more, they fit the headers. */
  errorDetailsBytesMax: 4000,
  /** The code of a declared error, and its details as JSON. Together they fit `errorDetailsBytesMax`. */
  declaredCodeLengthMax: 128,
  declaredDetailsBytesMax: 3072,
} as const
