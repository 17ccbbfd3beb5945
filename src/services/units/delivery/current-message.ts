/** Exposes the current message's headers on the context. A unit handles one message at a time. */
import { type MessageHeaders, NO_HEADERS } from '../../../messaging/headers.js'

export interface HeaderContext {
  headers: MessageHeaders
}

/** Sets the headers while `handle` runs. A message without headers allocates no promise. */
export function withHeaders<T>(
  context: HeaderContext,
  headers: MessageHeaders,
  handle: () => T | Promise<T>,
): T | Promise<T> {
  return headers === NO_HEADERS ? handle() : showing(context, headers, handle)
}

async function showing<T>(
  context: HeaderContext,
  headers: MessageHeaders,
  handle: () => T | Promise<T>,
): Promise<T> {
  context.headers = headers
  try {
    return await handle()
  } finally {
    context.headers = NO_HEADERS
  }
}
