/**
 * Message headers, sent as JSON in a frame of their own just before the message. Version 0.1.0 skips that
 * frame and delivers the message without headers.
 */
import { InvalidOptionError } from '../options/invalid-option.js'
import { MESSAGING_LIMITS } from './limits.js'

/** String metadata sent with a message. Names are case-sensitive. */
export type MessageHeaders = Readonly<Record<string, string>>

/**
 * Received headers have no prototype, so a name such as `constructor` never resolves to an inherited value.
 */
export const NO_HEADERS: MessageHeaders = Object.freeze(Object.create(null))

const DECODER = new TextDecoder('utf-8', { fatal: true })

/** Returns undefined if there are no headers. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function encodeHeaders(headers: MessageHeaders | undefined): Uint8Array | undefined {
  if (headers === undefined) return undefined
  const json = JSON.stringify({ ...checkHeaders(headers) })
  if (json === '{}') return undefined
  const bytes = Buffer.from(json)
  const { headersBytesMax } = MESSAGING_LIMITS
  if (bytes.length <= headersBytesMax) return bytes
  throw new InvalidOptionError('headers', `${bytes.length} bytes`, `at most ${headersBytesMax} as JSON`)
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. The error omits header values, which may be credentials. */
export function checkHeaders(headers: unknown): MessageHeaders {
  if (!isRecord(headers)) throw new InvalidOptionError('headers', typeof headers, 'a plain object of strings')
  for (const name of Object.keys(headers)) {
    const value = (headers as Record<string, unknown>)[name]
    if (typeof value !== 'string') throw new InvalidOptionError(`headers.${name}`, typeof value, 'a string')
  }
  return headers as MessageHeaders
}

/** Returns undefined if the headers are malformed or too long. */
export function decodeHeaders(bytes: Uint8Array): MessageHeaders | undefined {
  if (bytes.length > MESSAGING_LIMITS.headersBytesMax) return undefined
  try {
    const headers = checkHeaders(JSON.parse(DECODER.decode(bytes)))
    return Object.freeze(Object.setPrototypeOf(headers, null))
  } catch {
    return undefined
  }
}

/** Rejects iterables such as `Map` and fetch's `Headers`, which would silently serialize as `{}`. */
function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !(Symbol.iterator in value)
}
