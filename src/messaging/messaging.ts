/**
 * The public messaging types, shared by clusters and standalone transports. A string topic carries bytes or
 * strings; a `message()` type carries values.
 *
 * Between two incarnations, the messages of a topic arrive at most once and in order, even across reconnects.
 * Other topics can overtake a message above `largeMessageBytes`. A message that cannot be confirmed as
 * delivered is reported as a dead letter.
 */

import type { Hint } from '../base/options/hint.js'
import type { Payload } from './bytes.js'
import type { Fixed, Handleable, MessageHandler, Sendable, StreamType } from './codecs/message-type.js'
import type {
  MessageStreamHandler,
  ServerStreamHandler,
  StreamSource,
  TypedStream,
} from './codecs/typed-stream.js'
import type { HandleOptions } from './flow/handle-options.js'
import type { MessageHeaders } from './headers.js'
import type { ListenOptions, Registration } from './registration.js'
import type {
  BorrowedBytes,
  Handler,
  HandlerContext,
  MessageContext,
  MessageStream,
  RequestOptions,
  SendOptions,
  StreamHandler,
  StreamOptions,
} from './types.js'

export type * from './types.js'

/** The compiler prints this for a property that a context lacks, such as the `deadline` or `metadata` of gRPC. */
type ContextAdvice =
  'remainingMs() has the deadline, { parent: context } passes it on, and headers has the metadata'

/** A handle to one peer. It avoids a lookup per message and exposes back-pressure. */
export interface Peer {
  /** Sends a typed one-way message. Returns and throws like the overload for bytes. */
  send<Given>(type: Sendable<Given>, value: Fixed<Given>, options?: SendOptions): boolean
  /**
   * Copies a one-way message into the outbox. Returns false if the outbox is above its high-water mark; await
   * `drain()` before sending more. Throws `ERR_SKEIN_OUTBOX_FULL`, `ERR_SKEIN_FRAME_TOO_LARGE` or
   * `ERR_SKEIN_CLOSED` without queueing the message.
   */
  send(topic: string, bytes: Payload, options?: SendOptions): boolean
  /** Sends a typed request. Rejects like the overload for bytes, or with `ERR_SKEIN_INVALID_MESSAGE`. */
  request<Given, Out>(type: Sendable<Given, Out>, value: Fixed<Given>, options?: RequestOptions): Promise<Out>
  /**
   * Sends a request and resolves with the response, which the caller may retain. Rejects with
   * `ERR_SKEIN_UNREACHABLE`, `_QUARANTINED`, `_TIMEOUT`, `_NO_HANDLER`, `_BUSY`, `_REMOTE_ERROR`, `_ABORTED`,
   * `_OUTBOX_FULL` or `_CLOSED`. `error.maybeHandled` is false if the handler certainly did not run.
   */
  request(
    topic: string &
      Hint<'for a StreamType, call stream(); a deadline is timeoutMs or parent, and metadata is headers'>,
    bytes: Payload,
    options?: RequestOptions,
  ): Promise<Uint8Array>
  /** Opens a stream of values. See `Messaging.stream`. */
  stream<Given, Out>(
    type: Sendable<Given, Out>,
    source?: StreamSource<Fixed<Given>>,
    options?: StreamOptions,
  ): TypedStream<Out>
  /** Sends the request of a server stream, and yields the responses. See `Messaging.stream`. */
  stream<Given, Out>(
    type: StreamType<'server', unknown, Out, Given, never>,
    request: Fixed<Given>,
    options?: StreamOptions,
  ): TypedStream<Out>
  /** Opens a server stream whose input is `void`. */
  stream<Out>(type: StreamType<'server', unknown, Out, void, never>): TypedStream<Out>
  /** Opens a declared bidirectional stream. See `Messaging.stream`. */
  stream<Given, Out>(
    type: StreamType<'bidi', unknown, Out, Given, never>,
    source?: StreamSource<Fixed<Given>>,
    options?: StreamOptions,
  ): TypedStream<Out>
  /**
   * Opens a bidirectional stream and reads `source` as fast as the peer consumes it. Throws
   * `ERR_SKEIN_OUTBOX_FULL`, `_ABORTED` or `_CLOSED` without opening it. An open stream can fail with
   * `_NO_HANDLER`, `_BUSY`, `_REMOTE_ERROR`, `_STREAM_RESET`, `_ABORTED`, `_UNREACHABLE`, `_QUARANTINED` or
   * `_CLOSED`.
   */
  stream(
    topic: string & Hint<"a type with stream: 'server' takes one value, others an iterable">,
    source?: AsyncIterable<Payload>,
    options?: StreamOptions,
  ): MessageStream
  /** True while the outbox is above its high-water mark, or the queue that got the latest message is behind. */
  readonly writableNeedDrain: boolean
  /**
   * Resolves at once unless `writableNeedDrain` is true. Otherwise resolves when the outbox has fallen to its
   * low-water mark and that queue has room, or the messages have become dead letters.
   */
  drain(): Promise<void>
}

/**
 * The messaging API. `To` identifies a peer: a member in a cluster, an address on a standalone transport, or
 * `context.from` on either.
 */
export interface Messaging<To> {
  /** Sends a typed one-way message. Returns and throws like the overload for bytes. */
  send<Given>(to: To, type: Sendable<Given>, value: Fixed<Given>, options?: SendOptions): boolean
  /**
   * Copies a one-way message into the outbox. If it returns false, await `peer(to).drain()` before sending
   * more. An undelivered message is reported as a `deadLetter` event. Throws `ERR_SKEIN_OUTBOX_FULL`,
   * `_FRAME_TOO_LARGE`, `_NOT_MEMBER` or `_CLOSED` without queueing the message.
   */
  send(to: To, topic: string, bytes: Payload, options?: SendOptions): boolean
  /** Sends a typed request. Rejects like the overload for bytes, or with `ERR_SKEIN_INVALID_MESSAGE`. */
  request<Given, Out>(
    to: To,
    type: Sendable<Given, Out>,
    value: Fixed<Given>,
    options?: RequestOptions,
  ): Promise<Out>
  /** Sends a typed request whose input is `void`. */
  request<Out>(to: To, type: Sendable<void, Out>): Promise<Out>
  /**
   * Sends a request and resolves with the response bytes; decode them with `text()` or `json()`. Rejects with
   * `ERR_SKEIN_UNREACHABLE`, `_QUARANTINED`, `_TIMEOUT` (after 10 s by default), `_NO_HANDLER`, `_BUSY`,
   * `_REMOTE_ERROR`, `_ABORTED`, `_OUTBOX_FULL`, `_NOT_MEMBER` or `_CLOSED`. `error.maybeHandled` is false if
   * the handler certainly did not run.
   */
  request(
    to: To,
    topic: string &
      Hint<'for a StreamType, call stream(); a deadline is timeoutMs or parent, and metadata is headers'>,
    bytes: Payload,
    options?: RequestOptions,
  ): Promise<Uint8Array>
  /**
   * Sends the values of `source`, such as `[value]`, and yields those of the handler. An invalid response
   * throws `ERR_SKEIN_INVALID_MESSAGE` in the read loop. Fails like the overload for bytes.
   */
  stream<Given, Out>(
    to: To,
    type: Sendable<Given, Out>,
    source?: StreamSource<Fixed<Given>>,
    options?: StreamOptions,
  ): TypedStream<Out>
  /**
   * Sends the request of a server stream, and yields the responses. The read loop throws
   * `ERR_SKEIN_INVALID_MESSAGE` for an invalid request or response, `ERR_SKEIN_TIMEOUT` after `timeoutMs`, and
   * the errors of the overload for bytes.
   */
  stream<Given, Out>(
    to: To,
    type: StreamType<'server', unknown, Out, Given, never>,
    request: Fixed<Given>,
    options?: StreamOptions,
  ): TypedStream<Out>
  /** Opens a server stream whose input is `void`. */
  stream<Out>(to: To, type: StreamType<'server', unknown, Out, void, never>): TypedStream<Out>
  /** Opens a declared bidirectional stream. It ends when its handler does, or fails after `timeoutMs`. */
  stream<Given, Out>(
    to: To,
    type: StreamType<'bidi', unknown, Out, Given, never>,
    source?: StreamSource<Fixed<Given>>,
    options?: StreamOptions,
  ): TypedStream<Out>
  /** Opens a bidirectional stream. Read the result with `for await`. See `Peer.stream` for the errors. */
  stream(
    to: To,
    topic: string & Hint<"a type with stream: 'server' takes one value, others an iterable">,
    source?: AsyncIterable<Payload>,
    options?: StreamOptions,
  ): MessageStream
  /** Returns a handle to one peer, for repeated sends and for back-pressure: `await peer(to).drain()`. */
  peer(to: To): Peer
  /**
   * Registers the handler of a `message()` type. Its return value is the response. Invalid input never
   * reaches it.
   */
  handle<In, Answered>(
    type: Handleable<In, Answered>,
    // `NoInfer` wraps the whole function type. On the return type alone, it would widen returned literals.
    handler: NoInfer<MessageHandler<In, Answered, HandlerContext & Hint<ContextAdvice>>>,
    options?: HandleOptions,
  ): Registration
  /**
   * Registers the handler of a topic and returns a function that removes it. Throws
   * `ERR_SKEIN_INVALID_OPTION` if the topic already has a handler, or `handler` is a generator function.
   */
  handle(
    topic: string & Hint<'for a StreamType, call handleStream()'>,
    handler: Handler<HandlerContext & Hint<ContextAdvice>>,
    options?: HandleOptions,
  ): Registration
  /** Registers the stream handler of a `message()` type. An invalid input throws in its read loop. */
  handleStream<In, Answered>(
    type: Handleable<In, Answered>,
    handler: NoInfer<MessageStreamHandler<In, Answered, HandlerContext & Hint<ContextAdvice>>>,
    options?: ListenOptions,
  ): Registration
  /** Registers the handler of a server stream: `async function* (request)`. Invalid input never reaches it. */
  handleStream<In, Answered>(
    type: StreamType<'server', In, unknown, never, Answered>,
    handler: NoInfer<ServerStreamHandler<In, Answered, HandlerContext & Hint<ContextAdvice>>>,
    options?: ListenOptions,
  ): Registration
  /** Registers the handler of a declared bidirectional stream. An invalid input throws in its read loop. */
  handleStream<In, Answered>(
    type: StreamType<'bidi', In, unknown, never, Answered>,
    handler: NoInfer<MessageStreamHandler<In, Answered, HandlerContext & Hint<ContextAdvice>>>,
    options?: ListenOptions,
  ): Registration
  /** Registers the stream handler of a topic (one per topic) and returns a function that removes it. */
  handleStream(
    topic: string &
      Hint<"a handler yields its type's output; it gets one value with stream: 'server', and otherwise an iterable">,
    handler: StreamHandler<HandlerContext & Hint<ContextAdvice>>,
    options?: ListenOptions,
  ): Registration
}

/** A `MessageContext` whose headers are optional, for applications that construct contexts themselves. */
export interface ByteContext extends Omit<MessageContext, 'headers'> {
  /** Always present in a context created by a cluster or transport. */
  readonly headers?: MessageHeaders | undefined
}

/** A handler that responds only with bytes, which makes it easy to call directly. */
export type ByteHandler = (
  bytes: BorrowedBytes,
  context: ByteContext,
) => Uint8Array | undefined | void | Promise<Uint8Array | undefined | void>

/** A stream handler that yields only bytes. */
export type ByteStreamHandler = (
  incoming: AsyncIterable<Uint8Array>,
  context: ByteContext,
) => AsyncIterable<Uint8Array> | Promise<void>

/** The bytes-only subset of `Peer`, which an application can implement itself. */
export interface BytePeer extends Pick<Peer, 'writableNeedDrain' | 'drain'> {
  /** Copies a one-way message into the outbox. If it returns false, await `drain()`. */
  send(topic: string, bytes: Uint8Array, options?: SendOptions): boolean
  /** Sends a request and resolves with the response, which the caller may retain. */
  request(topic: string, bytes: Uint8Array, options?: RequestOptions): Promise<Uint8Array>
  /** Opens a bidirectional stream. */
  stream(topic: string, source?: AsyncIterable<Uint8Array>, options?: StreamOptions): MessageStream
}

/**
 * The bytes-only subset of `Messaging`. Codecs and routers need no more, and an application can implement it.
 */
export interface ByteMessaging<To> {
  /** Copies a one-way message into the outbox. If it returns false, await `peer(to).drain()`. */
  send(to: To, topic: string, bytes: Uint8Array, options?: SendOptions): boolean
  /** Sends a request and resolves with the response, which the caller may retain. */
  request(to: To, topic: string, bytes: Uint8Array, options?: RequestOptions): Promise<Uint8Array>
  /** Opens a bidirectional stream and reads `source` as fast as the peer consumes it. */
  stream(to: To, topic: string, source?: AsyncIterable<Uint8Array>, options?: StreamOptions): MessageStream
  /** Returns a handle to one peer, for repeated sends and for back-pressure. */
  peer(to: To): BytePeer
  /** Registers the handler of a topic, which receives borrowed bytes. Returns a function that removes it. */
  handle(topic: string, handler: ByteHandler, options?: HandleOptions): () => void
  /** Registers the stream handler of a topic. Returns a function that removes it. */
  handleStream(topic: string, handler: ByteStreamHandler): () => void
}

/** Copies bytes into new memory, so that a handler can retain them. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  // `Buffer.prototype.slice` would return a view, not a copy.
  return new Uint8Array(bytes)
}
