/** Encodes a trace context as message headers, using the registered propagator. */
import { type Context, diag, propagation } from '@opentelemetry/api'
import { encodeHeaders, type MessageHeaders } from '../../messaging/headers.js'

/**
 * Returns the headers to add to `given`, if any. Tracing must not make a call fail: if the headers would
 * exceed their limits, it omits the baggage, and then the whole context. It adds nothing to invalid headers.
 */
export function headersOf(sent: Context, given: MessageHeaders | undefined): MessageHeaders | undefined {
  const all = injected(sent)
  if (Object.keys(all).length === 0 || !areValid(given)) return undefined
  if (areValid({ ...given, ...all })) return all
  const bare = injected(propagation.deleteBaggage(sent))
  const fits = areValid({ ...given, ...bare })
  diag.warn(
    `skein: a message is sent without ${fits ? 'baggage' : 'trace context'} because of the header limits`,
  )
  return fits ? bare : undefined
}

function injected(sent: Context): MessageHeaders {
  const headers = {}
  propagation.inject(sent, headers)
  return headers
}

function areValid(headers: MessageHeaders | undefined): boolean {
  try {
    encodeHeaders(headers)
    return true
  } catch {
    return false
  }
}
