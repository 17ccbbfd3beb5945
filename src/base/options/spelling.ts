/** Refuses unknown event names. */
import { InvalidOptionError } from './invalid-option.js'
import { intendedName, nearest } from './nearest.js'

/** Throws `ERR_SKEIN_INVALID_OPTION` for an unknown event type. */
export function refuseUnknownEvent(type: unknown, known: readonly string[]): void {
  if (known.includes(type as string)) return
  const near = typeof type === 'string' ? (intendedName(type, known) ?? nearest(type, known)) : undefined
  const expectation = near === undefined ? `one of ${known.join(', ')}` : `${near} (no event has this name)`
  throw new InvalidOptionError('type', type, expectation)
}
