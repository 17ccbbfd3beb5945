/** Every bound of the adapters for frameworks. */
export const FRAMEWORK_LIMITS = {
  /** These two are those of messaging. An import would split them off into one more file that `import 'skein'` has to load. */
  largeMessageBytes: 64 * 1024,
  timeoutMsMax: 2_147_483_647,

  /** Names of a Socket.IO key, a NestJS service and a moleculer namespace: with their prefix they fit the key of a router. */
  nameBytesMax: 56,
  /** A large message and its place in the order wait so long for each other, and so much of one sender waits behind them. */
  reorderMs: 10_000,
  reorderBytesMax: 128 * 1024 * 1024,
  reorderMessagesMax: 262_144,

  /** Default of `requestTimeoutMs` of the Socket.IO adapter: that of the adapters that Socket.IO brings. */
  gatherTimeoutMs: 5000,
  /** Errors that nobody listens to are warnings, at most one in this time. */
  warningMs: 1000,

  /** Defaults of `waitMs` of a NestJS client and `gracePeriodMs` of a server. */
  instanceWaitMs: 10_000,
  gracePeriodMs: 10_000,
  /** Calls that wait in one client for an instance; and events, for that or for their turn. */
  waitingMax: 262_144,
  /** Events of one client that no instance has confirmed yet, and their bytes; more wait for their turn. */
  eventsInFlightMax: 4096,
  eventsInFlightBytesMax: 4 * 1024 * 1024,
  /** Signals of calls that have ended, kept for the next ones. */
  spareSignalsMax: 1024,
  /** Values of one stream that its client has no room for yet. */
  unsentValuesBytesMax: 64 * 1024 * 1024,
  /** The end of a stream waits so long for each value that it has overtaken. */
  lateValueMs: 30_000,

  /** A moleculer nodeID: its length travels in one byte. */
  nodeIdBytesMax: 255,
} as const
