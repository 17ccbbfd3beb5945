/** The options that handlers and subscribers share, and their validation. */
import { abortSignal, integer } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import type { ListenOptions } from '../registration.js'
import { FLOW_LIMITS } from './limits.js'
import type { Retry } from './session-retry.js'

/** How a session repeats a message whose handler throws. */
export interface RetryOptions {
  /**
   * The most calls for one message, including the first. It may be `Infinity`, and always is for a durable session
   * without `onUndelivered`. Default: 15.
   */
  readonly attempts?: number | undefined
  /** The delay before the first retry, up to an hour. It doubles with each further one. Default: 100. */
  readonly backoffMinMs?: number | undefined
  /** The longest delay, up to an hour. Default: 5,000. */
  readonly backoffMaxMs?: number | undefined
}

/** The options of `handle`. */
export interface HandleOptions extends ListenOptions {
  /**
   * The most calls that run at once, 1 to 16,384. The handler then has its own ordered, bounded queue and its own
   * back-pressure, so other topics can overtake it. By default, each call starts on arrival.
   */
  readonly concurrency?: number | undefined
  /**
   * If the handler throws for a message of a session, the session pauses and repeats it. After the last attempt,
   * the sender's `onUndelivered` gets it. Other messages are never repeated. Default: true.
   */
  readonly retry?: boolean | RetryOptions | undefined
}

export interface HandlerSettings {
  readonly concurrency?: number | undefined
  /** Undefined selects the default policy. */
  readonly retry?: Retry | undefined
}

export const HANDLE_NAMES = namesOf<HandleOptions>({ signal: true, concurrency: true, retry: true })
const RETRY_NAMES = namesOf<RetryOptions>({ attempts: true, backoffMinMs: true, backoffMaxMs: true })
const HOUR_MS = 3_600_000

export const concurrencyCheck = integer(1, FLOW_LIMITS.concurrencyMax)

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function readHandleOptions(
  reader: Reader,
): HandlerSettings & { readonly signal: AbortSignal | undefined } {
  return {
    signal: reader.optional('signal', abortSignal, undefined),
    concurrency: reader.optional('concurrency', concurrencyCheck, undefined),
    retry: reader.optional('retry', readRetry, undefined),
  }
}

function readRetry(value: unknown, path: string): Retry | undefined {
  const defaults = FLOW_LIMITS.retry
  if (typeof value === 'boolean') return value ? undefined : false
  if (typeof value !== 'object')
    throw new InvalidOptionError(path, value, 'true, false or { attempts, backoffMinMs, backoffMaxMs }')
  const reader = new Reader(value, `${path}.`, RETRY_NAMES)
  const count = (given: unknown, name: string) =>
    given === Number.POSITIVE_INFINITY ? given : integer(1, Number.MAX_SAFE_INTEGER)(given, name)
  const maxMs = reader.optional('backoffMaxMs', integer(1, HOUR_MS), undefined)
  const backoffMinMs = reader.optional('backoffMinMs', integer(1, maxMs ?? HOUR_MS), defaults.backoffMinMs)
  return {
    attempts: reader.optional('attempts', count, defaults.attempts),
    backoffMinMs,
    backoffMaxMs: maxMs ?? Math.max(backoffMinMs, defaults.backoffMaxMs),
  }
}
