/** Encodes a trace context as message headers, using the registered propagator. */
import { type Context, diag, propagation } from '@opentelemetry/api'
import { type MessageHeaders, stringifyHeaders } from '../../messaging/headers.js'

/**
 * Returns `given` with the trace context added. Tracing must not make a call fail: if the headers would
 * exceed their limits, it omits the baggage, and then the whole context. It adds nothing to invalid headers.
 */
export function withTraceContext(
  sent: Context,
  given: MessageHeaders | undefined,
): MessageHeaders | undefined {
  const added = injected(sent)
  if (Object.keys(added).length === 0 || !areValid(given)) return given
  const all = given === undefined || Object.keys(given).length === 0 ? added : { ...given, ...added }
  if (areValid(all)) return all
  const bare = { ...given, ...injected(propagation.deleteBaggage(sent)) }
  const fits = areValid(bare)
  diag.warn(
    `skein: a message is sent without ${fits ? 'baggage' : 'trace context'} because of the header limits`,
  )
  return fits ? bare : given
}

function injected(sent: Context): MessageHeaders {
  const headers = {}
  propagation.inject(sent, headers)
  return headers
}

function areValid(headers: MessageHeaders | undefined): boolean {
  try {
    if (headers !== undefined) stringifyHeaders(headers)
    return true
  } catch {
    return false
  }
}
