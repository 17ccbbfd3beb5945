/**
 * Message headers, sent as JSON in a frame of their own just before the message.
 *
 * For speed, the encoder and the decoder each cache the last headers that they saw in this process.
 */

import { InvalidOptionError } from '../base/options/invalid-option.js'
import { readUtf8, utf8BytesMax } from '../base/platform/utf8.js'
import { MESSAGING_LIMITS } from './limits.js'

/** String metadata sent with a message. Names are case-sensitive. */
export type MessageHeaders = Readonly<Record<string, string>>

/** What the outgoing interceptors have made of a stored message in the async context of its handler. */
export interface StoredContext {
  /** The headers that depend on that context. */
  readonly contextHeaders?: MessageHeaders | undefined
  /** The names of all headers. Undefined unless the interceptors have accepted the message. */
  readonly headerNames?: readonly string[] | undefined
}

/**
 * Received headers have no prototype, so a name such as `constructor` never resolves to an inherited value.
 */
export const NO_HEADERS: MessageHeaders = Object.freeze(Object.create(null))

/** Characters that JSON may escape. Other strings need only quotes, which is much cheaper than JSON's functions. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON escapes them
const ESCAPED = /["\\\x00-\x1f\ud800-\udfff]/

/** A header of the previous message. The next one mostly has the same name in its place, and often the same value. */
interface Field {
  readonly name: string
  /** The JSON before the value, from the brace or comma to the colon. */
  readonly prefix: string
}

const fieldOf = (name: string, index: number): Field => ({
  name,
  prefix: `${index === 0 ? '{' : ','}${JSON.stringify(name)}:`,
})

let lastEncoded = { fields: [] as Field[], values: [] as string[], json: '' }
/** Decoded headers are frozen, so messages can share them. */
let lastDecoded = { fields: [] as Field[], headers: NO_HEADERS, json: '{}' }

/** Returns undefined if there are no headers. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function encodeHeaders(headers: MessageHeaders | undefined): Uint8Array | undefined {
  const json = headers === undefined ? undefined : stringifyHeaders(headers)
  return json === undefined ? undefined : Buffer.from(json)
}

/** Like `encodeHeaders`, but returns the JSON text. */
export function stringifyHeaders(given: MessageHeaders): string | undefined {
  const names = Object.keys(checkRecord(given))
  if (names.length === 0) return undefined
  const values = names.map((name) => checkValue(name, given[name]))
  let { fields } = lastEncoded
  if (!haveNames(fields, names)) fields = names.map(fieldOf)
  else if (values.every((value, at) => value === lastEncoded.values[at])) return lastEncoded.json
  let json = ''
  for (let at = 0; at < values.length; at++) {
    const value = values[at]!
    json += fields[at]!.prefix + (ESCAPED.test(value) ? JSON.stringify(value) : `"${value}"`)
  }
  json += '}'
  const { headersBytesMax } = MESSAGING_LIMITS
  if (utf8BytesMax(json) > headersBytesMax && Buffer.byteLength(json) > headersBytesMax)
    throw new InvalidOptionError(
      'headers',
      `${Buffer.byteLength(json)} bytes`,
      `at most ${headersBytesMax} as JSON`,
    )
  lastEncoded = { fields, values, json }
  return json
}

function haveNames(fields: readonly Field[], names: readonly string[]): boolean {
  return fields.length === names.length && fields.every(({ name }, at) => name === names[at])
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. The error omits header values, which may be credentials. */
export function checkHeaders(headers: unknown): MessageHeaders {
  const record = checkRecord(headers)
  for (const name of Object.keys(record)) checkValue(name, record[name])
  return record as MessageHeaders
}

/** Leaves a value that is no record as it is, so that the encoder still reports it. */
export function copyHeaders(headers: MessageHeaders | undefined): MessageHeaders | undefined {
  return typeof headers === 'object' && headers !== null && !(Symbol.iterator in headers)
    ? { ...headers }
    : headers
}

/** Returns undefined if the headers are malformed or too long. */
export function decodeHeaders(bytes: Uint8Array, from = 0, to = bytes.length): MessageHeaders | undefined {
  if (to - from > MESSAGING_LIMITS.headersBytesMax) return undefined
  try {
    const json = readUtf8(bytes, from, to)
    if (json === lastDecoded.json) return lastDecoded.headers
    let { fields } = lastDecoded
    let headers = matchFields(json, fields)
    if (headers === undefined) {
      headers = Object.assign(emptyRecord(), checkHeaders(JSON.parse(json)))
      fields = Object.keys(headers).map(fieldOf)
    }
    lastDecoded = { fields, headers: Object.freeze(headers), json }
    return lastDecoded.headers
  } catch {
    return undefined
  }
}

/**
 * Creates an object without a prototype. `Object.create(null)` would make it a hash table, and removing the
 * prototype of a filled object allocates a hidden class each time.
 */
export function emptyRecord(): Record<string, string> {
  return Object.setPrototypeOf({}, null)
}

/** Reads JSON that has exactly these fields, and no escapes in its values. */
function matchFields(json: string, fields: readonly Field[]): MessageHeaders | undefined {
  const headers = emptyRecord()
  let at = 0
  for (const { name, prefix } of fields) {
    const start = at + prefix.length + 1
    if (json.indexOf(prefix, at) !== at || json[start - 1] !== '"') return undefined
    at = json.indexOf('"', start) + 1
    const value = json.slice(start, at - 1)
    if (at === 0 || ESCAPED.test(value)) return undefined
    headers[name] = value
  }
  return at > 0 && at === json.length - 1 && json[at] === '}' ? headers : undefined
}

/** Rejects iterables such as `Map` and fetch's `Headers`, which would silently serialize as `{}`. */
function checkRecord(value: unknown): Record<string, unknown> {
  if (typeof value === 'object' && value !== null && !(Symbol.iterator in value))
    return value as Record<string, unknown>
  throw new InvalidOptionError('headers', typeof value, 'a plain object of strings')
}

function checkValue(name: string, value: unknown): string {
  if (typeof value === 'string') return value
  throw new InvalidOptionError(`headers.${name}`, typeof value, 'a string')
}
