/** Validates the options of a single message, request or stream. Calls without options skip these checks. */
import { InvalidOptionError } from '../options/invalid-option.js'
import { type Spelling, spellingOf } from '../options/spelling.js'
import { about } from './failures.js'
import type { RequestOptions, SendOptions, StreamOptions } from './types.js'

export const SEND_NAMES = { lane: true, headers: true } as const
export const REQUEST_NAMES = { ...SEND_NAMES, timeoutMs: true, signal: true } as const

/** Throws `ERR_SKEIN_INVALID_OPTION` before anything is sent. */
export type CallCheck = (
  options: SendOptions | StreamOptions,
  topic: string | { readonly topic: string },
) => void

export function callCheck(checkOptionNames: Spelling): CallCheck {
  return (options, topic) => {
    try {
      checkOptionNames(options)
      const lane: unknown = (options as SendOptions | null)?.lane
      if (typeof lane === 'string' && lane !== 'large' && lane !== 'ordinary')
        throw new InvalidOptionError('lane', lane, "'ordinary' or 'large'")
    } catch (error) {
      throw about(error, undefined, typeof topic === 'string' ? topic : topic.topic, false)
    }
  }
}

export const checkSend = callCheck(spellingOf<SendOptions>(SEND_NAMES))
export const checkRequest = callCheck(spellingOf<RequestOptions>(REQUEST_NAMES))
export const checkStream = callCheck(spellingOf<StreamOptions>({ headers: true, signal: true }))

export interface InternalRequestOptions extends RequestOptions {
  /** Set for calls to units. A one-way message must not be shed, because nobody would retry it. */
  readonly isOneWay?: boolean | undefined
}

/** Copies the options field by field, because adding a property to a spread copy is slow in V8. */
export function replaceHeaders(
  options: InternalRequestOptions | undefined,
  headers: SendOptions['headers'],
): InternalRequestOptions {
  return {
    lane: options?.lane,
    timeoutMs: options?.timeoutMs,
    signal: options?.signal,
    isOneWay: options?.isOneWay,
    headers,
  }
}
