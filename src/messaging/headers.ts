/**
 * Message headers, sent as JSON in a frame of their own just before the message. Version 0.1.0 skips that
 * frame and delivers the message without headers.
 */

import { InvalidOptionError } from '../options/invalid-option.js'
import { readUtf8, utf8BytesMax } from '../platform/utf8.js'
import { MESSAGING_LIMITS } from './limits.js'

/** String metadata sent with a message. Names are case-sensitive. */
export type MessageHeaders = Readonly<Record<string, string>>

/**
 * Received headers have no prototype, so a name such as `constructor` never resolves to an inherited value.
 */
export const NO_HEADERS: MessageHeaders = Object.freeze(Object.create(null))

/**
 * The headers last encoded and decoded. Consecutive messages often have the same ones, such as a tenant or the
 * trace of one fan-out, and comparing is much cheaper than converting. Decoded headers are frozen, so
 * messages can share them.
 */
let lastEncoded = { headers: NO_HEADERS, names: [] as string[], json: undefined as string | undefined }
let lastDecoded = { json: '{}', headers: NO_HEADERS }

/** Returns undefined if there are no headers. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function encodeHeaders(headers: MessageHeaders | undefined): Uint8Array | undefined {
  const json = headers === undefined ? undefined : stringifyHeaders(headers)
  return json === undefined ? undefined : Buffer.from(json)
}

/** Like `encodeHeaders`, but returns the JSON text. */
export function stringifyHeaders(given: MessageHeaders): string | undefined {
  if (isRecord(given) && equalsLastEncoded(given)) return lastEncoded.json
  const headers = { ...checkHeaders(given) }
  const names = Object.keys(headers)
  if (names.length === 0) return undefined
  const json = JSON.stringify(headers)
  const { headersBytesMax } = MESSAGING_LIMITS
  if (utf8BytesMax(json) > headersBytesMax && Buffer.byteLength(json) > headersBytesMax)
    throw new InvalidOptionError(
      'headers',
      `${Buffer.byteLength(json)} bytes`,
      `at most ${headersBytesMax} as JSON`,
    )
  lastEncoded = { headers, names, json }
  return json
}

function equalsLastEncoded(given: MessageHeaders): boolean {
  const { headers, names } = lastEncoded
  let count = 0
  for (const name of Object.keys(given))
    if (name !== names[count++] || given[name] !== headers[name]) return false
  return count === names.length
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
export function decodeHeaders(bytes: Uint8Array, from = 0, to = bytes.length): MessageHeaders | undefined {
  if (to - from > MESSAGING_LIMITS.headersBytesMax) return undefined
  try {
    const json = readUtf8(bytes, from, to)
    if (json !== lastDecoded.json)
      lastDecoded = {
        json,
        headers: Object.freeze(Object.setPrototypeOf(checkHeaders(JSON.parse(json)), null)),
      }
    return lastDecoded.headers
  } catch {
    return undefined
  }
}

/** Rejects iterables such as `Map` and fetch's `Headers`, which would silently serialize as `{}`. */
function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !(Symbol.iterator in value)
}
