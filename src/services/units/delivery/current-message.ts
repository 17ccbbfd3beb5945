/** What a context says of the message that is being handled. There is one at a time, so the context itself can say it. */
import { type MessageHeaders, NO_HEADERS } from '../../../messaging/headers.js'

export interface InHand {
  headers: MessageHeaders
}

/** Within the turn of the message. One without headers costs no promise. */
export function withHeaders<T>(
  context: InHand,
  headers: MessageHeaders,
  handle: () => T | Promise<T>,
): T | Promise<T> {
  return headers === NO_HEADERS ? handle() : showing(context, headers, handle)
}

async function showing<T>(
  context: InHand,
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
