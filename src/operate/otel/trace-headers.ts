/** A context as headers, by the propagator that is registered. */
import { type Context, diag, propagation } from '@opentelemetry/api'
import { encodeHeaders, type MessageHeaders } from '../../messaging/headers.js'

/**
 * What is to be added to `given`; undefined for nothing. Tracing makes no call fail: where there is no room baggage stays behind, and then the rest.
 * Headers that are wrong in themselves are left as they are, for their sender to be told.
 */
export function headersOf(sent: Context, given: MessageHeaders | undefined): MessageHeaders | undefined {
  const all = injected(sent)
  if (Object.keys(all).length === 0 || !areSound(given)) return undefined
  if (areSound({ ...given, ...all })) return all
  const bare = injected(propagation.deleteBaggage(sent))
  const fits = areSound({ ...given, ...bare })
  diag.warn(
    `skein: a message goes without ${fits ? 'baggage' : 'trace context'}, for which its headers have no room`,
  )
  return fits ? bare : undefined
}

function injected(sent: Context): MessageHeaders {
  const headers = {}
  propagation.inject(sent, headers)
  return headers
}

function areSound(headers: MessageHeaders | undefined): boolean {
  try {
    encodeHeaders(headers)
    return true
  } catch {
    return false
  }
}
