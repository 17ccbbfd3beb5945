/**
 * Passes the calls that a unit's handler makes to its turn. The turn repeats each call when it may leave, so the
 * value is encoded at once and the options are copied.
 */
import { SkeinError } from '../../base/errors.js'
import { bytesFor, isBytes, type Payload } from '../bytes.js'
import type { CallOptions } from '../call-options.js'
import { type AnyMessageType, type MessageType, typeOf } from '../codecs/message-type.js'
import { payloadOf } from '../codecs/shape.js'
import { RESERVED_TOPICS } from '../dispatch/topics.js'
import { about } from '../failures.js'
import { copyHeaders, encodeHeaders } from '../headers.js'
import { resolveCall } from '../requests/parent.js'
import { HeldStream } from '../streams/held-stream.js'
import type { OpenOptions } from '../streams/stream.js'
import type { MessageStream } from '../types.js'
import { type RunningTurn, requestingTurn, type TurnRequest } from './running-turn.js'

type Topic = string | AnyMessageType

/** The method that repeats a call. For `to`, see `TurnMessage` and `TurnRequest`. */
export interface Callee<Result> {
  readonly to?: unknown
  readonly addressee?: TurnRequest<Result>['addressee']
  call(topic: Topic, payload: Payload, options: CallOptions | undefined): Result
}

/** skein's own traffic belongs to no turn, even if a handler has caused it. */
export function isUserTopic(topic: unknown): boolean {
  return typeof topic !== 'string' || !topic.startsWith(RESERVED_TOPICS)
}

/** `check` throws what the call would throw outside a turn. */
export function holdSend(
  turn: RunningTurn,
  { to, call }: Callee<unknown>,
  check: (topic: string, payload: Payload) => unknown,
  given: Topic,
  value: unknown,
  options?: CallOptions,
): void {
  const { name, topic, payload } = encodeNow(given, value)
  const own = keptOptions(options)
  check(name, payload)
  encodeHeaders(own?.headers)
  turn.hold({ to, topic: name, bytes: Buffer.byteLength(payload), send: () => call(topic, payload, own) })
}

export function holdRequest<T>(
  turn: RunningTurn,
  { to, addressee, call }: Callee<Promise<T>>,
  defaultMs: number,
  given: Topic,
  value: unknown,
  options?: CallOptions,
): Promise<T> {
  try {
    const { name, topic, payload } = encodeNow(given, value)
    const own = keptOptions(options)
    return turn.request({
      to,
      addressee,
      topic: name,
      signal: options?.signal,
      limits() {
        const { timeoutMs = defaultMs, signal } = resolveCall(own ?? {}, topic)
        return { timeoutMs, signal }
      },
      start: (timeoutMs) => call(topic, payload, timeoutMs === undefined ? options : { ...own, timeoutMs }),
    })
  } catch (error) {
    return Promise.reject(error)
  }
}

/** A stream opens as a request leaves. Without a wait, it throws as it does outside a turn. */
export function openInTurn(
  topic: string,
  options: OpenOptions,
  open: (options: OpenOptions) => MessageStream,
): MessageStream {
  const turn = isUserTopic(topic) ? requestingTurn() : undefined
  if (turn === undefined) return open(options)
  turn.awaitsUntilEnd()
  let now: (() => MessageStream) | undefined
  let isCanceled = false
  const opened = turn.request<MessageStream | undefined>({
    topic,
    limits: () => ({ timeoutMs: options.timeoutMs ?? Number.POSITIVE_INFINITY, signal: options.signal }),
    async start(leftMs) {
      if (isCanceled) {
        const text = `${JSON.stringify(topic)} was canceled while it waited for a save; nothing was sent`
        throw about(new SkeinError('ERR_SKEIN_ABORTED', text), undefined, topic, false)
      }
      if (leftMs !== undefined) return open({ ...options, timeoutMs: options.timeoutMs && leftMs })
      now = () => open(options)
      return undefined
    },
  })
  const cancel = () => {
    isCanceled = true
  }
  return now?.() ?? new HeldStream(opened as Promise<MessageStream>, cancel)
}

function keptOptions(options: CallOptions | undefined): CallOptions | undefined {
  if (typeof options !== 'object' || options === null) return options
  return options.headers === undefined
    ? { ...options }
    : { ...options, headers: copyHeaders(options.headers) }
}

/** For each message type, a twin whose input is already encoded. */
const TWINS = new WeakMap<MessageType, MessageType>()

function encodeNow(given: Topic, value: unknown): { name: string; topic: Topic; payload: Payload } {
  if (typeof given === 'string')
    return {
      name: given,
      topic: given,
      payload: kept(typeof value === 'string' ? value : bytesFor(given, value)),
    }
  const type = typeOf(given)
  let twin = TWINS.get(type)
  if (twin === undefined) {
    const encode = (payload: unknown) => bytesFor(type.topic, payload)
    twin = { ...type, input: { ...type.input, encode, stringify: (payload) => payload as Payload } }
    TWINS.set(type, twin)
  }
  return { name: type.topic, topic: twin, payload: kept(payloadOf(type.input, value)) }
}

function kept(payload: Payload): Payload {
  return isBytes(payload) ? new Uint8Array(payload) : payload
}
