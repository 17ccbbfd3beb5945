/** Streams of `message()` values: the opener sends inputs, and the handler yields outputs. */

import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { andThen } from '../../base/platform/now-or-later.js'
import type { Payload } from '../bytes.js'
import { isSource, responsesOf } from '../dispatch/results.js'
import type { LazySource } from '../dispatch/sources.js'
import { withDeclaredErrors } from '../dispatch/stream-errors.js'
import { DECLARERS } from '../dispatch/topics.js'
import { copyHeaders } from '../headers.js'
import { invalidAnswer, refusedInput, refusedRequest } from '../invalid-message.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { resolveCall } from '../requests/parent.js'
import { IncomingHalf } from '../streams/incoming.js'
import { isAsyncIterable, type OpenOptions } from '../streams/stream.js'
import type { MessageContext, MessageStream, StreamHandler, StreamOptions } from '../types.js'
import {
  type AnyMessageType,
  type AnyStreamType,
  isStreamType,
  type MessageType,
  type StreamType,
  typeOf,
} from './message-type.js'
import { payloadOf, type Refuse, readRange } from './shape.js'
import { type Origin, ValueChunks } from './value-chunks.js'
import type { Framing, ReadValue } from './value-framing.js'
import { ValueReader } from './value-reader.js'

/**
 * A `MessageStream` of values. An undecodable value throws `CodecError` in the read loop and cancels the
 * stream.
 */
export interface TypedStream<Out> extends AsyncIterable<Out> {
  /** Resolves when the peer has read all of `source`. */
  readonly sent: Promise<void>
  /** Cancels both directions. */
  cancel(reason?: string): void
}

/** The values that the opener of a stream sends, such as an array or an async generator. */
export type StreamSource<Value> = AsyncIterable<Value> | (Iterable<Value> & object)

/** Reads the opener's values from `incoming`, and yields its own. */
export type MessageStreamHandler<In, Answered, Context = MessageContext> = (
  incoming: AsyncIterable<In>,
  context: Context,
) => AsyncIterable<Answered> | Promise<AsyncIterable<Answered> | void>

/** Yields the responses to the one request of a server stream. */
export type ServerStreamHandler<In, Answered, Context = MessageContext> = (
  request: In,
  context: Context,
) => StreamSource<Answered> | Promise<StreamSource<Answered>>

/** The topic parameter of the implementations of `stream` and `handleStream`. */
export type StreamTopic = string | AnyMessageType | AnyStreamType

type Open = (topic: string, chunks: AsyncIterable<Payload> | undefined, options: OpenOptions) => MessageStream

/** Errors in the framing name the codec `message`. Errors in a value name the codec of its message type. */
function framingOf({ topic }: MessageType | StreamType, bytesMax: number): Framing {
  return { codecName: 'message', topic, bytesMax }
}

/** Opens a stream of bytes for a string topic, and one of values for a message type. Validate `options` first. */
export function openStream<Stream>(
  given: StreamTopic,
  source: unknown,
  options: StreamOptions | undefined,
  bytesMax: number,
  open: Open,
): Stream {
  const own = readOptions(given, options ?? {})
  if (isStreamType(given)) return openDeclared(given, framingOf(given, bytesMax), source, own, open) as Stream
  if (typeof given === 'string')
    return open(given, source as AsyncIterable<Payload> | undefined, own) as Stream
  const type = typeOf(given as AnyMessageType)
  const framing = framingOf(type, bytesMax)
  const stream = open(type.topic, chunksOfSource(type, framing, source), own)
  return typedStream(stream, () => new ValueReader(framing, stream, answerReader(type), 'atOnce')) as Stream
}

function answerReader({ topic, output }: MessageType | StreamType): ReadValue<unknown> {
  const refuse: Refuse = (issues, cause) => invalidAnswer(topic, issues, cause)
  return (bytes, from, to) => readRange(output, bytes, from, to, refuse)
}

/** Copies the options, because a router's stream may wait for an instance, or move to another. */
function readOptions(given: StreamTopic, { headers, signal, parent, timeoutMs }: StreamOptions): OpenOptions {
  const inherited = resolveCall(
    { signal, parent, timeoutMs },
    typeof given === 'object' && given !== null ? given : String(given),
  )
  const isEndless =
    timeoutMs === Number.POSITIVE_INFINITY && inherited.timeoutMs === MESSAGING_LIMITS.timeoutMsMax
  return {
    headers: copyHeaders(headers),
    signal: inherited.signal,
    timeoutMs: isEndless ? undefined : inherited.timeoutMs,
  }
}

function openDeclared(
  type: StreamType,
  framing: Framing,
  input: unknown,
  options: OpenOptions,
  open: Open,
): TypedStream<unknown> {
  const { topic } = type
  let failure: { readonly error: unknown } | undefined
  const onDiscarded = (error: unknown) => {
    failure = { error }
  }
  const chunks =
    type.stream === 'server' ? chunksOfRequest(type, framing, input) : chunksOfSource(type, framing, input)
  const stream = open(topic, chunks, { ...options, onDiscarded })
  const readAnswer = answerReader(type)
  const read: ReadValue<unknown> = (bytes, from, to) => {
    // One chunk can hold thousands of values, which would delay a timeout or a cancellation.
    if (failure !== undefined) throw failure.error
    return readAnswer(bytes, from, to)
  }
  const values = new ValueReader(framing, stream, read, 'atOnce')
  return typedStream(stream, () => values)
}

export function typedStream<Out>(stream: MessageStream, iterate: () => AsyncIterator<Out>): TypedStream<Out> {
  return {
    get sent() {
      return stream.sent
    },
    cancel: (reason) => stream.cancel(reason),
    [Symbol.asyncIterator]: iterate,
  }
}

function chunksOfSource(
  type: MessageType | StreamType,
  framing: Framing,
  source: unknown,
): AsyncIterable<Payload> | undefined {
  if (source === undefined) return undefined
  if (isSource(source))
    return new ValueChunks(framing, (value) => payloadOf(type.input, value), source, 'opener')
  const expected =
    "an array or async iterable; pass one value as [value], or declare the type with stream: 'server'"
  throw new InvalidOptionError('source', source, expected)
}

/** Encodes the request at once, so that the caller may change the value afterwards. */
function chunksOfRequest(
  { topic, input }: StreamType,
  framing: Framing,
  request: unknown,
): AsyncIterable<Payload> {
  if (isAsyncIterable(request) || String(Object(request)[Symbol.toStringTag]) === 'Generator') {
    const expected = `one value, because ${JSON.stringify(topic)} is declared with stream: 'server'. To send many, declare stream: 'bidi'`
    throw new InvalidOptionError('request', request, expected)
  }
  const bytes = new Uint8Array(input.encode(request))
  return new ValueChunks(framing, () => bytes, [bytes], 'opener')
}

type AnyStreamHandler = (input: never, context: MessageContext) => unknown

/** Adapts a typed stream handler to bytes. */
export function streamHandlerOf(
  type: MessageType | StreamType,
  given: AnyStreamHandler,
  bytesMax: number,
): StreamHandler {
  if (typeof given !== 'function') throw new InvalidOptionError('handler', given, 'a function')
  const { output } = type
  const framing = framingOf(type, bytesMax)
  const { conform, declare } = output
  const encode = (value: unknown) => payloadOf(output, value)
  const conformed = conform && ((value: unknown) => andThen(conform(value), encode))
  const respond: Respond = (values, of) => new ValueChunks(framing, conformed ?? encode, values, of)
  const isServer = isStreamType(type) && type.stream === 'server'
  const handler = isServer
    ? ofRequest(type, framing, given, respond)
    : ofValues(type, framing, given, respond)
  if (declare === undefined) return handler
  const declaring: StreamHandler = (incoming, context) =>
    withDeclaredErrors(() => handler(incoming, context), declare) as ReturnType<StreamHandler>
  DECLARERS.set(declaring, declare)
  return declaring
}

/** Turns a handler's values into chunks. */
type Respond = (values: LazySource, of: Origin) => AsyncIterable<Uint8Array>

function ofRequest(
  type: StreamType,
  framing: Framing,
  handler: AnyStreamHandler,
  respond: Respond,
): StreamHandler {
  return (incoming, context) =>
    respond(async () => {
      const request = await readRequest(type, framing, incoming)
      // A handler that listens for the abort would miss one that preceded it.
      return context.signal.aborted ? [] : responsesOf(type.topic, await handler(request as never, context))
    }, 'lazyHandler')
}

function ofValues(
  type: MessageType | StreamType,
  framing: Framing,
  handler: AnyStreamHandler,
  respond: Respond,
): StreamHandler {
  const refuse: Refuse = (issues, cause) => refusedInput(type.topic, issues, cause)
  const read: ReadValue<unknown> = (bytes, from, to) => readRange(type.input, bytes, from, to, refuse)
  return (incoming, context) => {
    const isDeclared = type.stream !== undefined
    if (isDeclared && incoming instanceof IncomingHalf) incoming.endsWithHandler = true
    const result = handler(new ValueReader(framing, incoming, read, 'inOrder') as never, context)
    if (isSource(result)) return respond(result, 'handler')
    // An interceptor can await this promise, to learn when the handler has finished.
    if (!isDeclared)
      return Promise.resolve(result).then((late) =>
        isSource(late) ? respond(late, 'handler') : (late as undefined),
      )
    // The handler may reject before the stream asks for its first response.
    Promise.resolve(result).catch(() => {})
    return respond(async () => responsesOf(type.topic, await result), 'handler')
  }
}

/** Waits for the end of the input, as gRPC does, so that no further value is dropped silently. */
async function readRequest(
  { topic, input }: StreamType,
  framing: Framing,
  incoming: AsyncIterable<Uint8Array>,
): Promise<unknown> {
  const refuse: Refuse = (issues, cause) => refusedRequest(topic, issues, cause)
  const wrongCount = (count: string) =>
    refuse([{ message: `a server stream takes one request, but the caller sent ${count}`, path: [] }])
  let request: Uint8Array | undefined
  const read: ReadValue<Uint8Array> = (bytes, from, to) => bytes.subarray(from, to)
  for await (const bytes of new ValueReader(framing, incoming, read, 'inOrder')) {
    if (request !== undefined) throw wrongCount('more')
    request = bytes
  }
  if (request === undefined) throw wrongCount('none')
  return input.read(request, refuse)
}
