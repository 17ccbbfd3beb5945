/** Chains work that may be synchronous or asynchronous, without a promise for the synchronous case. */

export type NowOrLater<T> = T | Promise<T>

/** Like `Promise.try(task).then(onValue, onError)`, but synchronous unless `task` returns a promise. */
export function whenDone<T, R>(
  task: () => T | PromiseLike<T>,
  onValue: (value: T) => NowOrLater<R>,
  onError: (error: unknown) => NowOrLater<NoInfer<R>>,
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

/** Like `value.then(next)`, but synchronous unless `value` is a promise. */
export function andThen<T, R>(value: NowOrLater<T>, next: (value: T) => NowOrLater<R>): NowOrLater<R> {
  return value instanceof Promise ? value.then(next) : next(value)
}
