/**
 * The messaging API, as a cluster and a standalone transport both have it. Bytes or texts in, bytes out; with a `message()` type in place of the topic, values.
 *
 * Delivery: within the ordinary lane of one pair of incarnations messages arrive once and in the order of their sending, also
 * across reconnects. A message above `largeMessageBytes` travels on the large lane,
 * in chunks that take turns with those of others: it may be overtaken, also by a later large one. What cannot be delivered
 * is a dead letter with its reason; whether its last part had arrived may then be unknown.
 */
import type { Address, Uid } from '../core/model/address.js'
import type { DataLane } from '../transport/transport.js'
import type { Payload } from './bytes.js'
import type { Fixed, Handleable, MessageHandler, Sendable } from './codecs/message-type.js'
import type { MessageHeaders } from './headers.js'
import type { ListenOptions, Registration } from './registration.js'

declare const borrowed: unique symbol

/**
 * Bytes in a receive buffer: valid until the handler that was given them returns, or for an asynchronous one until its first
 * `await`. `copyBytes` makes them yours, as `lendBytes: false` does for all. With `debugPoison` they are overwritten (0xDB) as soon as they are no longer valid.
 */
export type BorrowedBytes = Uint8Array & { readonly [borrowed]: true }

/** The other end of an association. */
export interface Sender {
  readonly uid: Uid
  readonly nodeId: string
  readonly address: Address
}

/** What is known of a message besides its bytes. */
export interface MessageContext {
  readonly from: Sender
  readonly topic: string
  readonly lane: DataLane
  /** As they were sent, or as interceptors have left them; empty where there are none. */
  readonly headers: MessageHeaders
  /** Of a request or a stream: aborted when its sender has given it up, or is gone. Of a message: never. */
  readonly signal: AbortSignal
  /** Of a message that came by a session: which, and its number there, from 1. */
  readonly session?: SessionPlace | undefined
}

export interface SessionPlace {
  readonly id: string
  readonly sequence: number
}

/** Answers a request with what it returns; of a message the result is ignored. What it throws becomes `ERR_SKEIN_REMOTE_ERROR`. */
export type Handler = (
  bytes: BorrowedBytes,
  context: MessageContext,
) => Payload | undefined | void | Promise<Payload | undefined | void>

/**
 * Chunks in, chunks out; they are the receiver's to keep. Their bytes stay in order, but where a chunk begins and ends is not kept:
 * long ones are cut, small ones may arrive together. Either side may end first; leaving a loop early cancels the stream. A handler
 * that is done and has not begun to read ends it too. What it throws becomes `ERR_SKEIN_REMOTE_ERROR` at the opener's end.
 */
export type StreamHandler = (
  incoming: AsyncIterable<Uint8Array>,
  context: MessageContext,
) => AsyncIterable<Payload> | Promise<void>

export interface SendOptions {
  /** Default: by size. `large` keeps a message from delaying small ones; a message too long for the ordinary lane always takes it. */
  readonly lane?: DataLane | undefined
  /** Texts that go along, for `context.headers` and for interceptors; at most 8 KiB. */
  readonly headers?: MessageHeaders | undefined
}

export interface RequestOptions extends SendOptions {
  /** Default 10_000. */
  readonly timeoutMs?: number | undefined
  /** Gives the request up: the handler's signal is aborted, and the promise rejects with `ERR_SKEIN_ABORTED`. */
  readonly signal?: AbortSignal | undefined
}

export interface StreamOptions {
  /** As those of a message. */
  readonly headers?: MessageHeaders | undefined
  /** Cancels the stream, with `ERR_SKEIN_ABORTED`. */
  readonly signal?: AbortSignal | undefined
}

/** The other half of a stream that this side has opened. Leaving its loop early cancels both directions. Unread, it holds the handler up. */
export interface MessageStream extends AsyncIterable<Uint8Array> {
  /** Resolves when the peer's reader has taken all that `source` gave, or its handler has ended; rejects with what broke the stream. */
  readonly sent: Promise<void>
  /** Breaks both directions; the handler's signal is aborted. */
  cancel(reason?: string): void
}

/** A peer under one name: saves the look-up where many messages go to one. */
export interface Peer {
  /** Queues a value; returns and throws as for bytes. */
  send<Given>(type: Sendable<Given>, value: Fixed<Given>, options?: SendOptions): boolean
  /**
   * Queues a message. True while the outbox is below its high-water mark; false asks for `drain`. The bytes are copied.
   * Throws `ERR_SKEIN_OUTBOX_FULL`, `ERR_SKEIN_FRAME_TOO_LARGE`, `ERR_SKEIN_CLOSED`; then nothing was queued.
   */
  send(topic: string, bytes: Payload, options?: SendOptions): boolean
  /** Resolves with the answer as a value. Rejects as for bytes, and with `ERR_SKEIN_INVALID_MESSAGE`. */
  request<Given, Out>(type: Sendable<Given, Out>, value: Fixed<Given>, options?: RequestOptions): Promise<Out>
  /**
   * Resolves with the answer, which is the caller's to keep. Rejects with `ERR_SKEIN_UNREACHABLE`, `_QUARANTINED`, `_TIMEOUT`,
   * `_NO_HANDLER`, `_BUSY`, `_REMOTE_ERROR`, `_ABORTED`, `_OUTBOX_FULL`, `_CLOSED`. `error.maybeHandled` says whether it may have been handled.
   */
  request(topic: string, bytes: Payload, options?: RequestOptions): Promise<Uint8Array>
  /**
   * Opens a stream; `source` is read as fast as the peer takes it. Throws `ERR_SKEIN_OUTBOX_FULL`, `_ABORTED`, `_CLOSED`; then nothing was
   * opened. The stream breaks with `_NO_HANDLER`, `_BUSY`, `_REMOTE_ERROR`, `_STREAM_RESET`, `_ABORTED`, `_UNREACHABLE`, `_QUARANTINED`, `_CLOSED`.
   */
  stream(topic: string, source?: AsyncIterable<Payload>, options?: StreamOptions): MessageStream
  /** The outbox is above its high-water mark. */
  readonly writableNeedDrain: boolean
  /** Resolves once the outbox is below its low-water mark, or the peer is given up. */
  drain(): Promise<void>
}

export type DeadLetterReason =
  | 'unreachable'
  | 'quarantined'
  | 'left'
  | 'peerReset'
  | 'closed'
  | 'noHandler'
  | 'outboxFull'
  | 'refused'
  | 'unhandled'
  | 'expired'
  | 'replaced'

/** A message that was not delivered, or not known to be. */
export interface DeadLetter {
  readonly type: 'deadLetter'
  readonly reason: DeadLetterReason
  /** The other end: whom it was for or, with `noHandler` and `refused`, whom it came from. */
  readonly peer: Sender
  /** Empty where messages are only counted. */
  readonly topic: string
  readonly bytes: number
  /** Messages this event stands for: 1, or what is left after `deadLettersEventsMax` of one incident. */
  readonly count: number
  /** True when it had left this node: it may have been delivered all the same. */
  readonly maybeDelivered: boolean
}

/** `To` names a peer: a member in a cluster, an address on a standalone transport, or the `from` of a message anywhere. */
export interface Messaging<To> {
  /** Queues a value of a `message()` type, without an answer; returns and throws as for bytes. */
  send<Given>(to: To, type: Sendable<Given>, value: Fixed<Given>, options?: SendOptions): boolean
  /**
   * Queues bytes, which are copied, or a text, without an answer. False asks for `peer(to).drain()`. Of what does not arrive a `deadLetter` event tells.
   * Throws `ERR_SKEIN_OUTBOX_FULL`, `_FRAME_TOO_LARGE`, `_NOT_MEMBER`, `_CLOSED`; then nothing was queued.
   */
  send(to: To, topic: string, bytes: Payload, options?: SendOptions): boolean
  /** Asks with a value of a `message()` type, and resolves with the answer as a value. Rejects as for bytes, and with `ERR_SKEIN_INVALID_MESSAGE`. */
  request<Given, Out>(
    to: To,
    type: Sendable<Given, Out>,
    value: Fixed<Given>,
    options?: RequestOptions,
  ): Promise<Out>
  /**
   * Asks with bytes or a text, and resolves with bytes to keep: `text(answer)` and `json(answer)` read them. Rejects with `ERR_SKEIN_UNREACHABLE`,
   * `_QUARANTINED`, `_TIMEOUT` (after 10 s by default), `_NO_HANDLER`, `_BUSY`, `_REMOTE_ERROR`, `_ABORTED`, `_OUTBOX_FULL`, `_NOT_MEMBER`, `_CLOSED`;
   * `error.maybeHandled` says whether it may have been handled.
   */
  request(to: To, topic: string, bytes: Payload, options?: RequestOptions): Promise<Uint8Array>
  /** Opens a stream in both directions: `source` is read as fast as the peer takes it, and the result is read with `for await`. Fails as `Peer.stream`. */
  stream(to: To, topic: string, source?: AsyncIterable<Payload>, options?: StreamOptions): MessageStream
  /** One peer, for many messages and for back-pressure: `await peer(to).drain()`. */
  peer(to: To): Peer
  /** Handles the values of a `message()` type, and answers with what `handler` returns. What is invalid does not reach it. */
  handle<In, Answered>(
    type: Handleable<In, Answered>,
    // Around the whole function: around its answer alone, the literals in what it returns would be widened.
    handler: NoInfer<MessageHandler<In, Answered>>,
    options?: ListenOptions,
  ): Registration
  /**
   * Handles the messages and requests of a topic. The bytes are lent until `handler` returns or first awaits: see `copyBytes`. One handler per topic;
   * throws `ERR_SKEIN_INVALID_OPTION` for a second. Returns what takes it away again.
   */
  handle(topic: string, handler: Handler, options?: ListenOptions): Registration
  /** Handles the streams of a topic: `handler` reads their chunks, and yields its own. One per topic; returns what takes it away again. */
  handleStream(topic: string, handler: StreamHandler, options?: ListenOptions): Registration
}

/** A context as a program may make one by hand: without headers. */
export interface ByteContext extends Omit<MessageContext, 'headers'> {
  /** Every context of a cluster or a transport has them. */
  readonly headers?: MessageHeaders | undefined
}

/** A handler that answers with bytes alone, so that a program can call it by hand. */
export type ByteHandler = (
  bytes: BorrowedBytes,
  context: ByteContext,
) => Uint8Array | undefined | void | Promise<Uint8Array | undefined | void>

/** The same for streams. */
export type ByteStreamHandler = (
  incoming: AsyncIterable<Uint8Array>,
  context: ByteContext,
) => AsyncIterable<Uint8Array> | Promise<void>

/** A peer as far as bytes go: what a program can implement by hand. */
export interface BytePeer extends Pick<Peer, 'writableNeedDrain' | 'drain'> {
  /** Queues bytes, which are copied, without an answer. False asks for `drain`. */
  send(topic: string, bytes: Uint8Array, options?: SendOptions): boolean
  /** Asks with bytes, and resolves with bytes to keep. */
  request(topic: string, bytes: Uint8Array, options?: RequestOptions): Promise<Uint8Array>
  /** Opens a stream in both directions. */
  stream(topic: string, source?: AsyncIterable<Uint8Array>, options?: StreamOptions): MessageStream
}

/** Messaging as far as bytes go: what stands on it needs no more, and a program can implement it by hand. Clusters and transports take texts and values, too. */
export interface ByteMessaging<To> {
  /** Queues bytes, which are copied, without an answer. False asks for `peer(to).drain()`. */
  send(to: To, topic: string, bytes: Uint8Array, options?: SendOptions): boolean
  /** Asks with bytes, and resolves with bytes to keep. */
  request(to: To, topic: string, bytes: Uint8Array, options?: RequestOptions): Promise<Uint8Array>
  /** Opens a stream in both directions: `source` is read as fast as the peer takes it. */
  stream(to: To, topic: string, source?: AsyncIterable<Uint8Array>, options?: StreamOptions): MessageStream
  /** One peer, for many messages and for back-pressure. */
  peer(to: To): BytePeer
  /** Handles the messages and requests of a topic; their bytes are lent. Returns what takes it away again. */
  handle(topic: string, handler: ByteHandler): () => void
  /** Handles the streams of a topic. Returns what takes it away again. */
  handleStream(topic: string, handler: ByteStreamHandler): () => void
}

/** A copy that stays: of lent bytes, of a Buffer, of any. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  // Not `slice`: that of a Buffer copies nothing.
  return new Uint8Array(bytes)
}
