/** The errors and size check of requests to an arbiter's store. */

import { SkeinError } from '../../base/errors.js'
import type { ErrorFactory } from '../../discovery/discovery.js'
import { ARBITER_LIMITS } from './limits.js'

export function arbiterErrors(description: string): ErrorFactory {
  return {
    failed: (reason, message, cause) =>
      new SkeinError('ERR_SKEIN_ARBITER', `${description}: ${message}`, {
        cause,
        retryable: reason === 'unavailable',
      }),
    aborted: ({ reason }) =>
      new SkeinError('ERR_SKEIN_ABORTED', `${description}: the request was aborted`, {
        cause: reason,
        retryable: true,
      }),
  }
}

/** Reports a conflict. Throws if the write may have conflicted with another attempt of itself. */
export function conflict(mayBeRepeated: boolean, errors: ErrorFactory): undefined {
  if (!mayBeRepeated) return undefined
  throw errors.failed(
    'unavailable',
    'a response to a write was lost, so its outcome is unknown. Read the value again',
  )
}

/** Encodes a value as UTF-8. Throws if it is too large. */
export function valueBytes(value: string, errors: ErrorFactory): Buffer {
  const { valueBytesMax } = ARBITER_LIMITS
  const bytes = Buffer.from(value)
  if (bytes.length <= valueBytesMax) return bytes
  throw errors.failed(
    'tooMuch',
    `the value has ${bytes.length} bytes, and the limit is ${valueBytesMax}. Nothing was written. Use fewer members, or shorter node IDs and roles`,
  )
}
