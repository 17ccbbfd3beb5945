import { isStrayPromise, notBooleanText } from '../core/model/boolean-result.js'

/** Returns a function that passes a callback's results on, and warns of the first promise or missing one. */
export function resultWarning(callback: string, consequence: string): <T>(result: T) => T {
  let hasWarned = false
  return (result) => {
    if ((isStrayPromise(result) || result === undefined || result === null) && !hasWarned) {
      hasWarned = true
      process.emitWarning(
        `${callback} ${notBooleanText(result)}, so ${consequence}. Return a boolean on every path`,
        {
          type: 'SkeinWarning',
          code: 'SKEIN_NOT_BOOLEAN',
        },
      )
    }
    return result
  }
}
