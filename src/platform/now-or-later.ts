/** Chains work that may be synchronous or asynchronous, without a promise for the synchronous case. */

export type NowOrLater<T> = T | Promise<T>

/** Like `Promise.try(task).then(onValue, onError)`, but synchronous unless `task` returns a promise. */
export function whenDone<T, R>(
  task: () => T | PromiseLike<T>,
  onValue: (value: T) => NowOrLater<R>,
  onError: (error: unknown) => NowOrLater<never>,
): NowOrLater<R> {
  let result: T | PromiseLike<T>
  try {
    result = task()
  } catch (error) {
    return onError(error)
  }
  if (typeof result === 'string' || typeof (result as Partial<PromiseLike<T>> | null)?.then !== 'function')
    return onValue(result as T)
  return Promise.resolve(result).then(onValue, onError)
}
