/** The check of handlers that take single messages. */
import { refusal } from './invalid-option.js'

/** Throws `ERR_SKEIN_INVALID_OPTION` for a generator function, whose body would never run. */
export function refuseGenerator(handler: unknown, path = 'handler'): void {
  if (!String(Object(handler)[Symbol.toStringTag]).endsWith('GeneratorFunction')) return
  const expected = 'a plain or async function. Only handleStream() sends the values that a generator yields'
  throw refusal(path, '(a generator function)', expected)
}
