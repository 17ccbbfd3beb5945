/** Validates the options of a single message, request or stream. Calls without options skip these checks. */

import { AWAIT_IT, optionsCheck } from '../base/options/argument.js'
import { abortSignal } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import type { Handled } from '../membership/model/handled.js'
import { callTimeout, timeoutCheck } from './check-options.js'
import { about } from './failures.js'
import { copyHeaders, type StoredContext } from './headers.js'
import type { RequestOptions, SendOptions, StreamOptions } from './types.js'

export const SEND_NAMES = { lane: true, headers: true } as const
export const REQUEST_NAMES = { ...SEND_NAMES, timeoutMs: true, signal: true, parent: true } as const

/** The options that several kinds of call have in common. Headers are validated when they are encoded. */
interface CommonOptions {
  readonly lane?: unknown
  readonly timeoutMs?: unknown
  readonly attemptTimeoutMs?: unknown
  readonly signal?: unknown
}

/** Throws `ERR_SKEIN_INVALID_OPTION` for an invalid value. */
export function checkCallValues({ lane, timeoutMs, attemptTimeoutMs, signal }: CommonOptions): void {
  if (typeof lane === 'string' && lane !== 'large' && lane !== 'ordinary')
    throw new InvalidOptionError('lane', lane, "'ordinary' or 'large'")
  if (timeoutMs !== undefined) callTimeout(timeoutMs, 'timeoutMs')
  if (attemptTimeoutMs !== undefined) timeoutCheck(attemptTimeoutMs, 'attemptTimeoutMs')
  if (signal !== undefined) abortSignal(signal, 'signal')
}

/** Creates the check of one kind of call from its option names. Run it before anything is queued. */
export function callCheck<Options extends object>(
  names: Readonly<Record<keyof Options, true>>,
): (options: Options | undefined, topic: string | { readonly topic: string }) => Options {
  const checkOptions = optionsCheck(names, 'timeoutMs' in names ? AWAIT_IT : undefined)
  return (given, topic) => {
    try {
      const options = checkOptions(given)
      checkCallValues(options)
      return options
    } catch (error) {
      throw about(error, undefined, typeof topic === 'string' ? topic : topic.topic, false)
    }
  }
}

/** Speed: true for the usual options of a request, which need no further check. */
export function hasOnlyTimeout(options: CallOptions): boolean {
  if (typeof options !== 'object' || options === null) return false
  for (const name in options) if (name !== 'timeoutMs') return false
  // The loop does not see the getters of a class.
  const { lane, timeoutMs, attemptTimeoutMs, signal, headers, parent, key, idempotent } = options
  if (headers !== undefined || parent !== undefined || key !== undefined || idempotent !== undefined)
    return false
  if (lane !== undefined || attemptTimeoutMs !== undefined || signal !== undefined) return false
  // A `Date` or a `Map` has no keys either.
  if (timeoutMs === undefined) return options.constructor === Object
  return typeof timeoutMs === 'number' && (timeoutMs | 0) === timeoutMs && timeoutMs > 0
}

export const checkSend = callCheck<SendOptions>(SEND_NAMES)
export const checkRequest = callCheck<RequestOptions>(REQUEST_NAMES)
export const STREAM_NAMES = { headers: true, timeoutMs: true, signal: true, parent: true } as const
export const checkStream = callCheck<StreamOptions>(STREAM_NAMES)

/** The options of all kinds of call. */
export interface CallOptions extends RequestOptions {
  readonly key?: string | undefined
  readonly idempotent?: boolean | undefined
  readonly attemptTimeoutMs?: number | undefined
}

/** Copies the options and headers of a call that may wait or be retried, since the caller can reuse its objects. */
export function copyOptions<Options extends CallOptions>(
  options: Options,
): { -readonly [Name in keyof Options]: Options[Name] } {
  const { lane, timeoutMs, signal, headers, parent, key, idempotent, attemptTimeoutMs } = options
  const copy = {
    lane,
    timeoutMs,
    signal,
    headers: copyHeaders(headers),
    parent,
    key,
    idempotent,
    attemptTimeoutMs,
  }
  return copy satisfies Record<keyof CallOptions, unknown> as Options
}

/** Symbols, so that the check of the public option names does not see them. */
export const IS_ONE_WAY = Symbol('isOneWay')
export const STORED_CONTEXT = Symbol('storedContext')

export interface InternalRequestOptions extends RequestOptions {
  /** Set for calls to units. A one-way message must not be shed, because nobody would retry it. */
  readonly [IS_ONE_WAY]?: boolean | undefined
  /** Set for a stored message whose async context is gone. */
  readonly [STORED_CONTEXT]?: StoredContext | undefined
}

/** Copies the options field by field, because adding a property to a spread copy is slow in V8. */
export function replaceHeaders(
  options:
    | Handled<
        InternalRequestOptions,
        'lane' | 'timeoutMs' | 'signal' | typeof IS_ONE_WAY | typeof STORED_CONTEXT | 'headers' | 'parent'
      >
    | undefined,
  headers: SendOptions['headers'],
): InternalRequestOptions {
  return {
    lane: options?.lane,
    timeoutMs: options?.timeoutMs,
    signal: options?.signal,
    [IS_ONE_WAY]: options?.[IS_ONE_WAY],
    headers,
  }
}
