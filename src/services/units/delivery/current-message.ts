/** Exposes the current message's headers on the context. A unit handles one message at a time. */

import { type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { type MessageHeaders, NO_HEADERS } from '../../../messaging/headers.js'

export interface HeaderContext {
  headers: MessageHeaders
}

/** Sets the headers until `handle` has finished. */
export function withHeaders<T>(
  context: HeaderContext,
  headers: MessageHeaders,
  handle: () => NowOrLater<T>,
): NowOrLater<T> {
  if (headers === NO_HEADERS) return handle()
  context.headers = headers
  return whenDone(
    handle,
    (answer) => {
      context.headers = NO_HEADERS
      return answer
    },
    (error) => {
      context.headers = NO_HEADERS
      throw error
    },
  )
}
