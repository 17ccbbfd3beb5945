/** `withCodec`: wraps a byte messaging API so that it sends and receives values. */

import { refuseOptions } from '../base/options/argument.js'
import { refuseGenerator } from '../base/options/generator.js'
import { type Codec, decodeValue, encodeValue } from './codecs/codec.js'
import { type TypedStream, typedStream } from './codecs/typed-stream.js'
import { decodeStream, encodeStream, MESSAGE_BYTES_MAX } from './codecs/value-stream.js'
import { readsAtOnce } from './dispatch/lending.js'
import { isSource } from './dispatch/results.js'
import type { HandleOptions } from './flow/handle-options.js'
import { NO_HEADERS } from './headers.js'
import type {
  ByteContext,
  ByteMessaging,
  MessageContext,
  RequestOptions,
  SendOptions,
  StreamOptions,
} from './messaging.js'

/**
 * A `Handler` for values.
 */
export type TypedHandler<In, Out> = (
  value: In,
  context: MessageContext,
) => Out | undefined | void | Promise<Out | undefined | void>

/** A `StreamHandler` for values. */
export type TypedStreamHandler<In, Out> = (
  incoming: AsyncIterable<In>,
  context: MessageContext,
) => AsyncIterable<Out> | Promise<void>

/**
 * `Messaging` for values: `In` is the type of messages and requests, `Out` the type of responses.
 *
 * A call fails with `CodecError` if its value cannot be encoded or its response cannot be decoded. If the
 * receiver cannot decode a message, it skips the handler and emits `handlerFailed`; a request then rejects
 * with `ERR_SKEIN_REMOTE_ERROR`.
 */
export interface TypedMessaging<To, In, Out> {
  /**
   * Sends a one-way message. If it returns false, await `peer(to).drain()` on the wrapped cluster or
   * transport.
   */
  send(to: To, topic: string, value: In, options?: SendOptions): boolean
  /** Sends a request and resolves with the decoded response. */
  request(to: To, topic: string, value: In, options?: RequestOptions): Promise<Out>
  /** Opens a bidirectional stream of values. Value boundaries are preserved. */
  stream(to: To, topic: string, source?: AsyncIterable<In>, options?: StreamOptions): TypedStream<Out>
  /**
   * Registers a handler and returns a function that removes it. A result of `undefined` is sent as zero
   * bytes.
   */
  handle(topic: string, handler: TypedHandler<In, Out>, options?: HandleOptions): () => void
  /** Registers a stream handler that reads and yields values. Returns a function that removes it. */
  handleStream(topic: string, handler: TypedStreamHandler<In, Out>): () => void
}

/** Wraps a cluster or transport to use one codec on all topics. For a type per topic, use `message()`. */
export function withCodec<To, T>(messaging: ByteMessaging<To>, codec: Codec<T>): TypedMessaging<To, T, T>
/** Wraps a cluster or transport with separate codecs for requests and responses. */
export function withCodec<To, In, Out>(
  messaging: ByteMessaging<To>,
  codec: Codec<In>,
  answers: Codec<Out>,
): TypedMessaging<To, In, Out>
export function withCodec<To, T>(
  messaging: ByteMessaging<To>,
  codec: Codec<T>,
  answers: Codec<T> = codec,
): TypedMessaging<To, T, T> {
  return new CodecMessaging(messaging, codec, answers)
}

class CodecMessaging<To, In, Out> implements TypedMessaging<To, In, Out> {
  readonly #messaging: ByteMessaging<To>
  readonly #requestCodec: Codec<In>
  readonly #responseCodec: Codec<Out>
  /** Undefined for a custom `ByteMessaging`, which gets the default. */
  readonly #bytesMax: number | undefined

  constructor(messaging: ByteMessaging<To>, requestCodec: Codec<In>, responseCodec: Codec<Out>) {
    this.#messaging = messaging
    this.#requestCodec = requestCodec
    this.#responseCodec = responseCodec
    this.#bytesMax = Reflect.get(messaging, MESSAGE_BYTES_MAX)
  }

  send(to: To, topic: string, value: In, options?: SendOptions): boolean {
    return this.#messaging.send(to, topic, encodeValue(this.#requestCodec, topic, value), options)
  }

  async request(to: To, topic: string, value: In, options?: RequestOptions): Promise<Out> {
    const bytes = encodeValue(this.#requestCodec, topic, value)
    return decodeValue(this.#responseCodec, topic, await this.#messaging.request(to, topic, bytes, options))
  }

  stream(to: To, topic: string, source?: AsyncIterable<In>, options?: StreamOptions): TypedStream<Out> {
    const chunks =
      source === undefined ? undefined : encodeStream(this.#requestCodec, topic, source, this.#bytesMax)
    const stream = this.#messaging.stream(to, topic, chunks, options)
    return typedStream(stream, () => decodeStream(this.#responseCodec, topic, stream, this.#bytesMax))
  }

  handle(topic: string, handler: TypedHandler<In, Out>, options?: HandleOptions): () => void {
    refuseGenerator(handler)
    const encode = (answer: Out | undefined | void): Uint8Array | undefined =>
      answer === undefined ? undefined : encodeValue(this.#responseCodec, topic, answer as Out)
    const byteHandler = (bytes: Uint8Array, context: ByteContext) => {
      const answer = handler(decodeValue(this.#requestCodec, topic, bytes), withHeaders(context))
      return answer instanceof Promise ? answer.then(encode) : encode(answer)
    }
    return this.#messaging.handle(
      topic,
      this.#requestCodec.borrows === false ? readsAtOnce(byteHandler) : byteHandler,
      options,
    )
  }

  handleStream(topic: string, handler: TypedStreamHandler<In, Out>, extra?: unknown): () => void {
    refuseOptions(extra)
    return this.#messaging.handleStream(topic, (incoming, context) => {
      const outgoing = handler(
        decodeStream(this.#requestCodec, topic, incoming, this.#bytesMax),
        withHeaders(context),
      )
      const encode = (values: unknown) =>
        isSource(values)
          ? encodeStream(this.#responseCodec, topic, values as AsyncIterable<Out>, this.#bytesMax, true)
          : values
      return (
        isSource(outgoing) ? encode(outgoing) : Promise.resolve(outgoing).then(encode)
      ) as typeof outgoing & AsyncIterable<Uint8Array>
    })
  }
}

/** Adds empty headers to a context from a custom `ByteMessaging`, which may omit them. */
function withHeaders(context: ByteContext): MessageContext {
  if (context.headers !== undefined) return context as MessageContext
  const { from, topic, lane, signal } = context
  return { ...context, from, topic, lane, signal, headers: NO_HEADERS }
}
