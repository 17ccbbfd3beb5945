/** The rule for the options of every public call: they are an object or absent, and an unknown name throws. */
import { constants } from 'node:os'
import { type InvalidOptionError, NO_OPTIONS, refusal, refuseUnknownKeys } from './invalid-option.js'
import { intendedName } from './nearest.js'

/** For each kind of bare value, the options that it may have been meant for, most likely first. */
const LIKELY_NAMES: Readonly<Record<string, readonly string[]>> = {
  number: [
    ...['shards', 'timeoutMs', 'ttlMs', 'failAfterMs', 'afterMs', 'quorumSize', 'stableAfterMs'],
    ...['intervalMs', 'keepMs', 'downMs', 'concurrency', 'bufferMax', 'seed'],
  ],
  string: [
    ...['listen', 'name', 'address', 'role', 'group', 'path', 'prefix'],
    ...['key', 'lane', 'strategy', 'encoding', 'after'],
  ],
  boolean: ['readOnly', 'receipt', 'oneWay', 'includeSelf', 'idempotent', 'onePerGroup'],
  function: ['validate', 'where', 'factory', 'run', 'onFault', 'onConflict'],
  AbortSignal: ['signal'],
  Date: ['timeoutMs'],
  Map: ['headers', 'metadata'],
  Headers: ['headers'],
}

/** The most option names that a message lists. */
const LISTED_NAMES_MAX = 4

/** The advice for a callback that is passed to a call with a promise. */
export const AWAIT_IT = 'This call takes no callback: await its result'

const ADVICE: Readonly<Record<string, string>> = {
  number: 'If map or forEach passes this index, call through an arrow function',
  Promise: 'Await it first',
}

/** Returns `Object` for a literal or an instance of the program's own class, and otherwise the name of the type. */
function kindOf(value: unknown): string {
  if (typeof value !== 'object') return typeof value
  if (value === null) return 'null'
  if (Object.getPrototypeOf(value) === Object.prototype) return 'Object'
  // A polyfill may have no tag.
  if ('aborted' in value && 'addEventListener' in value) return 'AbortSignal'
  if (typeof Object(value).then === 'function') return 'Promise'
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1)
  return tag === 'Module' ? 'Object' : tag
}

/** False for a primitive, a function, and a built-in object such as an array, a signal, a `Map` or a promise. */
export function isOptionsObject(value: unknown): value is object {
  return kindOf(value) === 'Object'
}

/** The error for a value in the place of options. `callbackAdvice` names the call that suits a function. */
export function notOptions(
  value: unknown,
  known: readonly string[],
  callbackAdvice?: string,
): InvalidOptionError {
  const kind = kindOf(value)
  const names =
    LIKELY_NAMES[kind]?.find((name) => known.includes(name)) ?? known.slice(0, LISTED_NAMES_MAX).join(', ')
  const advice = kind === 'function' ? callbackAdvice : ADVICE[kind]
  // A string or an object may hold a secret.
  const isHidden = kind === 'string' || (typeof value === 'object' && value !== null)
  return refusal(
    'options',
    isHidden ? `(${kind})` : value,
    (known.length === 0 ? NO_OPTIONS : `an object, such as { ${names} }`) + (advice ? `. ${advice}` : ''),
  )
}

/**
 * Checks only the kind of the options, and returns an empty object if they are absent. `condition && { … }` gives
 * absent options, except for 0, which may be a timeout or an index.
 */
export function optionsObject<T>(
  given: T,
  known: readonly string[],
  callbackAdvice?: string,
): NonNullable<T> {
  if (isOptionsObject(given)) return given
  if (given === undefined || given === null || given === false || given === '') return {} as NonNullable<T>
  throw notOptions(given, known, callbackAdvice)
}

/** True for the context of a handler, unit or entity, also for one that a test has built. */
export function isHandlerContext(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || !('signal' in value)) return false
  return typeof Object(value).remainingMs === 'function' || ('from' in value && 'topic' in value)
}

/** A subscriber's context has no signal. A copy of a context has lost its getters, and with them its signal. */
function isSubscriberContext(value: object): boolean {
  return 'from' in value && 'topic' in value && 'certificate' in value
}

/**
 * Applies the rule, and returns the options or an empty object. A handler's context is valid in a call that takes
 * its `signal` or its `headers`. Throws `ERR_SKEIN_INVALID_OPTION`.
 */
export function checkOptions<T>(given: T, known: readonly string[], callbackAdvice?: string): NonNullable<T> {
  // As in `fetch`, a controller stands for `{ signal }`.
  if (given instanceof AbortController && known.includes('signal')) return given
  const options = optionsObject(given, known, callbackAdvice)
  if (!isHandlerContext(options) && !isSubscriberContext(options)) refuseUnknownKeys(options, known, '')
  else if (!known.includes('signal') && !known.includes('headers'))
    throw refusal('options', "(a handler's context)", `an object, such as { ${known[0]} }`)
  return options
}

/** Returns the options, or an empty object if they are absent. Throws `ERR_SKEIN_INVALID_OPTION`. */
export type OptionsCheck = <T>(options: T) => NonNullable<T>

/** Creates the check of one call. The compiler checks that `names` is complete. */
export function optionsCheck<T>(
  names: Readonly<Record<keyof T, true>>,
  callbackAdvice?: string,
): OptionsCheck {
  const known = Object.keys(names)
  return (options) => checkOptions(options, known, callbackAdvice)
}

/**
 * For a call without options whose relatives have some. `extra` is the argument after its last one. An index from
 * `map` passes, because it cannot be mistaken for an option here.
 */
export function refuseOptions(extra: unknown): void {
  if (typeof extra !== 'object') return
  refuseUnknownKeys(optionsObject(extra, []), [], '')
}

/** Like `refuseOptions`, for a call that returns a promise. */
export async function withoutOptions(extra: unknown, call: () => Promise<void>): Promise<void> {
  refuseOptions(extra)
  return call()
}

/** True for what a listener gets from `process`, an `EventTarget` or a rejected promise. */
export function isEventArgument(value: unknown): boolean {
  if (typeof value === 'string') return Object.hasOwn(constants.signals, value)
  return value instanceof Event || kindOf(value) === 'Error' || value instanceof Error
}

/**
 * Creates a method that also serves as a listener. An emitter or a promise may pass it any value. So unless the
 * program calls it on its object, only a value that names one of the `known` options counts as options.
 */
export function listenerMethod<Options, Result>(
  name: string,
  known: readonly (keyof Options & string)[],
  run: (options: Options) => Promise<Result>,
): (options?: Options) => Promise<Result> {
  const namesOption = (given: unknown) =>
    isOptionsObject(given) &&
    (known.some((option) => option in given) || Object.keys(given).some((key) => intendedName(key, known)))
  function method(this: Readonly<Record<string, unknown>> | undefined, given?: Options): Promise<Result> {
    const isOptions = this?.[name] === method ? !isEventArgument(given) : namesOption(given)
    return run(checkOptions(isOptions ? given : undefined, known, AWAIT_IT))
  }
  return Object.assign(method, { bind: bindWithoutThis })
}

/** A bound method is a listener too, so it must not see its object. */
function bindWithoutThis(this: () => unknown, _object: unknown, ...given: unknown[]): unknown {
  return Function.prototype.bind.call(this, undefined, ...given)
}
