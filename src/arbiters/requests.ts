/** The errors, deadlines and size check of requests to an arbiter's store. */
import type { ErrorFactory } from '../discovery/discovery.js'
import { SkeinError } from '../errors.js'
import { forgetAbort, whenAborted } from '../options/signals.js'
import { ARBITER_LIMITS } from './limits.js'

/** The abort reason of `withDeadline`, which distinguishes a timeout from the caller's own signal. */
class Timeout extends Error {}

export function arbiterErrors(description: string): ErrorFactory {
  const failed: ErrorFactory['failed'] = (reason, message, cause) =>
    new SkeinError('ERR_SKEIN_ARBITER', `${description}: ${message}`, {
      cause,
      retryable: reason === 'unavailable',
    })
  return {
    failed,
    aborted: ({ reason }) =>
      reason instanceof Timeout
        ? failed('unavailable', `${reason.message}. Check that the server is running and reachable`)
        : new SkeinError('ERR_SKEIN_ABORTED', `${description}: the request was aborted`, {
            cause: reason,
            retryable: true,
          }),
  }
}

/** Runs `task` with a signal that fires after `timeoutMs`, or when the caller's signal does. */
export async function withDeadline<T>(
  timeoutMs: number,
  signal: AbortSignal | undefined,
  task: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController()
  const abort = () => controller.abort(signal?.reason)
  if (signal?.aborted) abort()
  else whenAborted(signal, abort)
  const timer = setTimeout(
    () => controller.abort(new Timeout(`no response within ${timeoutMs} ms`)),
    timeoutMs,
  )
  try {
    return await task(controller.signal)
  } finally {
    clearTimeout(timer)
    forgetAbort(signal, abort)
  }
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
