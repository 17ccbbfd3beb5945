/** Validates the arguments of `broadcast()` and builds its rate limit error. */

import { SkeinError } from '../../base/errors.js'
import { text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'

const broadcastName = text(CORE_LIMITS.broadcastNameBytesMax)

/** Throws `InvalidOptionError`. */
export function checkBroadcast(name: unknown, bytes: unknown): void {
  broadcastName(name, 'name')
  const { broadcastBytesMax } = CORE_LIMITS
  if (!(bytes instanceof Uint8Array) || bytes.length > broadcastBytesMax) {
    const given = bytes instanceof Uint8Array ? `${bytes.length} bytes` : bytes
    throw new InvalidOptionError(
      'bytes',
      given,
      `a Uint8Array or a string of at most ${broadcastBytesMax} bytes`,
    )
  }
}

export function broadcastsFull(roomInMs: number): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_BROADCASTS_FULL',
    `${CORE_LIMITS.broadcastsMax} broadcasts of this node are still in flight; nothing was sent. Retry in ${Math.ceil(roomInMs)} ms`,
    { retryable: true },
  )
}
