/** Checks the results of application callbacks that must return a boolean. */

/** Also handles the promise's rejection, which would otherwise end the process. */
export function isStrayPromise(result: unknown): boolean {
  if (typeof (result as Partial<PromiseLike<unknown>> | undefined)?.then !== 'function') return false
  ;(result as PromiseLike<unknown>).then(undefined, () => {})
  return true
}

/** Like `Boolean`, but false for a promise. */
export function isAffirmative(result: unknown): boolean {
  return !isStrayPromise(result) && Boolean(result)
}

export function notBooleanText(result: unknown): string {
  const other = result === undefined || result === null ? 'nothing' : `a value of type ${typeof result}`
  return `returned ${isStrayPromise(result) ? 'a promise' : other} instead of true or false`
}
