/** Recognizes the declared errors of a stream, which its handler or an interceptor may throw at any step. */
import { whenDone } from '../../base/platform/now-or-later.js'
import { iteratorOf } from './sources.js'

/** Runs a stream handler or interceptor, and converts each error of it or of its iterable with `declare`. */
export function withDeclaredErrors(run: () => unknown, declare: (thrown: unknown) => unknown): unknown {
  const onError = (error: unknown): never => {
    throw declare(error)
  }
  const onResult = (result: unknown) => {
    if (typeof result !== 'object' || result === null || !(Symbol.asyncIterator in result)) return result
    const iterator = iteratorOf(result as AsyncIterable<unknown>, true)
    // A generator would not pass `return` on before its first step.
    const steps: AsyncIterableIterator<unknown> = {
      [Symbol.asyncIterator]: () => steps,
      next: () => Promise.resolve(iterator.next()).catch(onError),
      return: () => Promise.resolve(iterator.return?.() ?? { done: true, value: undefined }).catch(onError),
    }
    return steps
  }
  return whenDone(run, onResult, onError)
}
