/**
 * The limits of the transport layer. A test compares `TRANSPORT_LIMITS`, `CONTROL_LINK_LIMITS` and the protocol
 * versions with `native/core/limits.h`.
 */
import { HELLO_LIMITS } from '../wire/handshake/limits.js'

export const TRANSPORT_LIMITS = {
  /** Length field of a control frame: header and body. */
  controlFrameBytesMax: 4 * 1024 * 1024,
  /** The first frame of a connection, before anything is known of the peer. */
  helloFrameBytesMax: 2048,
  ...HELLO_LIMITS,
  /** Unsent bytes on one control link before `send` answers `outboxFull`. */
  controlOutboxBytesMax: 16 * 1024 * 1024,
  /** The length of a listener's accept queue, if the kernel allows it. It holds the dials to a frozen process. */
  listenBacklog: 4096,
  /** Connections that have not completed a handshake, per listener. A standalone one takes up to `listenBacklog`. */
  pendingHandshakesMax: 256,
  /** Time from accept to the hello, and again from the hello to `ready`. As long as a dial may take. */
  handshakeTimeoutMs: 10_000,
  /** At `pendingHandshakesMax`, a handshake whose peer has been silent for this long makes room for a new one. */
  handshakeIdleMs: 2000,
  /** TLS handshakes that a process starts at once. The next ones start when their first messages are ready. */
  tlsStartsMax: 8,
  /** Incomplete TLS handshakes that a process has dialled to one IP address and port. */
  tlsDialsPerAddressMax: 8,
  /** The longest wait for those two limits that does not count towards a dial's timeout. */
  tlsQueueMaxMs: 30_000,
  /** One in this many queued handshakes is chosen by age instead of priority, so that none starves. */
  tlsOldestEvery: 8,
  /** How long the dials to an address keep their priority after a message has begun to wait for them. */
  awaitedMs: 10_000,
  /** Quarantined incarnations retained. The oldest is evicted first. */
  quarantinedMax: 65_536,
  /** Addresses with a connect, watch or probe. */
  wantedPeersMax: 4096,
  /** A longer gap between two inputs of the control plane is reported as a local pause. */
  selfPauseMs: 500,
  /** How long a closing socket may take to drain before it is destroyed. */
  drainTimeoutMs: 1000,
  secretBytesMin: 16,
  secretBytesMax: 256,
  /** Addresses tried per DNS name. */
  resolvedAddressesMax: 16,
  /** How long a lookup may take before the last good answer is used, and before a dial without one fails. */
  lookupWaitMs: 500,
  lookupTimeoutMs: 8000,
  /** A refused connection shows that a process is gone only if the answer for its name is this recent. */
  answerFreshMs: 5000,
  /** How long the last good answer outlives the first answer that its name does not exist. */
  missingNameMs: 30_000,
  /** Delay before the next address is tried in parallel (Happy Eyeballs). */
  nextAddressMs: 250,
  /** Idle time before TCP keepalive probes. A dead connection closes about 10 s later. */
  keepAliveMs: 20_000,
} as const

/** Timing and memory limits of the control plane. */
export const CONTROL_LINK_LIMITS = {
  /** The control plane wakes at least this often, so that it can detect local pauses. */
  tickMs: 100,
  /** Replaces `tickMs` while the control plane has no deadline, and so no peer to blame for a pause. */
  idleTickMs: 500,
  /** Timer lag below this is normal. Anything longer is discounted as a local pause. */
  latenessMinMs: 10,
  /** The `sharedLateness` rule needs at least this many unsuspected peers. */
  sharedLatenessPeersMin: 3,
  /** The share of late peers that suggests a local fault. Half could be an even partition. */
  sharedLatenessPercentMin: 75,
  /** The shortest heartbeat interval that an observer can request. */
  beatIntervalMinMs: 20,
  /** The minimum time between two dials to one address. */
  backoffFloorMs: 10,
  /** A connect pending for this long has probably lost its SYN, which TCP resends only after 1 s. */
  connectLostMs: 250,
  /** A dial may take this many times as long as its TCP connect, or as the last handshake. */
  dialMargin: 4,
  /** The connect timeout grows to at most this multiple of `connectTimeoutMs`, and at most to this time. */
  dialGrowthMax: 8,
  dialTimeoutMaxMs: 10_000,
  /** While its SYN is unanswered, a dial's timeout grows only to this time. */
  unansweredConnectMaxMs: 2000,
  /** Immediate retries after `superseded` refusals, before backoff applies. */
  supersededRetriesMax: 3,
  /** How far an unauthenticated refusal may raise the dial number, so that it cannot exhaust the range. */
  unprovenDialStepMax: 1024,
  /** Lane dials in flight. Allows a burst to `wantedPeersMax` peers. */
  laneDialsMax: 4096,
  /** Records retained for peers that are neither linked nor watched. Most of those are gone for good. */
  pairsMax: 256,
  /** The uids kept of evicted peers that had a link. Refused connections show that such a peer is gone. */
  onceLinkedMax: 8192,
  /** Message bytes buffered for a blocked event loop. Above this, the link closes (`inboxFull`). */
  inboxBytesMax: 64 * 1024 * 1024,
} as const

/** Limits of the `native` transport. */
export const NATIVE_LIMITS = {
  /** The event ring of each transport, a power of two. Overflow is queued, up to `inboxBytesMax`. */
  ringBytes: 128 * 1024,
  /** Batches delivered to the sink before yielding to the event loop. */
  drainRoundsMax: 64,
  /** The receive buffer shared by all lanes of an event loop. A lane's unconsumed bytes must be fewer. */
  laneReceiveBytes: 256 * 1024,
  /** Lane sockets per transport that wait for a blocked event loop. Further ones are closed. */
  handOversMax: 1024,
  /** The effect log shared by the simulated control planes of a realm. Longer logs are allocated. */
  planeLogBytes: 64 * 1024,
  /** `TCP_USER_TIMEOUT` of lane sockets. */
  laneUserTimeoutMs: 30_000,
} as const

/** Limits of the `net` transport. */
export const NET_LIMITS = {
  /** Bytes that a lane socket queues, by reference, beyond the kernel's buffer. */
  laneUnsentBytesMax: 512 * 1024,
  /** A burst is a turn of the event loop in which this many tasks write to one lane. */
  burstTasksMin: 4,
  /** Each burst adds its tasks to the lane's score, but at most this many. */
  burstScoreMax: 64,
  /** A lane holds writes from this score on. The score falls by as much each second, and is at most twice as high. */
  sustainedScore: 256,
  /** A write is held only this soon after another. It releases the bytes that have been held for longer. */
  holdMs: 1,
  /** Idle time before TCP keepalive probes on a lane. A dead lane closes about 10 s later. */
  laneKeepAliveMs: 20_000,
  /** See `connector.ts`: how long connects may keep a process alive without a gap, and that gap. */
  backgroundConnectsMs: 5000,
  backgroundGapMs: 10,
  /** How long a queued TLS dial counts towards `tlsStartsMax` while it connects again. */
  reconnectHoldMs: 10,
} as const

/** Limits for moving lanes to Unix sockets. */
export const UNIX_LIMITS = {
  /** Concurrent moves per transport. Further lanes are closed. */
  movesMax: 4096,
  /** A move needs both event loops. After this time, the lane is closed and redialled. */
  moveTimeoutMs: 10_000,
  /** The size of a negotiation message on TCP. */
  messageBytesMax: 1024,
  /** Unauthenticated connections to the Unix socket of one move. Further ones are closed. */
  callersMax: 8,
  /** `SO_SNDBUF` of the native transport; Linux grants no more than `net.core.wmem_max`, and doubles it. */
  sendBufferBytes: 1024 * 1024,
} as const

/** Limits of the data plane, which has no C++ equivalent. */
export const DATA_LIMITS = {
  /** Body of one frame; longer messages travel in chunks. */
  frameBodyBytesMax: 64 * 1024,
  /** Topic names interned per lane and direction. */
  topicsMax: 4096,
  topicBytesMax: 255,
  /** The send window of a lane: bytes sent but not acknowledged. Stream windows can enlarge it. */
  unackedBytesMax: 4 * 1024 * 1024,
  /** The receiver acknowledges after this many bytes or after `ackDelayMs`, whichever comes first. */
  ackEveryBytes: 256 * 1024,
  ackDelayMs: 50,
  /** A write of up to this size carries the ack that its lane owes. */
  ackCarrierBytesMax: 16 * 1024,
  /** So many calls of one read or task take the straight path. Further ones are cheaper in a batch. */
  straightCallsMax: 16,
  /** The responses that a lane retains without awaiting their ack. */
  unawaitedBytesMax: 16 * 1024,
  unawaitedFramesMax: 16,
  /** An ack is overdue shortly before the relay monitor would act, which leaves time to read the sockets. */
  ackOverdueMs: 380,
  ackCheckMinMs: 10,
  /** This many unsent bytes are flushed immediately, instead of at the end of the task. */
  flushBytes: 256 * 1024,
  /** A flush of this many new frames is worth its own system call. */
  batchFramesMin: 8,
  /** A lane's socket is replaced if its acks make no progress for one to two times this period. */
  ackTimeoutMs: 15_000,
  /** The interval at which lanes that wait for an ack are checked. */
  healthTickMs: 1000,
  /** Checks without an ack until a lane gets a new connection, and until it is reported as stalled. */
  redialTicks: 4,
  stallTicks: 10,
  /** Further lanes wait for a later check. Many quiet lanes suggest overload, which new connections make worse. */
  redialsPerTickMax: 32,
  /** Data of this size fits one packet on any path, since the smallest MTU of IPv6 is 1280. */
  smallPacketBytes: 1000,
  /** The size classes of outbox segments. The last two hold one and four frames of the largest size. */
  segmentBytes: [1024, 4096, 16_384, 65_556, 262_224],
  /** Free segments retained for reuse. */
  segmentPoolBytesMax: 32 * 1024 * 1024,
  /** Above this size, the pool releases the segments that it has not needed for `segmentPoolTrimMs`. */
  segmentPoolIdleBytes: 128 * 1024,
  segmentPoolTrimMs: 2000,
  /** The part of the process's memory limit that all outboxes together may use. */
  budgetOfMemory: 1 / 3,
  /** Until the queued data fills this part of the limit, the budget refuses only messages for silent peers. */
  burstOfMemory: 1 / 2,
  /** A peer is silent after this many checks, `healthTickMs` apart, that found no new ack. */
  quietChecksMax: 2,
  /** One peer may hold this multiple of the unused budget, and at least `shareBytesMin`. */
  shareOfFreeBudget: 4,
  shareBytesMin: 1024 * 1024,
  /** A lane keeps up while its peer acknowledges what is queued within this time. */
  keepUpMs: 2000,
  /** The reserve for such lanes, as a part of the budget and on top of it. */
  reserveOfBudget: 1 / 4,
  /** Once the outboxes of all large lanes hold this part of the budget, each takes fewer chunks at a time. */
  inFlightOfBudget: 1 / 4,
  /** A write gathers segments until it has this many bytes or parts. */
  gatherBytes: 512 * 1024,
  gatherPartsMax: 16,
  /** The range of the jittered backoff for reopening a lane. */
  reopenMinMs: 20,
  reopenMaxMs: 1000,
  /** The same for a lane that is kept open without pending work. */
  keptRetryMinMs: 250,
  keptRetryMaxMs: 30_000,
  /** The shortest time between two reports to the transport that messages wait for a peer. */
  awaitedRepeatMs: 1000,
  /** Timer lag from which this process counts as overloaded or paused. */
  lateMs: 100,
  /** At this many associations, a new one evicts the longest idle, or is refused if all are busy. */
  associationsMax: 16_384,
  /** How often disconnected peers are made dormant. At most `associationsMax` stay dormant. */
  dormantSweepMs: 5000,
  /** How long the part of a large message waits for a disconnected sender that is not a member. */
  incompleteKeepMs: 3_600_000,
} as const

/** The supported protocol versions. */
export const PROTOCOL_VERSION_MIN = 2
export const PROTOCOL_VERSION_MAX = 2
