/** Combines handlers for `message()` types into the single `handle` of a unit or entity. */

import { callable, flag } from '../../base/options/checks.js'
import { refuseGenerator } from '../../base/options/generator.js'
import type { Hint } from '../../base/options/hint.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { Reader } from '../../base/options/reader.js'
import type { NowOrLater } from '../../base/platform/now-or-later.js'
import { isBytes, isThenable } from '../../messaging/bytes.js'
import {
  answerOf,
  type Handleable,
  type MessageType,
  typeOf,
  withOutputRules,
} from '../../messaging/codecs/message-type.js'
import { payloadOf, type Refuse, readRange } from '../../messaging/codecs/shape.js'
import { firstName, nameEnd, noteUnitType } from '../../messaging/dispatch/subject.js'
import { UNIT_TOPIC } from '../../messaging/dispatch/topics.js'
import { refusedInput } from '../../messaging/invalid-message.js'
import { noteHandler, resumeTurn } from '../../messaging/turns/running-turn.js'
import type { HandlerContext } from '../../messaging/types.js'
import { withInPlace } from './delivery/in-place.js'
import { type DeepReadonly, markReadOnly } from './state/read-only.js'
import type { UnitAnswer, UnitContext } from './unit.js'

/** A message type with its handler, for `dispatch`. `Given` lists the handler's arguments after the value. */
export interface MessageCase<Given extends unknown[] = []> {
  /** The accepted message type. */
  readonly type: MessageType
  /** Receives only values that `type` has validated. */
  readonly handler: (value: never, ...given: Given) => unknown
  /** True if the handler does not modify the state. */
  readonly readOnly?: boolean | undefined
}

/** The arguments of a handler after the value. With `ReadOnly`, it cannot modify the state. */
type HandlerArguments<Given extends unknown[], ReadOnly> = [ReadOnly] extends [true]
  ? Given extends [infer State, infer Context]
    ? [state: DeepReadonly<State>, context: Context]
    : Given
  : Given

/** Outside the options of a unit, the compiler cannot infer `Given`, and allows only the value as a parameter. */
type StateHint<Given> = Given extends []
  ? Hint<'to receive a state, call dispatch(on(type, handler)) inside the options that declare it'>
  : unknown

/**
 * Pairs a message type with a handler, for `dispatch`. The handler's result is the response. It receives
 * `(value, state, context)` wherever there is a state, and `(value, context)` in a `{ run, handle }`
 * singleton. Throws `ERR_SKEIN_INVALID_OPTION`.
 */
export function on<In, Answered, Given extends unknown[] = []>(
  type: Handleable<In, Answered>,
  handler: StateHint<Given> & NoInfer<(value: In, ...given: Given) => Answered | Promise<Answered>>,
): MessageCase<Given>
/** With `readOnly: true`, the handler gets a frozen copy of the saved state, and nothing is serialized. */
export function on<In, Answered, Given extends unknown[] = [], ReadOnly extends boolean = false>(
  type: Handleable<In, Answered>,
  handler: StateHint<Given> &
    NoInfer<
      (
        value: In,
        ...given: HandlerArguments<Given, ReadOnly>
      ) => Answered | DeepReadonly<Answered> | Promise<Answered | DeepReadonly<Answered>>
    >,
  options: { readonly readOnly?: ReadOnly | undefined },
): MessageCase<Given>
export function on(
  type: Handleable<unknown, unknown>,
  handler: AnyCase['handler'],
  options: object = {},
): AnyCase {
  callable()(handler, 'handler')
  refuseGenerator(handler)
  const readOnly = new Reader(options, '', ['readOnly']).optional('readOnly', flag, false)
  return { type: typeOf(type), handler, readOnly }
}

type Timed = Pick<HandlerContext, 'remainingMs'>

/** The arguments of `handle` other than the bytes. */
type Beside<Args extends unknown[]> = Args extends [
  infer State,
  Uint8Array,
  infer Context extends UnitContext,
]
  ? [state: State, context: Context & Timed]
  : Args extends [Uint8Array, UnitContext]
    ? [context: UnitContext & Timed]
    : []

/**
 * Creates the `handle` of a unit, singleton or entity that receives `message()` types. An invalid or unknown
 * message reaches no handler: the caller gets `ERR_SKEIN_INVALID_MESSAGE`, and the unit keeps running. Throws
 * `ERR_SKEIN_INVALID_OPTION`.
 *
 * ```ts
 * handle: dispatch(
 *   on(add, (item) => items.push(item)),
 *   on(list, () => items),
 * )
 * ```
 */
export function dispatch<Args extends unknown[] = [bytes: Uint8Array]>(
  ...cases: MessageCase<Beside<Args>>[]
): (...args: Args) => UnitAnswer | Promise<UnitAnswer> {
  const byTopic = tableOf(cases as readonly unknown[] as readonly AnyCase[])
  const canBorrow = cases.every(({ type }) => type.input.borrows === false)
  const handle = withInPlace<(...args: Args) => NowOrLater<UnitAnswer>>(
    (...args) => callCase(byTopic, args, answerOf),
    canBorrow ? (...args) => callCase(byTopic, args, payloadAnswerOf) : undefined,
  )
  markReadOnly(
    handle,
    cases.flatMap(({ type, readOnly }) => (readOnly ? type.topic : [])),
  )
  return handle
}

function callCase(
  byTopic: ReadonlyMap<string, AnyCase>,
  args: readonly unknown[],
  encode: typeof payloadAnswerOf,
): NowOrLater<UnitAnswer> {
  // A hosted unit has its state first, which may be bytes too.
  const bytesAt = args.length > 1 && isBytes(args[1]) ? 1 : 0
  const bytes = args[bytesAt] as Uint8Array
  const topic = firstName(bytes)
  const found = byTopic.get(topic ?? '')
  if (found === undefined) throw noHandlerError(topic?.slice(0, SHOWN_TOPIC_MAX), [...byTopic.keys()])
  const { type, handler } = found
  // Speed: a typed state always has three arguments, which need no array.
  const invoke = (value: never) =>
    args.length === 3
      ? handler(value, args[1 - bytesAt], args[2])
      : handler(value, ...args.filter((_, at) => at !== bytesAt))
  const take = (args.length === 1 ? handler : invoke) as (value: unknown) => unknown
  const refuse: Refuse = (issues, cause) => refusedInput(type.topic, issues, cause)
  const value = readRange(type.input, bytes, nameEnd(bytes), bytes.length, refuse)
  return encode(type, value instanceof Promise ? value.then(resumeTurn(take)) : take(value))
}

/** Like `answerOf`, but JSON stays a string. */
function payloadAnswerOf(type: MessageType, result: unknown): NowOrLater<UnitAnswer> {
  if (isThenable(result)) return Promise.resolve(result).then((late) => payloadAnswerOf(type, late))
  return result === undefined ? undefined : payloadOf(type.output, result)
}

/** Truncates an unknown topic in errors, because untyped bytes can look like a long topic. */
const SHOWN_TOPIC_MAX = 128

type AnyCase = MessageCase<unknown[]>

function tableOf(cases: readonly AnyCase[]): ReadonlyMap<string, AnyCase> {
  if (cases.length === 0) throw new InvalidOptionError('cases', cases, 'at least one on(type, handler)')
  const byTopic = new Map<string, AnyCase>()
  for (const one of cases) {
    if (typeof one?.handler !== 'function')
      throw new InvalidOptionError('cases', one, 'what on(type, handler) returns')
    const { topic } = typeOf(one.type)
    if (byTopic.has(topic)) throw new InvalidOptionError('cases', topic, 'one handler for each topic')
    byTopic.set(topic, { ...one, handler: withOutputRules(one.type.output, one.handler) })
    noteUnitType(topic)
    noteHandler(one.handler)
  }
  return byTopic
}

/** A final error. With `RequestDeclined` the sender would retry until the deadline, and block later messages. */
function noHandlerError(topic: string | undefined, known: readonly string[]): Error {
  const what = topic === undefined ? 'plain bytes' : JSON.stringify(topic)
  const message = `it has no handler for ${what}, only for ${known.map((one) => JSON.stringify(one)).join(', ')}`
  return refusedInput(topic ?? UNIT_TOPIC, [{ message, path: [] }])
}
