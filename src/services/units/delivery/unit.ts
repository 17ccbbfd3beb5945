/**
 * The application's handle of a unit or entity. It selects the overload of a call, passes the call through the meter
 * and a running turn, and encodes its value. `unit-proxy.ts` then delivers it.
 */

import { flag, text } from '../../../base/options/checks.js'
import { namesOf, Reader } from '../../../base/options/reader.js'
import { bytesFor, type Payload } from '../../../messaging/bytes.js'
import { type CallOptions, checkCallValues } from '../../../messaging/call-options.js'
import {
  type AnyMessageType,
  type Fixed,
  type MessageType,
  readAnswer,
  type Sendable,
  typeOf,
} from '../../../messaging/codecs/message-type.js'
import { payloadOf } from '../../../messaging/codecs/shape.js'
import { about } from '../../../messaging/failures.js'
import { checkHeaders, type MessageHeaders } from '../../../messaging/headers.js'
import type { ParentContext } from '../../../messaging/messaging.js'
import type { CallMeter } from '../../../messaging/metering/call-meter.js'
import { CALL_TRACERS } from '../../../messaging/metering/outgoing-call.js'
import { resolveCall } from '../../../messaging/requests/parent.js'
import {
  holdingTurn,
  type RunningTurn,
  requestingTurn,
  TURNS,
} from '../../../messaging/turns/running-turn.js'
import { type Callee, holdRequest, holdSend } from '../../../messaging/turns/turn-calls.js'
import { SHARD_SIGN } from '../allocation/offer.js'
import type { Turn } from '../turns/turn.js'
import { type Addressee, topicOf } from '../unit-names.js'
import { measuredType, unitLabel } from './call-labels.js'
import { DELIVERY_LIMITS } from './limits.js'
import { PendingMessage, type Recipient } from './pending-message.js'

export interface UnitSendOptions {
  /** The time until the response, including buffering, in milliseconds. Default: 60,000. A handler's `send` has none,
   * unless you set it, and is then not stored. */
  readonly timeoutMs?: number | undefined
  /** Allows a resend after a failure in which the message may have been handled. Default: false. */
  readonly idempotent?: boolean | undefined
  /** String headers for `context.headers` and interceptors, at most 8 KiB. */
  readonly headers?: MessageHeaders | undefined
}

export interface UnitRequestOptions extends UnitSendOptions {
  /** Cancels the request with `ERR_SKEIN_ABORTED`. */
  readonly signal?: AbortSignal | undefined
  /** The context of the handler that makes this request. The request inherits its deadline and its cancellation. */
  readonly parent?: ParentContext | undefined
  /**
   * Makes the request take effect once, however often any caller repeats it with this key. A repeat gets the first
   * response. skein resends the request after a failover. At most 256 bytes. The recipient must save each message.
   */
  readonly idempotencyKey?: string | undefined
}

/**
 * A proxy for a named unit. It buffers messages while the unit is unavailable, and follows it when it moves.
 */
export interface Unit {
  readonly name: string
  /**
   * Sends a typed request to a unit that uses `dispatch`, and resolves with the decoded response. Rejects
   * like the overload for bytes, or with `ERR_SKEIN_INVALID_MESSAGE`.
   */
  request<Given, Out>(
    type: Sendable<Given, Out>,
    value: Fixed<Given>,
    options?: UnitRequestOptions,
  ): Promise<Out>
  /** Sends a typed request whose input is `void`. */
  request<Out>(type: Sendable<void, Out>): Promise<Out>
  /**
   * Sends a request and resolves with the response. `error.maybeHandled` says whether a failed request may
   * have been handled. Rejects with:
   * - `ERR_SKEIN_OUTBOX_FULL` at once, if the buffer is full;
   * - `_UNREACHABLE` at the deadline if it was not handled, or `_TIMEOUT` if it may have been;
   * - `_UNREACHABLE` or `_QUARANTINED` if the connection or owner fails in flight, unless it is `idempotent`;
   * - `_REMOTE_ERROR` if the handler throws, or the owner cannot start the recipient or save its state;
   * - `_BUSY`, `_FRAME_TOO_LARGE`, `_ABORTED` or `_CLOSED`.
   */
  request(bytes: Payload, options?: UnitRequestOptions): Promise<Uint8Array>
  /**
   * Sends a typed one-way message. Throws like the overload for bytes. An invalid one becomes a dead letter.
   */
  send<Given>(type: Sendable<Given>, value: Fixed<Given>, options?: UnitSendOptions): void
  /** Sends a typed one-way message whose input is `void`. */
  send(type: Sendable<void>): void
  /**
   * Sends a one-way message. A `deadLetter` event reports a failed delivery. Throws `ERR_SKEIN_OUTBOX_FULL`
   * or `_CLOSED` if the message is not accepted. From the handler of a unit with a state, to another such unit, the
   * message is saved with that state, and takes effect exactly once.
   */
  send(bytes: Payload, options?: UnitSendOptions): void
}

/** The part of `UnitMessages` that a handle calls. */
interface Delivery {
  submit(message: PendingMessage, payload: unknown, options?: UnitRequestOptions): void
  send(to: Recipient, type: MessageType | undefined, payload: unknown, options?: UnitSendOptions): void
  request(
    to: Recipient,
    type: MessageType | undefined,
    payload: Payload,
    options?: UnitRequestOptions,
  ): Promise<Uint8Array>
}

export function createUnit(to: Recipient, delivery: Delivery, meter: CallMeter | undefined): Unit {
  const request = (first: unknown, second?: unknown, options?: UnitRequestOptions) => {
    const isMeasured = meter !== undefined && (meter.isOn || CALL_TRACERS.size > 0)
    const type = isMeasured ? measuredType(to, isType(first) ? first.topic : undefined) : undefined
    if (type === undefined) return unmeasured(delivery, to, first, second, options)
    return meter!.request(
      type,
      unmeasured.bind(null, delivery, to, first, second, options),
      unitLabel(to.unit),
    )
  }
  const send = (first: unknown, second?: unknown, options?: UnitSendOptions): void => {
    const turn = TURNS.count > 0 ? holdingTurn() : undefined
    if (turn !== undefined) {
      const call = callOf(to, first, second, options)
      const read = readOptions(call[2], undefined, to, true)
      const messages = call[2]?.timeoutMs === undefined ? storedMessages(turn, delivery, to) : undefined
      if (messages !== undefined) return messages.send(to, ...encoded(call), read)
      return holdSend(turn, calleeOf(to, send), () => {}, ...call)
    }
    if (!isType(first)) return delivery.send(to, undefined, first, second as UnitSendOptions | undefined)
    const type = typeOf(first)
    delivery.send(to, type, payloadOf(type.input, second), options)
  }
  return { name: to.entity ?? to.unit, request: request as Unit['request'], send }
}

/** A request without the meter. After bytes instead of a message type, `value` has the options. */
function unmeasured(
  delivery: Delivery,
  to: Recipient,
  given: unknown,
  value: unknown,
  options?: UnitRequestOptions,
): Promise<unknown> {
  const turn = TURNS.count > 0 ? requestingTurn() : undefined
  const messages = turn && storedMessages(turn, delivery, to)
  if (turn !== undefined && messages === undefined) {
    const callee = calleeOf(to, unmeasured.bind(null, delivery, to))
    return holdRequest(turn, callee, DELIVERY_LIMITS.unitTimeoutMs, ...callOf(to, given, value, options))
  }
  const isTyped = isType(given)
  const key = ((isTyped ? options : value) as UnitRequestOptions | undefined)?.idempotencyKey
  if (messages !== undefined || key !== undefined) {
    const response = stamped(delivery, to, callOf(to, given, value, options), messages).finally(() => {
      // The handler may have thrown before it could await the response.
      if (turn?.isUndone) response.catch(() => {})
    })
    return response
  }
  return new Promise((resolve, reject) => {
    if (!isTyped) {
      const pending = new PendingMessage(to, undefined, resolve, reject, false)
      return delivery.submit(pending, given, value as UnitRequestOptions | undefined)
    }
    const type = typeOf(given)
    const decode = (answer: Uint8Array) => {
      try {
        resolve(readAnswer(type, answer))
      } catch (error) {
        reject(error)
      }
    }
    delivery.submit(
      new PendingMessage(to, type, decode, reject, false),
      payloadOf(type.input, value),
      options,
    )
  })
}

/** A request that is stored, or has a key. */
async function stamped(
  delivery: Delivery,
  to: Recipient,
  call: Call,
  messages: Turn['messages'],
): Promise<unknown> {
  const [topic, , given] = call
  let response: Uint8Array
  try {
    const [type, payload] = encoded(call)
    response = await (messages?.request(
      to,
      type,
      payload,
      readOptions(given, type, to, false),
      given?.signal,
    ) ?? delivery.request(to, type, payload, given))
  } catch (error) {
    throw about(error, undefined, typeof topic === 'string' ? topic : topic.topic, false)
  }
  return typeof topic === 'string' ? response : readAnswer(typeOf(topic), response)
}

/** A query to a shard changes nothing. The turn may belong to another copy of the package. */
function storedMessages(turn: RunningTurn, delivery: Delivery, to: Recipient): Turn['messages'] {
  const isQuery = to.entity === undefined && to.unit.includes(SHARD_SIGN)
  return isQuery ? undefined : (turn as Partial<Turn>).messagesTo?.(delivery, to)
}

/** The payload does not refer to the caller's memory. */
function encoded([topic, value]: Call): [type: MessageType | undefined, payload: Payload] {
  const type = typeof topic === 'string' ? undefined : typeOf(topic)
  const payload = type === undefined ? bytesFor(topic as string, value) : payloadOf(type.input, value)
  return [type, typeof payload === 'string' ? payload : new Uint8Array(payload)]
}

/** Selects the overload. Any other value is validated as a payload. */
function isType(first: unknown): first is AnyMessageType {
  return typeof first === 'object' && first !== null && 'topic' in first
}

type Call = [topic: string | AnyMessageType, value: unknown, options: CallOptions | undefined]

/** Converts the arguments of either overload to the topic, value and options that a turn expects. */
function callOf(to: Addressee, first: unknown, second: unknown, options: CallOptions | undefined): Call {
  return isType(first) ? [first, second, options] : [topicOf(to), first, second as CallOptions | undefined]
}

/** Converts them back, when the turn repeats the call. */
function calleeOf<Result>(
  to: Addressee,
  method: (first: unknown, second: unknown, options?: CallOptions) => Result,
): Callee<Result> {
  return {
    to: topicOf(to),
    addressee: to,
    call: (topic, payload, options) =>
      typeof topic === 'string' ? method(payload, options) : method(topic, payload, options),
  }
}

const SEND_OPTIONS = { timeoutMs: true, idempotent: true, headers: true } as const
const SEND_NAMES = namesOf<UnitSendOptions>(SEND_OPTIONS)
const REQUEST_NAMES = namesOf<UnitRequestOptions>({
  ...SEND_OPTIONS,
  signal: true,
  parent: true,
  idempotencyKey: true,
})
const keyCheck = text(DELIVERY_LIMITS.keyBytesMax)

const NO_OPTIONS: UnitRequestOptions = {}
export interface ReadOptions extends Pick<PendingMessage, 'idempotent' | 'signal' | 'headers'> {
  readonly timeoutMs: number
  readonly key: string | undefined
}

const DEFAULTS: ReadOptions = {
  key: undefined,
  timeoutMs: DELIVERY_LIMITS.unitTimeoutMs,
  idempotent: false,
  signal: undefined,
  headers: undefined,
}

/** Checks the options of a call. A one-way message outlives its sender's handler, so it inherits nothing. */
export function readOptions(
  given: UnitRequestOptions | undefined,
  type: MessageType | undefined,
  to: Addressee,
  isOneWay: boolean,
): ReadOptions {
  const options = given ?? NO_OPTIONS
  if (options === NO_OPTIONS && type?.timeoutMs === undefined && type?.idempotent === undefined)
    return DEFAULTS
  const reader = new Reader(options, '', isOneWay ? SEND_NAMES : REQUEST_NAMES)
  checkCallValues(options)
  const { timeoutMs, signal } = resolveCall(options, type ?? topicOf(to))
  return {
    key: reader.optional('idempotencyKey', keyCheck, undefined),
    timeoutMs: timeoutMs ?? DELIVERY_LIMITS.unitTimeoutMs,
    idempotent: reader.optional('idempotent', flag, type?.idempotent ?? false),
    signal: isOneWay ? undefined : (signal ?? undefined),
    // Copy the headers, because they may be sent later.
    headers: reader.optional('headers', (given) => ({ ...checkHeaders(given) }), undefined),
  }
}
