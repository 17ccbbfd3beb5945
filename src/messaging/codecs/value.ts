/**
 * The default encoding of typed messages, with which a value arrives as it was sent. The first byte tells its three
 * forms apart: JSON, JSON with annotations, and the structured encoding. See "Values" in docs/internals/protocol.md.
 */
import { processWide } from '../../base/platform/process-wide.js'
import type { Payload } from '../bytes.js'
import {
  annotated,
  annotationsOf,
  FINAL_MARK,
  fromWhitespace,
  jsonTextOf,
  toWhitespace,
} from '../values/annotations.js'
import { STRUCTURED_CODEC } from '../values/structured.js'
import { FORMAT_VERSION } from '../values/structured-writer.js'
import { valueForm } from '../values/value-form.js'
import type { Codec } from './codec.js'
import { parseJson } from './json.js'
import { JSON_DEPTH_MAX } from './json-form.js'

const STRUCTURED_START = 0xff
/** The same byte as whitespace is four of these. */
const ANNOTATED_START = 0x0d

const FINAL_TEXT = toWhitespace(FINAL_MARK)
const FINAL_BYTES = Buffer.from(FINAL_TEXT)

/** A decoded response that is the result of its schema already. */
export const FinalValue = processWide(
  'FinalValue',
  class {
    constructor(readonly value: unknown) {}
  },
)

/** Matches a text that needs only `JSON.parse`, by its first character. */
export const PLAIN_JSON = /^[!-~]/

export const VALUE_CODEC: Codec<unknown> = {
  name: 'json',
  borrows: false,
  encode(value) {
    const payload = isJson(value, 0) ? JSON.stringify(value) : encodeBeyondJson(value)
    return typeof payload === 'string' ? Buffer.from(payload) : payload
  },
  decode: (bytes) => parseValue(bytes, 0, bytes.length),
}

/**
 * True if JSON carries the value unchanged. An `undefined` property counts as absent, and `-0` as `0`. Speed: strings,
 * numbers and booleans inside an object or array need no call.
 */
export function isJson(value: unknown, depth: number): boolean {
  if (typeof value !== 'object')
    return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)
  if (value === null) return true
  if (depth > JSON_DEPTH_MAX || (value as { toJSON?: unknown }).toJSON !== undefined) return false
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) {
      const item: unknown = value[at]
      if (typeof item !== 'string' && !Number.isFinite(item) && !isJson(item, depth + 1)) return false
    }
    return true
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false
  for (const key in value) {
    const field = (value as Record<string, unknown>)[key]
    if (typeof field === 'string' || typeof field === 'boolean' || field === undefined) continue
    if (!Number.isFinite(field) && !isJson(field, depth + 1)) return false
  }
  return true
}

/** Encodes a value that fails `isJson`. Throws a `TypeError` with the path of a part that cannot travel. */
export function encodeBeyondJson(value: unknown): Payload {
  const form = valueForm(value)
  if (form === undefined) return ''
  const json = jsonTextOf(form)
  if (json === undefined) return STRUCTURED_CODEC.encode(form)
  const annotations = annotationsOf(form)
  return annotations === undefined ? json : toWhitespace(annotations) + json
}

/** Decodes `bytes[from..to)`. Zero bytes mean `undefined`. The result does not refer to the bytes. */
export function parseValue(bytes: Uint8Array, given: number, to: number): unknown {
  const from = isMarkedFinal(bytes, given, to) ? given + FINAL_BYTES.length : given
  const first = from === to ? 0 : bytes[from]
  if (first === STRUCTURED_START) return STRUCTURED_CODEC.decode(bytes.subarray(from, to))
  const annotations = first === ANNOTATED_START ? annotationsAt(bytes, from, to) : undefined
  if (annotations === undefined) return parseJson(bytes, from, to)
  return annotated(parseJson(bytes, from + 4 * annotations.length, to), annotations)
}

/** Like `parseValue`, but returns a `FinalValue` for a payload with the mark. */
export function parseAnswer(bytes: Uint8Array, from: number, to: number): unknown {
  const value = parseValue(bytes, from, to)
  return isMarkedFinal(bytes, from, to) ? new FinalValue(value) : value
}

export function markedFinal(payload: Payload): Payload {
  return typeof payload === 'string' ? FINAL_TEXT + payload : Buffer.concat([FINAL_BYTES, payload])
}

export function isMarkedFinal(bytes: Uint8Array, from: number, to: number): boolean {
  const end = from + FINAL_BYTES.length
  return end <= to && bytes[from] === ANNOTATED_START && FINAL_BYTES.compare(bytes, from, end) === 0
}

/** False for plain JSON, and for bytes that are no value. */
export function isBeyondJson(bytes: Uint8Array): boolean {
  return bytes[0] === STRUCTURED_START || annotationsAt(bytes, 0, bytes.length) !== undefined
}

/** JSON from another writer may also start with whitespace. */
function annotationsAt(bytes: Uint8Array, from: number, to: number): Uint8Array | undefined {
  const found = fromWhitespace(bytes, from, to)
  return found[0] === STRUCTURED_START && found[1] === FORMAT_VERSION ? found : undefined
}
