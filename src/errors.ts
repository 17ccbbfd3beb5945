/**
 * Every error skein raises has a stable code, says what happened, in which state it leaves the caller, and what to
 * do. A brand, not `instanceof`, recognises them across duplicate copies of the package.
 */

/** Stable codes. Each message names the value at fault and the way out. */
export type SkeinErrorCode =
  /** An option is wrong: the message has its path, its value and what was expected. Nothing was started. */
  | 'ERR_SKEIN_INVALID_OPTION'
  /** No network is good enough for the targets of option `detection`; the message says what is. Nothing was started. */
  | 'ERR_SKEIN_DETECTION_INFEASIBLE'
  /** `transport: 'native'` and no binary fits. Nothing was started. */
  | 'ERR_SKEIN_ADDON_LOAD'
  /** The listen address cannot be bound. Nothing was started. */
  | 'ERR_SKEIN_BIND'
  /** The contact points allowed this node neither to join a cluster nor to found one within `bootstrap.timeoutMs`. The node is closed. */
  | 'ERR_SKEIN_BOOTSTRAP_TIMEOUT'
  /** No seed let this node in within `joinTimeoutMs`. The node is closed. */
  | 'ERR_SKEIN_JOIN_TIMEOUT'
  /** A seed refused this node for good. The node is closed. */
  | 'ERR_SKEIN_JOIN_REFUSED'
  /** A living member holds this nodeId. The member is undisturbed; this node is closed. */
  | 'ERR_SKEIN_DUPLICATE_NODE_ID'
  /** This nodeId is bound to the `nodeSecret` of another node. Its owner is undisturbed; this node is closed. */
  | 'ERR_SKEIN_IDENTITY'
  /** `dataDir` cannot be used: another process has it open, or the disk refuses. What was written before is kept. */
  | 'ERR_SKEIN_STORAGE'
  /** Another node has taken this unit over since: nothing was written, and the unit must stop here. */
  | 'ERR_SKEIN_FENCED'
  /** A reliable session is over: its peer came back as a new incarnation, or what waited was given up. What was not delivered is told. */
  | 'ERR_SKEIN_SESSION_ENDED'
  /** A message is larger than a frame, or than a large message, may be. Nothing was sent. */
  | 'ERR_SKEIN_FRAME_TOO_LARGE'
  /** The outbox to a peer is full: it takes less than is sent. Nothing was queued. */
  | 'ERR_SKEIN_OUTBOX_FULL'
  /** The peer cannot be reached now. A request may have been handled, unless it was never sent. */
  | 'ERR_SKEIN_UNREACHABLE'
  /** The peer's incarnation is quarantined here, or this one there: nothing goes between them ever again. */
  | 'ERR_SKEIN_QUARANTINED'
  /** No answer within `timeoutMs`: the request may have been handled. Or what was waited for has not come about. */
  | 'ERR_SKEIN_TIMEOUT'
  /** The peer has no handler for the topic. The request was not handled. */
  | 'ERR_SKEIN_NO_HANDLER'
  /** The peer has too much to do, and did not handle the request. */
  | 'ERR_SKEIN_BUSY'
  /** The peer's handler threw, or answered what this side cannot take. */
  | 'ERR_SKEIN_REMOTE_ERROR'
  /** A value is not what its `message()` says. Of an input: it was not handled. `issues` says where it differs. */
  | 'ERR_SKEIN_INVALID_MESSAGE'
  /** The other end ended a stream before it was complete. */
  | 'ERR_SKEIN_STREAM_RESET'
  /** The cluster refers to no such member. Nothing changed. */
  | 'ERR_SKEIN_NOT_MEMBER'
  /** Too many broadcasts of this node are still spreading. Nothing was sent; the message says when there is room. */
  | 'ERR_SKEIN_BROADCASTS_FULL'
  /** `leave` was not completed in time. The node is still leaving. */
  | 'ERR_SKEIN_LEAVE_TIMEOUT'
  /** The file of a `fileLease` is not one, or damaged. Nothing was changed; nobody can get the lease. */
  | 'ERR_SKEIN_LEASE_DAMAGED'
  /** A file is no trace of arrivals, is damaged or cut short, or cannot be written. The message says where, and how much of it is good. */
  | 'ERR_SKEIN_TRACE'
  /** An iterator of events, or a loop over a topic, fell behind its bound and was ended. The cluster is unaffected. */
  | 'ERR_SKEIN_EVENTS_OVERFLOW'
  /** The machine has no room for a load test of this size, or lacks what its faults are made with. Nothing was started. */
  | 'ERR_SKEIN_CAPACITY'
  /** There can be no control socket where it was asked for. The node is unaffected. */
  | 'ERR_SKEIN_CONTROL'
  /** There can be no management server where it was asked for. The node is unaffected. */
  | 'ERR_SKEIN_MANAGEMENT'
  /** A discovery cannot say now where other nodes are. What was known before may still hold; the message says what to put right. */
  | 'ERR_SKEIN_DISCOVERY'
  /** The node is closed. */
  | 'ERR_SKEIN_CLOSED'
  /** The caller's AbortSignal fired. The node is closed, if it was joining. */
  | 'ERR_SKEIN_ABORTED'

const BRAND = Symbol.for('skein.error')

export interface SkeinErrorDetails {
  readonly cause?: unknown
  /** True when the same call may succeed later without a change of its arguments. Default false. */
  readonly retryable?: boolean
}

export class SkeinError extends Error {
  readonly code: SkeinErrorCode
  /** True when the same call may succeed later without a change of its arguments. */
  readonly retryable: boolean
  /** Of a message, a request or a stream: false where it is certain that no handler has had it, so that sending it again repeats nothing. */
  declare readonly maybeHandled?: boolean
  /** Of a message, a request or a stream: whom it was for, where that is known. */
  declare readonly peer?: {
    readonly uid: string
    readonly nodeId: string
    readonly address: { readonly host: string; readonly port: number }
  }
  /** Of a message, a request or a stream. */
  declare readonly topic?: string

  constructor(code: SkeinErrorCode, message: string, details: SkeinErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.name = 'SkeinError'
    this.code = code
    this.retryable = details.retryable ?? false
    Object.defineProperty(this, BRAND, { value: true })
  }
}

/** True for any skein error, also one made by another copy of the package. */
export function isSkeinError(value: unknown): value is SkeinError {
  return typeof value === 'object' && value !== null && (value as Record<symbol, unknown>)[BRAND] === true
}
