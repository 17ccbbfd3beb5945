/** Limits and defaults of the framework adapters. */
export const FRAMEWORK_LIMITS = {
  /** A copy from `MESSAGING_LIMITS`. Importing it would add a bundle chunk that `import 'skein'` must load. */
  timeoutMsMax: 2_147_483_647,

  /**
   * Length of a Socket.IO key, NestJS service or moleculer namespace. With its prefix it must fit a registry
   * key.
   */
  nameBytesMax: 56,
  /** Messages to one peer that wait for its outbox to drain: their bytes, their number and the longest wait. */
  queuedBytesMax: 256 * 1024 * 1024,
  queuedMessagesMax: 262_144,
  queuedMsMax: 60_000,
  /** Messages up to this size are exempt from `queuedBytesMax`, so that an error response can still be sent. */
  smallMessageBytes: 1024,
  /** Retry interval for an outbox that is full of unacknowledged data, for which there is no drain signal. */
  outboxRetryMs: 5,

  /** Default `requestTimeoutMs` of the Socket.IO adapter, the same as in Socket.IO's own adapters. */
  gatherTimeoutMs: 5000,
  /** Minimum interval between warnings about errors that have no listener. */
  warningMs: 1000,
  /** How long a starting Socket.IO server waits for each member to say whether it runs a server. */
  greetingTimeoutMs: 3000,
  /** How long a server that is known only from a greeting may be missing from the registry. */
  registrationMs: 10_000,
  /** Connection state recovery, per namespace: the logged packets, their bytes, and disconnected sessions. */
  recoveryPacketsMax: 10_000,
  recoveryBytesMax: 16 * 1024 * 1024,
  recoverySessionsMax: 100_000,
  /** Senders whose position is tracked, and closed servers whose sessions are kept. The oldest are evicted. */
  recoveryOriginsMax: 4096,
  recoveryArchivesMax: 16,

  /** Defaults of `waitMs` of a NestJS client and `gracePeriodMs` of a server. */
  instanceWaitMs: 10_000,
  gracePeriodMs: 10_000,
  /** Capacity of each of a NestJS client's queues, for calls and for events. */
  waitingMax: 262_144,
  /** Unconfirmed events per NestJS client, and their bytes. Further events are queued. */
  eventsInFlightMax: 4096,
  eventsInFlightBytesMax: 4 * 1024 * 1024,
  /** Bytes of one response stream that a server buffers for a slow client. */
  unsentValuesBytesMax: 64 * 1024 * 1024,
  /** How long a client waits for each value that the end of its stream has overtaken. */
  lateValueMs: 30_000,
  /** Retry interval of a call that found the outbox full. It fails after `queuedMsMax`. */
  callRetryMs: 100,
  /** A longer result is sent with back-pressure, as a streamed value, instead of inside the response. */
  inlineResultLengthMax: 512,
  /** Longer patterns are only matched exactly, which bounds the time spent on wildcards. */
  wildcardSubjectLengthMax: 1024,

  /** Length of a moleculer nodeID, which is encoded in one byte. */
  nodeIdBytesMax: 255,
} as const
