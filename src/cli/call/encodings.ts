/** Converts between the JSON of `skein call` and the bytes of a message. */
import { isUtf8 } from 'node:buffer'
import { errorText } from '../../base/errors.js'
import { jsonSizeFault } from '../../base/options/json-text.js'
import { printable } from '../../base/options/printable.js'
import { isBeyondJson, VALUE_CODEC } from '../../messaging/codecs/value.js'
import { STRUCTURED_CODEC } from '../../messaging/values/structured.js'
import { wrongUsage } from '../operate/operator-error.js'

export const ENCODINGS = ['json', 'structured', 'text', 'base64'] as const

export type Encoding = (typeof ENCODINGS)[number]

const BASE64 = /^[\w+/-]*={0,2}$/

/** `source` names the input in errors. JSON is sent as it is written, so that large integers keep their digits. */
export function bytesOf(input: string, encoding: Encoding, source: string): Uint8Array {
  if (encoding === 'text') return Buffer.from(input)
  if (encoding === 'base64') {
    if (!BASE64.test(input.replace(/\s+/g, ''))) throw wrongUsage(`${source} is not Base64`)
    return Buffer.from(input, 'base64')
  }
  try {
    const value: unknown = JSON.parse(input)
    return encoding === 'json' ? Buffer.from(input) : STRUCTURED_CODEC.encode(value)
  } catch (error) {
    throw wrongUsage(
      `${source} is not valid JSON (${errorText(error)}). Put it in single quotes, as in '{"id":"7"}' or '"text"', or choose another --encoding`,
    )
  }
}

/**
 * Returns one line of JSON. Bytes that do not fit the encoding, or are too many to parse, become a string, or
 * `{"base64":…}` if they are no text.
 */
export function lineOf(bytes: Uint8Array, encoding: Encoding): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const base64 = () => buffer.toString('base64')
  if (encoding === 'base64') return JSON.stringify(base64())
  const text = isUtf8(buffer) ? buffer.toString() : undefined
  const value =
    encoding === 'text' || jsonSizeFault(buffer.length, 'this command') !== undefined
      ? undefined
      : orUndefined(() =>
          text === undefined || isBeyondJson(buffer) ? structuredLine(buffer) : jsonLine(text),
        )
  return printable(value ?? JSON.stringify(text ?? { base64: base64() }))
}

/** A handler that returns nothing responds with no bytes. */
function jsonLine(text: string): string {
  if (text === '') return 'null'
  JSON.parse(text)
  return text.replace(/[\t\r\n]+/g, ' ').trim()
}

function structuredLine(bytes: Uint8Array): string {
  return JSON.stringify(VALUE_CODEC.decode(bytes), asJson) ?? 'null'
}

/** Represents the values that JSON lacks. It reads the holder, because `toJSON` has already changed a `Buffer`. */
function asJson(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key]
  if (original instanceof Uint8Array) return { base64: Buffer.from(original).toString('base64') }
  if (value instanceof Map || value instanceof Set) return [...value]
  if (value instanceof Error) return { ...value, name: value.name, message: value.message }
  const isUnusual = typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value))
  return isUnusual || value instanceof RegExp ? String(value) : value
}

function orUndefined(read: () => string): string | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
