/**
 * The `MessageContext` implementations. One is allocated per message, so its abort signal is created lazily.
 */
import type { X509Certificate } from 'node:crypto'
import { sharedController } from '../base/options/signals.js'
import type { DataLane } from '../transport/transport.js'
import { decodeTimeout, shortestTimeoutOf, UNTIMED } from '../wire/data-frame.js'
import { certificateOf } from './caller-certificate.js'
import { type MessageHeaders, NO_HEADERS } from './headers.js'
import type { HandlerContext, MessageContext, Sender, SessionPlace } from './types.js'

/** The option `parent` reads these keys, also on a context from another copy of the package. */
export const TIME_LEFT = Symbol.for('skein.timeLeft')
export const CURRENT_TURN = Symbol.for('skein.currentTurn')
/** A symbol, so that a program can still serialize a context. */
const HOST = Symbol('host')

/** What a context needs of its node. Many contexts share one. */
export interface ContextHost {
  nowMs(): number
  draining(): AbortSignal
  /** Called when the handler of a running call first reads `signal`. */
  watch?(context: InboundContext): void
  /** Answers a running call with the error, and ignores its handler from then on. */
  failEarly?(context: InboundContext, error: Error): void
}

export class InboundContext implements HandlerContext {
  // Speed: initializers of fields would run as a further function.
  declare readonly from: Sender
  declare readonly topic: string
  declare readonly lane: DataLane
  declare readonly abortable: boolean
  declare readonly headers: MessageHeaders
  /** The local time by which the caller will have timed out. */
  declare readonly deadlineMs: number
  /** True if the request may carry a one-way message. It is then never shed, but waits until its deadline has passed. */
  declare carriesOneWay: boolean
  declare private controller: AbortController | undefined
  /** Only `abort` writes this. */
  declare aborted: boolean
  declare readonly [HOST]: ContextHost | undefined
  /** The code of a timeout that the wire has rounded up. `UNTIMED` if `deadlineMs` is exact. */
  declare timeoutCode: number
  declare correlation: number
  /** `watched`: a timer runs until the deadline. */
  declare phase: 'running' | 'watched' | 'finished'

  /** A message that expects a response has a `deadlineMs`, which may be infinite. */
  constructor(
    from: Sender,
    topic: string,
    lane: DataLane,
    headers: MessageHeaders | undefined,
    host: ContextHost | undefined,
    deadlineMs?: number,
  ) {
    this.from = from
    this.topic = topic
    this.lane = lane
    this.abortable = deadlineMs !== undefined
    this.headers = headers ?? NO_HEADERS
    this.deadlineMs = deadlineMs ?? Number.POSITIVE_INFINITY
    this.carriesOneWay = false
    this.controller = undefined
    this.aborted = false
    this[HOST] = host
    this.timeoutCode = UNTIMED
    this.correlation = 0
    this.phase = 'running'
  }

  /** The time until `deadlineMs`, at which the caller has certainly timed out. It can be negative. */
  [TIME_LEFT](): number {
    return this.deadlineMs - (this[HOST]?.nowMs() ?? Number.NEGATIVE_INFINITY)
  }

  /** A getter, so that a handler can destructure it. It assumes the shortest timeout that the code stands for. */
  get remainingMs(): () => number {
    const code = this.timeoutCode
    const roundingMs = code === UNTIMED ? 0 : decodeTimeout(code) - shortestTimeoutOf(code)
    return () => Math.max(0, Math.floor(this[TIME_LEFT]() - roundingMs))
  }

  get draining(): AbortSignal {
    return this[HOST]?.draining() ?? sharedController().signal
  }

  get certificate(): X509Certificate | undefined {
    return certificateOf(this.from)
  }

  /** True if the caller has canceled the request or timed out. */
  isGivenUp(nowMs: number): boolean {
    return this.aborted || nowMs >= this.deadlineMs
  }

  get signal(): AbortSignal {
    if (this.controller === undefined) {
      this.controller = sharedController()
      if (this.aborted) this.controller.abort()
      else if (this.phase === 'running') this[HOST]?.watch?.(this)
    }
    return this.controller.signal
  }

  abort(): void {
    this.aborted = true
    this.controller?.abort()
  }

  failEarly(error: Error): void {
    this[HOST]?.failEarly?.(this, error)
  }
}

/**
 * A context with the headers that interceptors produced. It delegates cancellation to the original context.
 */
export class InterceptedContext extends InboundContext {
  declare readonly session?: SessionPlace

  constructor(
    private readonly original: MessageContext,
    headers: MessageHeaders,
  ) {
    const deadlineMs = expectsResponse(original) ? deadlineOf(original) : undefined
    super(original.from, original.topic, original.lane, headers, undefined, deadlineMs)
    this.carriesOneWay = !Number.isFinite(sheddingDeadlineOf(original))
    if (original.session !== undefined) this.session = original.session
  }

  override isGivenUp(nowMs: number): boolean {
    return this.original instanceof InboundContext && this.original.isGivenUp(nowMs)
  }

  override failEarly(error: Error): void {
    if (this.original instanceof InboundContext) this.original.failEarly(error)
  }

  override [TIME_LEFT](): number {
    return this.original instanceof InboundContext ? this.original[TIME_LEFT]() : Number.POSITIVE_INFINITY
  }

  override get remainingMs(): () => number {
    return this.original.remainingMs ?? noDeadline
  }

  override get draining(): AbortSignal {
    return this.original.draining ?? super.draining
  }

  override get signal(): AbortSignal {
    return this.original.signal
  }
}

/** The `remainingMs` of a message without a deadline. */
export function noDeadline(): number {
  return Number.POSITIVE_INFINITY
}

/** True for a request whose caller gets the outcome. A unit's one-way messages travel as requests too. */
export function hasCaller(context: MessageContext | undefined): context is InboundContext {
  return context instanceof InboundContext && context.abortable && !context.carriesOneWay
}

/** True if the sender expects a response. */
export function expectsResponse(context: MessageContext): boolean {
  return context instanceof InboundContext && context.abortable
}

/** The local time by which the caller will have timed out. Infinite unless the context is that of a request. */
export function deadlineOf(context: MessageContext | undefined): number {
  return context instanceof InboundContext ? context.deadlineMs : Number.POSITIVE_INFINITY
}

/** The deadline that load shedding may act on. Infinite for work that must not be refused. */
export function sheddingDeadlineOf(context: MessageContext | undefined): number {
  return context instanceof InboundContext && !context.carriesOneWay
    ? context.deadlineMs
    : Number.POSITIVE_INFINITY
}
