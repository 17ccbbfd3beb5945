/** Checks the application's callbacks that answer yes or no. */
import { isAsyncFunction } from 'node:util/types'
import { isStrayPromise, notBooleanText } from '../boolean-result.js'
import { callable } from './checks.js'
import { refusal } from './invalid-option.js'

const EXPECTED = 'a synchronous function, but it returns a promise'

/** Throws `ERR_SKEIN_INVALID_OPTION` for anything but a function that is not declared as async. */
export function refuseAsync(callback: unknown, path: string): void {
  if (isAsyncFunction(callable()(callback, path))) throw refusal(path, callback, EXPECTED)
}

/**
 * Returns the predicate in a form that throws `ERR_SKEIN_INVALID_OPTION` for a promise, which would count as true.
 * An async function is refused at once.
 */
export function synchronous<Given extends unknown[], Result>(
  predicate: (...given: Given) => Result,
  path: string,
): (...given: Given) => Result {
  refuseAsync(predicate, path)
  return (...given) => {
    const result = predicate(...given)
    if (isStrayPromise(result)) throw refusal(path, predicate, EXPECTED)
    return result
  }
}

/** Returns the answer of `callback`. Throws for a promise or a missing answer, where a guess would be unsafe. */
export function requireAnswer(result: unknown, callback: string): boolean {
  if (!isStrayPromise(result) && result !== undefined && result !== null) return Boolean(result)
  throw new TypeError(`${callback} ${notBooleanText(result)}. Return a boolean on every path`)
}
