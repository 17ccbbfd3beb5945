/**
 * skein's error class and codes. Each error has a stable code, and a message that says what happened and what
 * to do. `isSkeinError` and `instanceof` test a brand, so they work across copies of the package.
 */

/** Error codes are stable across releases. Messages may change. */
export type SkeinErrorCode =
  /** An option or argument is invalid. The message gives its path, its value and what was expected. */
  | 'ERR_SKEIN_INVALID_OPTION'
  /** No network can meet the `detection` targets. The message suggests feasible ones. Nothing was started. */
  | 'ERR_SKEIN_DETECTION_INFEASIBLE'
  /** `transport` is `'native'`, but no compatible binary could be loaded. Nothing was started. */
  | 'ERR_SKEIN_ADDON_LOAD'
  /** The listen address cannot be bound. Nothing was started. */
  | 'ERR_SKEIN_BIND'
  /** The node could not join or form a cluster within `bootstrap.timeoutMs`. It is closed. */
  | 'ERR_SKEIN_BOOTSTRAP_TIMEOUT'
  /** The node did not become a member within `joinTimeoutMs`. It is closed. */
  | 'ERR_SKEIN_JOIN_TIMEOUT'
  /** The cluster refused this incarnation. The node is closed. */
  | 'ERR_SKEIN_JOIN_REFUSED'
  /** A running member already has this `nodeId`. That member is unaffected; this node is closed. */
  | 'ERR_SKEIN_DUPLICATE_NODE_ID'
  /** This `nodeId` is bound to the `nodeSecret` of another node. This node is closed. */
  | 'ERR_SKEIN_IDENTITY'
  /**
   * Storage is unusable, for example because `dataDir` is locked or the disk failed. Existing data is kept.
   */
  | 'ERR_SKEIN_STORAGE'
  /**
   * Another node may own this unit or lock, so this one must stop that work. A rejected save may still
   * take effect.
   */
  | 'ERR_SKEIN_FENCED'
  /** A reliable session ended: its peer restarted, or it was abandoned. Undelivered messages are reported. */
  | 'ERR_SKEIN_SESSION_ENDED'
  /** A session without `onUndelivered` has given up messages. It stays open. */
  | 'ERR_SKEIN_UNDELIVERED'
  /** The message exceeds the size limit. Nothing was sent. */
  | 'ERR_SKEIN_FRAME_TOO_LARGE'
  /** The outbound queue to a peer is full, because the peer reads too slowly. Nothing was queued. */
  | 'ERR_SKEIN_OUTBOX_FULL'
  /** The peer is unreachable. `maybeHandled` says whether it may have handled the request. */
  | 'ERR_SKEIN_UNREACHABLE'
  /** One of the two nodes has quarantined the other. These incarnations can never communicate again. */
  | 'ERR_SKEIN_QUARANTINED'
  /** A request or a wait exceeded `timeoutMs`. The request may have been handled. */
  | 'ERR_SKEIN_TIMEOUT'
  /** The peer has no handler for the topic. The request was not handled. */
  | 'ERR_SKEIN_NO_HANDLER'
  /** The peer is overloaded and did not handle the request. */
  | 'ERR_SKEIN_BUSY'
  /** The peer's handler threw, or its response was unusable. */
  | 'ERR_SKEIN_REMOTE_ERROR'
  /**
   * A value does not match its `message()` schema; see `issues`. An invalid input does not reach the handler.
   */
  | 'ERR_SKEIN_INVALID_MESSAGE'
  /** The typed state of a unit or entity fails its schema, or cannot be serialized or loaded. */
  | 'ERR_SKEIN_INVALID_STATE'
  /** The peer reset a stream before it was complete. */
  | 'ERR_SKEIN_STREAM_RESET'
  /** No member matches the reference. Nothing changed. */
  | 'ERR_SKEIN_NOT_MEMBER'
  /** This node has too many broadcasts in flight. Nothing was sent; the message says when to retry. */
  | 'ERR_SKEIN_BROADCASTS_FULL'
  /** `leave` was not completed in time. The node is still leaving. */
  | 'ERR_SKEIN_LEAVE_TIMEOUT'
  /** The file or object that stores a lease is corrupt, or has other content. No node can acquire the lease. */
  | 'ERR_SKEIN_LEASE_DAMAGED'
  /** A request to an arbiter's store (Kubernetes, etcd) failed. A write may still have been applied. */
  | 'ERR_SKEIN_ARBITER'
  /** A heartbeat trace is invalid, truncated or cannot be written. The message gives the position. */
  | 'ERR_SKEIN_TRACE'
  /** An event or topic iterator overflowed its buffer and was ended. The cluster is unaffected. */
  | 'ERR_SKEIN_EVENTS_OVERFLOW'
  /** The machine lacks the resources or fault injection tools for this load test. Nothing was started. */
  | 'ERR_SKEIN_CAPACITY'
  /** The control socket could not be opened. The node is unaffected. */
  | 'ERR_SKEIN_CONTROL'
  /** The management server could not be started. The node is unaffected. */
  | 'ERR_SKEIN_MANAGEMENT'
  /** A discovery lookup failed. Earlier results may still be valid. */
  | 'ERR_SKEIN_DISCOVERY'
  /** The node is closed. */
  | 'ERR_SKEIN_CLOSED'
  /** The caller's AbortSignal fired. The node is closed, if it was joining. */
  | 'ERR_SKEIN_ABORTED'

const BRAND = Symbol.for('skein.error')

/** Makes `instanceof type` true also for the instances of the class that has this `name` in another copy. */
export function brandClass(type: abstract new (...given: never) => object, name: string): void {
  const brand = Symbol.for(`skein.${name}`)
  Object.defineProperty(type.prototype, brand, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A subclass inherits this method, and must not match its siblings.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value)
      return typeof value === 'object' && value !== null && brand in value
    },
  })
}

export interface SkeinErrorDetails {
  readonly cause?: unknown
  /** True if the same call may succeed later. Default: false. */
  readonly retryable?: boolean
}

export class SkeinError extends Error {
  static {
    brandClass(SkeinError, 'error')
  }

  readonly code: SkeinErrorCode
  /** True if the same call may succeed later. */
  readonly retryable: boolean
  /** For messaging errors: false if no handler can have received the message, so a retry is safe. */
  declare readonly maybeHandled?: boolean
  /** For a loop over `requestAll`: the members that did not respond, as in `Answers.silent`. */
  declare readonly silent?: readonly {
    readonly member: { readonly uid: string; readonly nodeId: string }
    readonly reason: string
    readonly maybeHandled: boolean
    readonly error: unknown
  }[]
  /** For messaging errors: the destination, if known. */
  declare readonly peer?: {
    readonly uid: string
    readonly nodeId: string
    readonly address: { readonly host: string; readonly port: number }
  }
  /** For messaging errors: the topic. */
  declare readonly topic?: string

  constructor(code: SkeinErrorCode, message: string, details: SkeinErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.name = 'SkeinError'
    this.code = code
    this.retryable = details.retryable ?? false
    Object.defineProperty(this, BRAND, { value: true })
  }
}

/** What a caller learns about the error that a handler threw. */
export interface RemoteCause extends Error {
  readonly code?: string | number
  /** The properties that the handling node lists in `messaging.errorProperties`. */
  readonly [property: string]: unknown
}

export interface MessageIssue {
  readonly message: string
  /** The path to the invalid property. Empty if the issue concerns the whole value. */
  readonly path: readonly (string | number)[]
}

/** The properties that the errors of one code add to `SkeinError`. */
interface PropertiesByCode {
  /** `cause` is absent if no handler threw, for example if the response was too large. */
  ERR_SKEIN_REMOTE_ERROR: { readonly cause?: RemoteCause }
  /** `result` is what the task of `withLock` has returned, if its lock was lost meanwhile. */
  ERR_SKEIN_FENCED: { readonly result?: unknown }
  ERR_SKEIN_INVALID_MESSAGE: { readonly issues: readonly MessageIssue[] }
  ERR_SKEIN_DETECTION_INFEASIBLE: {
    readonly nearest: Readonly<
      Partial<Record<'detectWithinMs' | 'mistakesPerNodeDay' | 'bytesPerSecond', number>>
    >
  }
}

/** A `SkeinError` with this code, and with the properties that belong to it. */
export type SkeinErrorOf<Code extends SkeinErrorCode> = SkeinError & {
  readonly code: Code
} & (Code extends keyof PropertiesByCode ? PropertiesByCode[Code] : unknown)

/** True for a skein error with this code. It narrows the type to that code's properties. */
export function isSkeinError<Code extends SkeinErrorCode>(
  value: unknown,
  code: Code,
): value is SkeinErrorOf<Code>
/** True for any skein error, also one made by another copy of the package. */
export function isSkeinError(value: unknown): value is SkeinError
export function isSkeinError(value: unknown, code?: unknown): boolean {
  if (typeof value !== 'object' || value === null || (value as Record<symbol, unknown>)[BRAND] !== true)
    return false
  // `errors.filter(isSkeinError)` passes an index.
  return typeof code !== 'string' || (value as SkeinError).code === code
}

/** The message of an `Error`, or any other thrown value as a string. */
export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
