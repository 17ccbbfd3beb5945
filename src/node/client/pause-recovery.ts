/**
 * Recovers a client from a process pause, such as the freeze of a serverless function between invocations.
 * Meanwhile, members may have discarded their state for the client, or may have been replaced. A request on
 * an old connection would then fail with an unknown outcome, and could not be retried safely.
 *
 * After a pause, the client therefore drops its idle associations before it sends anything, and fetches the
 * member list again. A request made during that time is retried once if it fails with one of
 * `STALE_VIEW_CODES` and no handler can have run.
 */

import { isSkeinError } from '../../base/errors.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import type { ShellClock } from '../../base/time/clock.js'
import { Deferred } from '../../base/time/deferred.js'
import { waitAtMost } from '../../base/time/delays.js'
import { type CallOptions, copyOptions } from '../../messaging/call-options.js'
import { callTimeout } from '../../messaging/check-options.js'
import { askTyped } from '../../messaging/codecs/message-type.js'
import type { RequestOptions } from '../../messaging/messaging.js'
import type { AnyTopic } from '../../messaging/messenger.js'
import { UNMEASURED } from '../../messaging/metering/call-meter.js'
import type { PeerLink } from '../../messaging/peers/peer-link.js'
import { type CallDefaults, resolveCall } from '../../messaging/requests/parent.js'
import { DataKind } from '../../wire/data-frame.js'
import { CLIENT_LIMITS } from './limits.js'

const STALE_VIEW_CODES: readonly string[] = ['ERR_SKEIN_UNREACHABLE', 'ERR_SKEIN_NOT_MEMBER']

type SendRequest = (topic: AnyTopic, value: unknown, options?: RequestOptions) => Promise<unknown>

export class PauseRecovery {
  #lastCheckMs = Number.POSITIVE_INFINITY
  #timer: { cancel(): void } | undefined
  /** Set from a pause until the member list has been refreshed, or until `untilMs`. */
  #refresh: { readonly done: Deferred<void>; readonly untilMs: number } | undefined

  constructor(
    private readonly clock: ShellClock,
    private readonly dateMs: () => number,
    private readonly requestTimeoutMs: number,
    private readonly onPause: (pauseMs: number) => void,
  ) {}

  start(): void {
    this.#timer = this.clock.schedule(CLIENT_LIMITS.pauseCheckMs, () => this.start())
    this.check()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.finish()
  }

  /** Detects a pause. Call it before each send, because user code can run before the overdue timer. */
  check(): void {
    if (this.#timer === undefined) return
    // A suspended VM stops the monotonic clock, so use the wall clock. A jump is treated like a pause.
    const nowMs = this.dateMs()
    const pauseMs = nowMs - this.#lastCheckMs
    this.#lastCheckMs = nowMs
    if (pauseMs >= CLIENT_LIMITS.pauseMs) {
      const untilMs = this.clock.nowMs() + CLIENT_LIMITS.connectMs
      this.#refresh = { done: this.#refresh?.done ?? new Deferred(), untilMs }
      this.onPause(pauseMs)
    } else if (this.#refresh !== undefined && this.clock.nowMs() >= this.#refresh.untilMs) this.finish()
  }

  /** Ends the recovery, and releases the requests that wait for their retry. */
  finish(): void {
    this.#refresh?.done.resolve()
    this.#refresh = undefined
  }

  /** Sends a request. During a recovery, it may call `send` a second time within the request's timeout. */
  request(
    send: SendRequest,
    topic: AnyTopic,
    value: unknown,
    options?: RequestOptions,
    isRouter = false,
  ): Promise<unknown> {
    this.check()
    if (this.#refresh === undefined) return send(topic, value, options)
    // Encode or copy the value now, because the caller may change it before the retry.
    if (typeof topic !== 'string')
      return askTyped(
        topic,
        value,
        (name, bytes) =>
          this.request(send, name, bytes, withDefaults(topic, options, isRouter)) as Promise<Uint8Array>,
      )
    const copy = value instanceof Uint8Array ? Buffer.from(value) : value
    const refreshed = this.#refresh.done.promise
    const own = copyOptions<RequestOptions>(options ?? {})
    const startedMs = this.clock.nowMs()
    return send(topic, value, options).catch(async (error: unknown) => {
      if (!isSkeinError(error) || error.maybeHandled !== false || !STALE_VIEW_CODES.includes(error.code))
        throw error
      const { signal, timeoutMs: inheritedMs } = resolveCall(
        { ...own, timeoutMs: undefined },
        topic,
      ) as RequestOptions
      // `send` applies the parent's deadline again, so a shorter one needs no attention here.
      const defaultUntilMs =
        inheritedMs === undefined ? startedMs + this.requestTimeoutMs : this.clock.nowMs() + inheritedMs
      const untilMs =
        own.timeoutMs === undefined ? defaultUntilMs : startedMs + callTimeout(own.timeoutMs, 'timeoutMs')
      await this.#wait(refreshed, untilMs, signal ?? undefined)
      const timeoutMs = Math.floor(untilMs - this.clock.nowMs())
      if (timeoutMs < 1) throw error
      return send(topic, copy, definedOf({ ...own, timeoutMs }))
    })
  }

  /** Adds the retry to the requests of a router or peer. The meter sees both attempts as one call. */
  protect<T extends object>(sender: T): T {
    const send = Reflect.get(sender, UNMEASURED) as (...call: unknown[]) => Promise<unknown>
    const own: SendRequest = send.bind(sender)
    const value = (topic: AnyTopic, given: unknown, options?: RequestOptions, framework?: unknown) =>
      framework === undefined
        ? this.request(own, topic, given, options, 'role' in sender)
        : send.call(sender, topic, given, options, framework)
    return Object.defineProperty(sender, UNMEASURED, { value })
  }

  async #wait(refreshed: Promise<void>, untilMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted === true) return
    const { promise, resolve } = new Deferred<void>()
    whenAborted(signal, resolve)
    await waitAtMost(
      Promise.race([refreshed, promise]),
      this.clock,
      Math.max(0, untilMs - this.clock.nowMs()),
    )
    forgetAbort(signal, resolve)
  }
}

/**
 * True if ending the association would cost the application a request, a stream or a message. `polls` is the
 * number of the client's own requests. A message that was sent, but has been unacknowledged for
 * `unreachableTimeoutMs`, does not count: it becomes a dead letter with `maybeDelivered`.
 */
export function isInUse(link: PeerLink, polls: number, pauseMs: number): boolean {
  const { ordinary, large } = link.association
  let inUse = link.requests.size > polls || link.waitingBytes > 0 || (large?.held ?? 0) > 0
  inUse ||= link.inboxes().length > 0
  if (large?.isNeeded === true)
    large.outbox.eachFrom(large.outbox.ackedPosition, ({ kind }) => {
      inUse ||= kind !== DataKind.flowQuery
    })
  const isOverdue = pauseMs >= link.endpoint.options.unreachableTimeoutMs
  ordinary?.outbox.eachFrom(ordinary.outbox.ackedPosition, ({ kind, sent }) => {
    inUse ||= kind === DataKind.message && !(sent && isOverdue)
  })
  return inUse
}

/** Adds what a message type declares to the options of a request that is sent as bytes. */
function withDefaults(type: CallDefaults, options: RequestOptions | undefined, isRouter: boolean) {
  if (type.timeoutMs === undefined && type.idempotent === undefined) return options
  const own = copyOptions<CallOptions>(options ?? {})
  own.timeoutMs ??= type.timeoutMs
  if (isRouter) own.idempotent ??= type.idempotent
  return definedOf(own)
}

/** A copy of options also has the names of a router's options, which a peer refuses. */
function definedOf(options: CallOptions): RequestOptions {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
}
