/** Type checks and conversions for message payloads. */
import { SkeinError } from '../base/errors.js'

/** True for any typed array of single bytes, including one from another realm, which `instanceof` misses. */
export function isBytes(value: unknown): value is Uint8Array {
  if (value instanceof Uint8Array) return true
  return ArrayBuffer.isView(value) && (value as Uint8Array).BYTES_PER_ELEMENT === 1
}

/** True for any promise-like value. Bytes, the common handler result, are ruled out first for speed. */
export function isThenable<T>(value: T): value is Extract<T, PromiseLike<unknown>> {
  if (value instanceof Uint8Array) return false
  return typeof (value as PromiseLike<unknown> | null | undefined)?.then === 'function'
}

/** Builds the error for a value that is not bytes. `where` names the value in the message. */
export function notBytes(value: unknown, where: string, expected = 'a Uint8Array'): SkeinError {
  const given = value === null ? 'null' : typeof value
  return new SkeinError('ERR_SKEIN_INVALID_OPTION', `${where} is ${given}, expected ${expected}`)
}

/** The content of a message: bytes, or a string, which is sent as UTF-8. */
export type Payload = Uint8Array | string

export const PAYLOAD = 'a Uint8Array or a string'

/** Encodes a string as UTF-8. Throws `ERR_SKEIN_INVALID_OPTION` for any other type. */
export function bytesOfText(value: unknown, where: string): Uint8Array {
  if (typeof value !== 'string') throw notBytes(value, where, PAYLOAD)
  return Buffer.from(value)
}

/** Converts a payload to bytes. Throws `ERR_SKEIN_INVALID_OPTION` if it is neither bytes nor a string. */
export function bytesFor(topic: string, payload: unknown): Uint8Array {
  if (typeof payload === 'string') return Buffer.from(payload)
  if (isBytes(payload)) return payload
  throw notBytes(payload, `the payload for ${JSON.stringify(topic)}`, PAYLOAD)
}

/** Copies `bytes[from..to)` into a buffer of its own. `slice` would zero the new memory first. */
export function copyRange(bytes: Uint8Array, from: number, to: number): Uint8Array {
  return new Uint8Array(bytes.subarray(from, to))
}

/** Preserves a leading byte order mark, so that a string arrives exactly as it was sent. */
const DECODER = new TextDecoder('utf-8', { ignoreBOM: true })

/**
 * Decodes UTF-8 bytes: `text(await cluster.request(to, 'greet', 'goose'))`. The string remains valid after
 * borrowed bytes have been reused.
 */
export function text(bytes: Uint8Array): string {
  return DECODER.decode(bytes)
}

/**
 * Parses bytes as JSON, without validation; use `message()` with a schema to validate. Throws a
 * `SyntaxError`, like `JSON.parse`.
 */
export function json<T = unknown>(bytes: Uint8Array): T {
  return JSON.parse(text(bytes).replace(/^\uFEFF/, '')) as T
}
