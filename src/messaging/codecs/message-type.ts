/** A topic with the types of what is sent to it and of what is answered: said once, and used by both ends. */
import { InvalidOptionError } from '../../options/invalid-option.js'
import { Reader } from '../../options/reader.js'
import { isAsked } from '../dispatch/message-context.js'
import { checkTopic } from '../dispatch/topics.js'
import type { Handler, MessageContext } from '../messaging.js'
import { InvalidMessageError, refusedInput } from './invalid-message.js'
import { type Coding, codingOf, type Shape } from './shape.js'

export interface MessageOptions<In = unknown, Out = unknown, Given = In, Answered = Out> {
  /** Of what is sent; checked where it arrives. Default: JSON, unchecked. */
  readonly input?: Shape<In, Given> | undefined
  /** Of what is answered; checked where it arrives. Default: JSON, unchecked. */
  readonly output?: Shape<Out, Answered> | undefined
}

/**
 * Handlers get an `In`, and whoever asks gets an `Out`. `Given` and `Answered` are what the other end hands in: the same, unless a schema fills in
 * defaults or converts.
 */
export interface MessageType<In = unknown, Out = unknown, Given = In, Answered = Out> {
  readonly topic: string
  readonly input: Coding<In, Given>
  readonly output: Coding<Out, Answered>
}

/** The type says what a value must be, and not the value what the type is. */
export type Fixed<T> = [T][T extends unknown ? 0 : never]

/** A message type, as whoever sends it needs it. */
export type Sendable<Given, Out = unknown> = MessageType<unknown, Out, Given, never>

/** A message type, as whoever handles it needs it. */
export type Handleable<In, Answered> = MessageType<In, unknown, never, Answered>

/** What it returns is the answer to a request; of a message it is ignored. */
export type MessageHandler<In, Answered> = (
  value: In,
  context: MessageContext,
) => Answered | Promise<Answered>

/**
 * Names a topic with its types. It stands for the topic wherever one is taken, and values stand for bytes. An input that does not fit reaches no handler:
 * whoever asked gets `ERR_SKEIN_INVALID_MESSAGE`. Throws `ERR_SKEIN_INVALID_OPTION`.
 *
 * ```ts
 * const getOrder = message<{ id: string }, Order>('order.get', { input: z.object({ id: z.string() }) })
 * cluster.handle(getOrder, ({ id }) => orders.find(id))
 * const order = await cluster.request('b', getOrder, { id: '7' })
 * ```
 */
export function message<In = unknown, Out = unknown, Given = In, Answered = Out>(
  topic: string,
  options: MessageOptions<In, Out, Given, Answered> = {},
): MessageType<In, Out, Given, Answered> {
  checkTopic(topic)
  new Reader(options, '', ['input', 'output'], new Map())
  const input = codingOf(options.input, topic, 'input')
  return Object.freeze({ topic, input, output: codingOf(options.output, topic, 'output') })
}

/** As the code below the public types has them. */
export type AnyMessageType = MessageType<unknown, unknown, never, never>

/** Of what is no string. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function typeOf(type: AnyMessageType): MessageType {
  if (typeof type?.input?.encode === 'function') return type as MessageType
  if (typeof type !== 'object' || type === null) checkTopic(type as unknown as string)
  throw new InvalidOptionError('topic', type, 'a string, or what message() returns')
}

/** `ask` gets the topic and the bytes. */
export async function askTyped(
  given: AnyMessageType,
  value: unknown,
  ask: (topic: string, bytes: Uint8Array) => Promise<Uint8Array>,
): Promise<unknown> {
  const type = typeOf(given)
  return readAnswer(type, await ask(type.topic, type.input.encode(value)))
}

/** The value in an answer. Throws, or rejects with, `ERR_SKEIN_INVALID_MESSAGE`. */
export function readAnswer({ topic, output }: MessageType, bytes: Uint8Array): unknown {
  return output.read(bytes, (issues, cause) => {
    const what = `the answer to ${JSON.stringify(topic)} is invalid`
    const error = new InvalidMessageError(what, issues, 'The request was handled', cause)
    return Object.assign(error, { topic, maybeHandled: true })
  })
}

/** Calls `take` with the input in `bytes`, unless that is invalid: then it throws, or rejects. */
export function withInput<T>(
  { topic, input }: MessageType,
  bytes: Uint8Array,
  take: (value: unknown) => T,
): T | Promise<T> {
  const value = input.read(bytes, (issues, cause) => refusedInput(topic, issues, cause))
  return value instanceof Promise ? value.then(take) : take(value)
}

/** The bytes of what a handler has returned. */
export function answerOf(
  type: MessageType,
  result: unknown,
): Uint8Array | undefined | Promise<Uint8Array | undefined> {
  if (typeof (result as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function')
    return Promise.resolve(result).then((late) => answerOf(type, late))
  return result === undefined ? undefined : type.output.encode(result)
}

export function handlerOf(type: MessageType, handler: MessageHandler<unknown, unknown>): Handler {
  if (typeof handler !== 'function') throw new InvalidOptionError('handler', handler, 'a function')
  return (bytes, context) => {
    const result = withInput(type, bytes, (value) => handler(value, context))
    // What nobody has asked for need not be something that can be sent.
    return isAsked(context) ? answerOf(type, result) : (result as undefined)
  }
}
