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
  #calls!: Calls<To>

  /**
   * Must be called once, before any other method. `resolve` looks up a recipient and throws if it is unknown.
   * `resolveSystem` does the same for skein's own topics.
   */
  protected setLinkLookup(
    topics: TopicTable,
    resolve: (to: To) => PeerLink,
    resolveSystem: (to: To, isStream: boolean) => PeerLink = resolve,
  ): void {
    this.#topics = topics
    this.#calls = new Calls(topics, resolve, resolveSystem, (link) => this.isCurrent(link))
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
    return this.#calls.send(to, undefined, topic, value, options)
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
    return this.#calls.request(to, undefined, topic, value, options) as Promise<Out>
  }

  stream<Stream>(to: To, topic: StreamTopic, source?: unknown, options?: StreamOptions): Stream {
    return this.#calls.stream(to, undefined, topic, source, options)
  }

  peer(to: To, extra?: unknown): Peer {
    refuseOptions(extra)
    return new NamedPeer(this.#calls, to)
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
}

/**
 * Makes the calls of a node and of its `Peer` handles. It lets a running turn hold the call, checks the options,
 * encodes the value, and passes it to the recipient's link. `peer` is the handle that makes the call, if one does.
 */
class Calls<To> {
  constructor(
    readonly topics: TopicTable,
    readonly resolve: (to: To) => PeerLink,
    private readonly resolveSystem: (to: To, isStream: boolean) => PeerLink,
    readonly isCurrent: (link: PeerLink) => boolean,
  ) {}

  send(to: To, peer: Handle<To>, topic: AnyTopic, value: unknown, options?: SendOptions): boolean {
    if (options !== undefined) checkSend(options, topic)
    const turn = TURNS.count > 0 && isUserTopic(topic) ? holdingTurn() : undefined
    const type = typeof topic === 'string' ? undefined : typeOf(topic)
    const name = type === undefined ? (topic as string) : type.topic
    const link = this.linkFor(to, peer, name)
    if (turn !== undefined)
      return sendInTurn(turn, link, peer ?? new NamedPeer(this, to), topic, value, options)
    return link.send(name, type === undefined ? (value as Payload) : payloadOf(type.input, value), options)
  }

  request(
    to: To,
    peer: Handle<To>,
    topic: AnyTopic,
    value: unknown,
    options?: RequestOptions,
  ): Promise<unknown> {
    try {
      const turn = TURNS.count > 0 && isUserTopic(topic) ? requestingTurn() : undefined
      const type = typeof topic === 'string' ? undefined : typeOf(topic)
      const name = type === undefined ? (topic as string) : type.topic
      if (turn !== undefined) {
        const link = this.linkFor(to, peer, name)
        return requestInTurn(turn, link, peer ?? new NamedPeer(this, to), topic, value, options)
      }
      if (type?.timeoutMs !== undefined || (options !== undefined && !hasOnlyTimeout(options)))
        options = resolveCall(checkRequest(options, topic), topic)
      if (type === undefined) return this.linkFor(to, peer, name).request(name, value as Payload, options)
      const payload = payloadOf(type.input, value)
      return this.linkFor(to, peer, name).requestValue(type, payload, options)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  stream<Stream>(
    to: To,
    peer: Handle<To>,
    topic: StreamTopic,
    source: unknown,
    options?: StreamOptions,
  ): Stream {
    return this.topics.meter.stream(topic, (onEnded) => {
      if (options !== undefined) checkStream(options, topic)
      return openStream(topic, source, options, this.topics.options.messageBytesMax, (name, chunks, own) =>
        openInTurn(name, own, (late) =>
          this.linkFor(to, peer, name, true).stream(name, chunks, { ...late, onEnded }),
        ),
      )
    })
  }

  private linkFor(to: To, peer: Handle<To>, topic: string, isStream = false): PeerLink {
    try {
      if (peer !== undefined) return NamedPeer.currentLinkOf(peer)
      return isSystemTopic(topic) ? this.resolveSystem(to, isStream) : this.resolve(to)
    } catch (error) {
      this.topics.meter.noteFailure('out', topic, error)
      throw about(error, peer && NamedPeer.lastLinkOf(peer).sender, topic, false)
    }
  }
}

type Handle<To> = NamedPeer<To> | undefined

/**
 * A `Peer` handle. It caches the link and looks the recipient up again when that link is no longer current.
 */
class NamedPeer<To> implements Peer {
  readonly #calls: Calls<To>
  readonly #to: To
  #link: PeerLink

  constructor(calls: Calls<To>, to: To) {
    this.#calls = calls
    this.#to = to
    this.#link = calls.resolve(to)
  }

  send(topic: AnyTopic, value: unknown, options?: SendOptions): boolean {
    return this.#calls.send(this.#to, this, topic, value, options)
  }

  request<Out>(topic: AnyTopic, value: unknown, options?: RequestOptions): Promise<Out> {
    const { meter } = this.#calls.topics
    if (!meter.isOn && CALL_TRACERS.size === 0) return this[UNMEASURED](topic, value, options)
    return meter.request(topic, this.#unmeasured.bind(this, topic, value, options)) as Promise<Out>
  }

  /** Speed: V8 takes 1 µs to bind a method whose key is a symbol. */
  #unmeasured(topic: AnyTopic, value: unknown, options?: RequestOptions): Promise<unknown> {
    return this[UNMEASURED](topic, value, options)
  }

  [UNMEASURED]<Out>(topic: AnyTopic, value: unknown, options?: RequestOptions): Promise<Out> {
    return this.#calls.request(this.#to, this, topic, value, options) as Promise<Out>
  }

  stream<Stream>(topic: StreamTopic, source?: unknown, options?: StreamOptions): Stream {
    return this.#calls.stream(this.#to, this, topic, source, options)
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

  static currentLinkOf<To>(peer: NamedPeer<To>): PeerLink {
    if (!peer.#calls.isCurrent(peer.#link)) peer.#link = peer.#calls.resolve(peer.#to)
    return peer.#link
  }

  static lastLinkOf<To>(peer: NamedPeer<To>): PeerLink {
    return peer.#link
  }

  static outboxesOf(peer: Peer): Pick<Peer, 'writableNeedDrain' | 'drain'> {
    return #link in peer ? peer.#link.outboxes : peer
  }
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
  return holdRequest(turn, { call: (...again) => peer[UNMEASURED]<Out>(...again) }, requestTimeoutMs, ...call)
}

/** The back-pressure of a new `Peer` handle, without that of the handler that last got a message. */
export const { outboxesOf } = NamedPeer
