/**
 * Implements the public messaging API: resolves the recipient, encodes the value and delegates to a
 * `PeerLink`.
 */

import { refuseOptions, withoutOptions } from '../base/options/argument.js'
import { refuseGenerator } from '../base/options/generator.js'
import { Reader } from '../base/options/reader.js'
import type { Payload } from './bytes.js'
import { checkRequest, checkSend, checkStream, hasOnlyTimeout } from './call-options.js'
import {
  type AnyMessageType,
  handlerOf,
  isStreamType,
  type MessageHandler,
  typeOf,
} from './codecs/message-type.js'
import { payloadOf } from './codecs/shape.js'
import { openStream, type StreamTopic, streamHandlerOf } from './codecs/typed-stream.js'
import { MESSAGE_BYTES_MAX } from './codecs/value-stream.js'
import type { Interceptor } from './dispatch/interceptors.js'
import { checkTopic, isSystemTopic, type TopicTable } from './dispatch/topics.js'
import { about } from './failures.js'
import { HANDLE_NAMES, type HandleOptions, readHandleOptions } from './flow/handle-options.js'
import type {
  Handler,
  HandlerContext,
  MessageContext,
  Messaging,
  Peer,
  RequestOptions,
  SendOptions,
  StreamHandler,
  StreamOptions,
} from './messaging.js'
import { type CallMeter, METER, UNMEASURED } from './metering/call-meter.js'
import { CALL_TRACERS } from './metering/outgoing-call.js'
import type { PeerLink } from './peers/peer-link.js'
import { type ListenOptions, type Registration, registered, signalOf } from './registration.js'
import { resolveCall } from './requests/parent.js'
import { holdsFullBatch, releaseBatch } from './turns/held-batch.js'
import { holdingTurn, type RunningTurn, requestingTurn, TURNS } from './turns/running-turn.js'
import { holdRequest, holdSend, isUserTopic, openInTurn } from './turns/turn-calls.js'

/** The topic parameter of the implementations. The public overloads tie each topic to its value type. */
export type AnyTopic = string | AnyMessageType

export abstract class Messenger<To> implements Messaging<To> {
  #topics!: TopicTable
  #resolve!: (to: To) => PeerLink
  #resolveSystem!: (to: To, isStream: boolean) => PeerLink

  /**
   * Must be called once, before any other method. `resolve` looks up a recipient and throws if it is unknown.
   * `resolveSystem` does the same for skein's own topics.
   */
  protected serve(
    topics: TopicTable,
    resolve: (to: To) => PeerLink,
    resolveSystem: (to: To, isStream: boolean) => PeerLink = resolve,
  ): void {
    this.#resolveSystem = resolveSystem
    this.#topics = topics
    this.#resolve = resolve
  }

  get [MESSAGE_BYTES_MAX](): number {
    return this.#topics.options.messageBytesMax
  }

  get [METER](): CallMeter {
    return this.#topics.meter
  }

  protected get topics(): TopicTable {
    return this.#topics
  }

  send(to: To, topic: AnyTopic, value: unknown, options?: SendOptions): boolean {
    if (options !== undefined) checkSend(options, topic)
    const turn = TURNS.count > 0 && isUserTopic(topic) ? holdingTurn() : undefined
    if (turn !== undefined)
      return sendInTurn(turn, this.#linkFor(to, nameOf(topic)), this.#peerOf(to), topic, value, options)
    if (typeof topic === 'string') return this.#linkFor(to, topic).send(topic, value as Payload, options)
    const type = typeOf(topic)
    return this.#linkFor(to, type.topic).send(type.topic, payloadOf(type.input, value), options)
  }

  request<Out>(to: To, topic: AnyTopic, value?: unknown, options?: RequestOptions): Promise<Out> {
    const { meter } = this.#topics
    if (!meter.isOn && CALL_TRACERS.size === 0) return this[UNMEASURED](to, topic, value, options)
    return meter.request(topic, this.#unmeasured.bind(this, to, topic, value, options)) as Promise<Out>
  }

  /** Speed: V8 takes 1 µs to bind a method whose key is a symbol. */
  #unmeasured(to: To, topic: AnyTopic, value: unknown, options?: RequestOptions): Promise<unknown> {
    return this[UNMEASURED](to, topic, value, options)
  }

  [UNMEASURED]<Out>(to: To, topic: AnyTopic, value?: unknown, options?: RequestOptions): Promise<Out> {
    try {
      const turn = TURNS.count > 0 && isUserTopic(topic) ? requestingTurn() : undefined
      if (turn !== undefined)
        return requestInTurn(turn, this.#linkFor(to, nameOf(topic)), this.#peerOf(to), topic, value, options)
      const type = typeof topic === 'string' ? undefined : typeOf(topic)
      if (type?.timeoutMs !== undefined || (options !== undefined && !hasOnlyTimeout(options)))
        options = resolveCall(checkRequest(options, topic), topic)
      if (type === undefined)
        return this.#linkFor(to, topic as string).request(
          topic as string,
          value as Payload,
          options,
        ) as Promise<Out>
      const payload = payloadOf(type.input, value)
      return this.#linkFor(to, type.topic).requestValue(type, payload, options) as Promise<Out>
    } catch (error) {
      return Promise.reject(error)
    }
  }

  stream<Stream>(to: To, topic: StreamTopic, source?: unknown, options?: StreamOptions): Stream {
    return this[METER].stream(topic, (onEnded) => {
      if (options !== undefined) checkStream(options, topic)
      return openStream(topic, source, options, this[MESSAGE_BYTES_MAX], (name, chunks, own) =>
        openInTurn(name, own, (late) =>
          this.#linkFor(to, name, true).stream(name, chunks, { ...late, onEnded }),
        ),
      )
    })
  }

  peer(to: To, extra?: unknown): Peer {
    refuseOptions(extra)
    return this.#peerOf(to)
  }

  /** Whether a `Peer` handle can keep using this link without a new lookup. */
  protected isCurrent(link: PeerLink): boolean {
    return link.association.ended === undefined
  }

  handle(
    topic: AnyTopic,
    handler: MessageHandler<never, unknown, HandlerContext>,
    options: HandleOptions = {},
  ): Registration {
    const { signal, ...settings } = readHandleOptions(new Reader(options, '', HANDLE_NAMES))
    if (typeof topic === 'string')
      return registered(() => this.#topics.handle(topic, handler as Handler, settings), signal)
    const type = typeOf(topic)
    refuseGenerator(handler)
    const typed = handlerOf(type, handler as MessageHandler<unknown, unknown>)
    return registered(() => this.#topics.handle(type.topic, typed, settings), signal)
  }

  handleStream(
    topic: StreamTopic,
    handler: (input: never, context: HandlerContext) => unknown,
    options?: ListenOptions,
  ): Registration {
    const signal = signalOf(options)
    if (typeof topic === 'string')
      return registered(() => this.#topics.handleStream(topic, handler as StreamHandler), signal)
    const type = isStreamType(topic) ? topic : typeOf(topic as AnyMessageType)
    const typed = streamHandlerOf(
      type,
      handler as (input: never, context: MessageContext) => unknown,
      this[MESSAGE_BYTES_MAX],
    )
    return registered(() => this.#topics.handleStream(type.topic, typed), signal)
  }

  use(interceptor: Interceptor, options?: ListenOptions): Registration {
    return registered(() => this.#topics.interceptors.add(interceptor), signalOf(options))
  }

  #peerOf(to: To): NamedPeer<To> {
    return new NamedPeer(to, this.#resolve, (link) => this.isCurrent(link))
  }

  #linkFor(to: To, topic: string, isStream = false): PeerLink {
    try {
      return isSystemTopic(topic) ? this.#resolveSystem(to, isStream) : this.#resolve(to)
    } catch (error) {
      this[METER].suspect('out', topic, error)
      throw about(error, undefined, topic, false)
    }
  }
}

/**
 * A `Peer` handle. It caches the link and looks the recipient up again when that link is no longer current.
 */
class NamedPeer<To> implements Peer {
  readonly #to: To
  readonly #resolve: (to: To) => PeerLink
  readonly #isCurrent: (link: PeerLink) => boolean
  #link: PeerLink

  constructor(to: To, resolve: (to: To) => PeerLink, isCurrent: (link: PeerLink) => boolean) {
    this.#isCurrent = isCurrent
    this.#to = to
    this.#resolve = resolve
    this.#link = resolve(to)
  }

  send(topic: AnyTopic, value: unknown, options?: SendOptions): boolean {
    if (options !== undefined) checkSend(options, topic)
    const turn = TURNS.count > 0 && isUserTopic(topic) ? holdingTurn() : undefined
    if (turn !== undefined) return sendInTurn(turn, this.#current(nameOf(topic)), this, topic, value, options)
    if (typeof topic === 'string') return this.#current(topic).send(topic, value as Payload, options)
    const type = typeOf(topic)
    return this.#current(type.topic).send(type.topic, payloadOf(type.input, value), options)
  }

  request<Out>(topic: AnyTopic, value: unknown, options?: RequestOptions): Promise<Out> {
    const { meter } = this.#link.endpoint.topics
    if (!meter.isOn && CALL_TRACERS.size === 0) return this[UNMEASURED](topic, value, options)
    return meter.request(topic, this.#unmeasured.bind(this, topic, value, options)) as Promise<Out>
  }

  /** Speed: V8 takes 1 µs to bind a method whose key is a symbol. */
  #unmeasured(topic: AnyTopic, value: unknown, options?: RequestOptions): Promise<unknown> {
    return this[UNMEASURED](topic, value, options)
  }

  [UNMEASURED]<Out>(topic: AnyTopic, value: unknown, options?: RequestOptions): Promise<Out> {
    try {
      const turn = TURNS.count > 0 && isUserTopic(topic) ? requestingTurn() : undefined
      if (turn !== undefined)
        return requestInTurn(turn, this.#current(nameOf(topic)), this, topic, value, options)
      const type = typeof topic === 'string' ? undefined : typeOf(topic)
      if (type?.timeoutMs !== undefined || (options !== undefined && !hasOnlyTimeout(options)))
        options = resolveCall(checkRequest(options, topic), topic)
      if (type === undefined)
        return this.#current(topic as string).request(
          topic as string,
          value as Payload,
          options,
        ) as Promise<Out>
      const payload = payloadOf(type.input, value)
      return this.#current(type.topic).requestValue(type, payload, options) as Promise<Out>
    } catch (error) {
      return Promise.reject(error)
    }
  }

  stream<Stream>(topic: StreamTopic, source?: unknown, options?: StreamOptions): Stream {
    const { endpoint } = this.#link
    return endpoint.topics.meter.stream(topic, (onEnded) => {
      if (options !== undefined) checkStream(options, topic)
      return openStream(topic, source, options, endpoint.options.messageBytesMax, (name, chunks, own) =>
        openInTurn(name, own, (late) => this.#current(name).stream(name, chunks, { ...late, onEnded })),
      )
    })
  }

  get writableNeedDrain(): boolean {
    const link = this.#link
    return holdsFullBatch(link) || (link.association.ended === undefined && link.writableNeedDrain)
  }

  drain(extra?: unknown): Promise<void> {
    if (extra !== undefined) return withoutOptions(extra, () => this.drain())
    if (holdsFullBatch(this.#link)) return releaseBatch(this.#link, () => this.drain())
    return this.#link.association.ended === undefined ? this.#link.drain() : Promise.resolve()
  }

  static outboxesOf(peer: Peer): Pick<Peer, 'writableNeedDrain' | 'drain'> {
    return #link in peer ? peer.#link.outboxes : peer
  }

  #current(topic: string): PeerLink {
    try {
      if (!this.#isCurrent(this.#link)) this.#link = this.#resolve(this.#to)
      return this.#link
    } catch (error) {
      this.#link.endpoint.topics.meter.suspect('out', topic, error)
      throw about(error, this.#link.sender, topic, false)
    }
  }
}

function nameOf(topic: AnyTopic): string {
  return typeof topic === 'string' ? topic : typeOf(topic).topic
}

function sendInTurn<To>(
  turn: RunningTurn,
  link: PeerLink,
  peer: NamedPeer<To>,
  ...call: [AnyTopic, unknown, SendOptions | undefined]
): boolean {
  const check = (topic: string, payload: Payload) => {
    checkTopic(topic)
    link.endpoint.checkLength(Buffer.byteLength(payload))
  }
  holdSend(turn, { to: link, call: (...again) => peer.send(...again) }, check, ...call)
  return !peer.writableNeedDrain
}

function requestInTurn<To, Out>(
  turn: RunningTurn,
  link: PeerLink,
  peer: NamedPeer<To>,
  ...call: [AnyTopic, unknown, RequestOptions | undefined]
): Promise<Out> {
  const { requestTimeoutMs } = link.endpoint.options
  return holdRequest(
    turn,
    { to: link, call: (...again) => peer[UNMEASURED]<Out>(...again) },
    requestTimeoutMs,
    ...call,
  )
}

/** The back-pressure of a new `Peer` handle, without that of the handler that last got a message. */
export const { outboxesOf } = NamedPeer
