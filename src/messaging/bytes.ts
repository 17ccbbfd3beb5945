/** What users hand in as bytes, now or later. */
import { SkeinError } from '../errors.js'

/** A Uint8Array or a Buffer, of this realm or another: `instanceof` knows only this one's. */
export function isBytes(value: unknown): value is Uint8Array {
  if (value instanceof Uint8Array) return true
  return ArrayBuffer.isView(value) && (value as Uint8Array).BYTES_PER_ELEMENT === 1
}

/** A promise, whoever made it, in place of bytes. */
export function isThenable<T>(value: T): value is Extract<T, PromiseLike<unknown>> {
  if (value instanceof Uint8Array) return false
  return typeof (value as PromiseLike<unknown> | null | undefined)?.then === 'function'
}

/** `where`: who gave it, and what became of it. */
export function notBytes(value: unknown, where: string, expected = 'a Uint8Array'): SkeinError {
  const given = value === null ? 'null' : typeof value
  return new SkeinError('ERR_SKEIN_INVALID_OPTION', `${where} is ${given}, expected ${expected}`)
}

/** What is sent: bytes, or a text, which travels as UTF-8. */
export type Payload = Uint8Array | string

export const PAYLOAD = 'a Uint8Array or a string'

/** Of what is not bytes already. Throws for what is no text either. */
export function bytesOfText(value: unknown, where: string): Uint8Array {
  if (typeof value !== 'string') throw notBytes(value, where, PAYLOAD)
  return Buffer.from(value)
}

/** What is to be sent to a topic, as bytes. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function bytesFor(topic: string, payload: unknown): Uint8Array {
  return isBytes(payload) ? payload : bytesOfText(payload, `what was to be sent to ${JSON.stringify(topic)}`)
}

/** A byte order mark is part of a text: it was sent. */
const DECODER = new TextDecoder('utf-8', { ignoreBOM: true })

/** Bytes as UTF-8: `text(await cluster.request(to, 'greet', 'goose'))`. The text stays when lent bytes are gone. */
export function text(bytes: Uint8Array): string {
  return DECODER.decode(bytes)
}

/** Bytes as JSON, taken for a `T` unseen; `message()` with a schema checks it. Throws a `SyntaxError`, as `JSON.parse` does. */
export function json<T = unknown>(bytes: Uint8Array): T {
  return JSON.parse(text(bytes).replace(/^\uFEFF/, '')) as T
}
