/** Decides which payloads the fast path of `PeerLink` writes straight into the outbox. */
import { utf8BytesMax } from '../../base/platform/utf8.js'
import type { Payload } from '../bytes.js'
import { MESSAGING_LIMITS } from '../limits.js'

/** Above any frame size, and a small integer, which keeps the fast path free of floating point. */
const NEEDS_GENERAL_PATH = 2 ** 29

/** An upper bound on the size of a payload, if the fast path can write it. */
export function inPlaceBytesMax(payload: Payload): number {
  if (typeof payload !== 'string') return payload instanceof Uint8Array ? payload.length : NEEDS_GENERAL_PATH
  return payload.length <= MESSAGING_LIMITS.inPlaceTextLengthMax ? utf8BytesMax(payload) : NEEDS_GENERAL_PATH
}
