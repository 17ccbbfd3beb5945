/** Checks the kind of the argument in which a public call takes its options. */
import { InvalidOptionError } from './invalid-option.js'
import { spellingOf } from './spelling.js'

/** For each kind of bare value, the options that it may have been meant for, most likely first. */
const LIKELY_NAMES: Readonly<Record<string, readonly string[]>> = {
  number: [
    ...['shards', 'timeoutMs', 'ttlMs', 'failAfterMs', 'afterMs', 'quorumSize', 'stableAfterMs'],
    ...['intervalMs', 'keepMs', 'downMs', 'concurrency', 'bufferMax', 'seed'],
  ],
  string: [
    'listen',
    'name',
    'address',
    'role',
    'group',
    'path',
    'prefix',
    'key',
    'lane',
    'strategy',
    'encoding',
    'after',
  ],
  boolean: ['readOnly', 'receipt', 'oneWay', 'includeSelf', 'idempotent', 'onePerGroup'],
  function: ['validate', 'where', 'factory', 'run', 'onFault', 'onConflict'],
}

/** A lower number is no lifetime of a lease, but an index, as from `Array.from(paths, fileLease)`. */
const TTL_MIN_MS = 100

/** The most option names that a message lists. */
const LISTED_NAMES_MAX = 4

/** The advice for a callback that is passed to a call with a promise. */
export const AWAIT_IT = 'This call takes no callback: await its result'

function likelyName(value: unknown, known: readonly string[]): string | undefined {
  const name = LIKELY_NAMES[typeof value]?.find((one) => known.includes(one))
  return name === 'ttlMs' && Number(value) < TTL_MIN_MS ? undefined : name
}

function expectedObject(value: unknown, known: readonly string[]): string {
  const names = likelyName(value, known) ?? known.slice(0, LISTED_NAMES_MAX).join(', ')
  return names === '' ? 'an object' : `an object, such as { ${names} }`
}

/** The error for a value in the place of options. `callbackAdvice` names the call that suits a function. */
export function notOptions(
  value: unknown,
  known: readonly string[],
  callbackAdvice?: string,
  path = 'options',
): InvalidOptionError {
  const advice = typeof value === 'function' && callbackAdvice !== undefined ? `. ${callbackAdvice}` : ''
  return new InvalidOptionError(path, value, expectedObject(value, known) + advice)
}

/** The option names of the calls that have warned. */
const warned = new Set<string>()

/** The warning never quotes the value, which may be a secret. */
function warnOfIgnored(value: unknown, known: readonly string[]): void {
  const call = known.join()
  if (warned.has(call)) return
  warned.add(call)
  const kind = Array.isArray(value) ? 'an array' : `a ${typeof value}`
  process.emitWarning(
    `${kind} in the place of options is ignored. Pass ${expectedObject(value, known)}. If map, forEach or an event emitter passes that argument, call through an arrow function that omits it`,
    { type: 'SkeinWarning', code: 'SKEIN_OPTIONS_IGNORED' },
  )
}

/**
 * Checks a value that is no options object. A function throws `ERR_SKEIN_INVALID_OPTION`, because its work
 * would be skipped, unless it has options as properties, like a class with static methods. The caller ignores
 * any other value. That causes a warning, unless the value is falsy, as from `condition && { … }`, or a `true`
 * that suits no option of the call, such as the `isBinary` that a WebSocket gives a listener.
 */
export function checkKind(value: unknown, known: readonly string[], callbackAdvice?: string): void {
  if (typeof value === 'object' || !value) return
  if (value === true && likelyName(value, known) === undefined) return
  if (typeof value !== 'function') warnOfIgnored(value, known)
  else if (!known.some((name) => name !== 'name' && name in value))
    throw notOptions(value, known, callbackAdvice)
}

/** For a call that refuses unknown keys. Returns an empty object instead of a value that is ignored. */
export function optionsObject<T>(value: T, known: readonly string[]): T {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value
  if (typeof value === 'function') throw notOptions(value, known)
  if (value) warnOfIgnored(value, known)
  return {} as T
}

/** Drops the index or key that `map` and `forEach` pass as `options`. Their collection is the `next` argument. */
export function withoutIndex<T>(options: T, next: unknown): T | undefined {
  if (typeof next !== 'object' || next === null || typeof options === 'object') return options
  const isCollection = Symbol.iterator in next || Object.hasOwn(next, options as PropertyKey)
  return isCollection ? undefined : options
}

/**
 * Returns the options, or an empty object for `null`. Throws `ERR_SKEIN_INVALID_OPTION`. `next` is the argument
 * after the options, for `withoutIndex`.
 */
export type OptionsCheck = <T>(options: T, next?: unknown) => T

/** Creates the check of a call that ignores unrelated keys. It refuses a function and misspelled names. */
export function optionsCheck<T>(
  names: Readonly<Record<keyof T, true>>,
  callbackAdvice?: string,
): OptionsCheck {
  const checkSpelling = spellingOf(names)
  const known = Object.keys(names)
  return (options, next) => {
    if (typeof options === 'object') checkSpelling(options)
    else checkKind(withoutIndex(options, next), known, callbackAdvice)
    return options ?? ({} as typeof options)
  }
}

/**
 * Creates a method that also serves as a listener, to which an emitter or a promise may pass any value. It
 * runs `check` only if it is called on an object that has it as `name`, and not for the name of a signal.
 */
export function listenerMethod<Options, Result>(
  name: string,
  check: (options: unknown) => void,
  run: (options?: Options) => Result,
): (options?: Options) => Result {
  function method(this: Readonly<Record<string, unknown>> | undefined, options?: Options): Result {
    if (typeof options === 'object') return run(options ?? undefined)
    const isSignal = typeof options === 'string' && /^SIG[A-Z\d]+$/.test(options)
    if (this?.[name] === method && !isSignal) check(options)
    return run()
  }
  return Object.assign(method, { bind: bindWithoutThis })
}

/** A bound method is a listener too, so it must not see its object. */
function bindWithoutThis(this: () => unknown, _object: unknown, ...given: unknown[]): unknown {
  return Function.prototype.bind.call(this, undefined, ...given)
}
