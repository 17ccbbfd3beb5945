/**
 * Checks and finds the values of a byte stream, each of which follows its length. A length above the node's
 * `messageBytesMax` fails the stream before any memory is allocated for it.
 */
import { utf8BytesMax } from '../../base/platform/utf8.js'
import type { Payload } from '../bytes.js'
import { LENGTH_BYTES } from '../streams/value-writing.js'
import { CodecError } from './codec.js'

const NOTHING = new Uint8Array(0)

/** What the framing of one stream needs: the names for its errors, and the size limit of a value. */
export interface Framing {
  readonly codecName: string
  readonly topic: string
  readonly bytesMax: number
}

/** Reads the value in `bytes[from..to)`. It may retain those bytes. */
export type ReadValue<T> = (bytes: Uint8Array, from: number, to: number) => T

/** Returns an encoded value, or throws `CodecError` if it is too long to send. */
export function withinLimit(framing: Framing, payload: Payload): Payload {
  if ((typeof payload === 'string' ? utf8BytesMax(payload) : payload.length) <= framing.bytesMax)
    return payload
  const length = Buffer.byteLength(payload)
  if (length > framing.bytesMax) throw tooLong('ERR_SKEIN_INVALID_OPTION', framing, length)
  return payload
}

/**
 * Finds the values in a sequence of chunks. A value within one chunk is not copied. Others go into a buffer that grows
 * with the data received, so a false length or many small chunks cost at most twice their bytes.
 */
export class ValueFinder {
  readonly #framing: Framing
  #chunk: Uint8Array = NOTHING
  #at = 0
  /** The length of the next value, as far as `#lengthBytes` of it have arrived. */
  #length = 0
  #lengthBytes = 0
  /** The start of the next value, if that spans chunks. */
  #partial: Uint8Array = NOTHING
  #filled = 0

  constructor(framing: Framing) {
    this.#framing = framing
  }

  /** Supplies the next chunk. Call it only after `find` has returned false. */
  add(chunk: Uint8Array): void {
    this.#chunk = chunk
    this.#at = 0
  }

  /** Returns true if `take` has a value or an error, and false if it needs another chunk. */
  find(): boolean {
    const chunk = this.#chunk
    while (this.#lengthBytes < LENGTH_BYTES) {
      if (this.#at >= chunk.length) return false
      this.#length |= chunk[this.#at++]! << (8 * this.#lengthBytes++)
    }
    const length = this.#length >>> 0
    if (length > this.#framing.bytesMax) return true
    if (this.#filled === 0 && this.#at + length <= chunk.length) return true
    this.#collect(chunk.subarray(this.#at, this.#at + length - this.#filled), length)
    return this.#filled === length
  }

  /** Passes the value that `find` has found to `read`. Throws `CodecError` if it is too long. */
  take<T>(read: ReadValue<T>): T {
    const length = this.#length >>> 0
    if (length > this.#framing.bytesMax) throw tooLong('ERR_SKEIN_REMOTE_ERROR', this.#framing, length)
    this.#length = 0
    this.#lengthBytes = 0
    if (this.#filled === 0) {
      this.#at += length
      return read(this.#chunk, this.#at - length, this.#at)
    }
    const whole = this.#partial
    this.#partial = NOTHING
    this.#filled = 0
    return read(whole, 0, length)
  }

  /** There are no more chunks. Throws `CodecError` if a value is incomplete. */
  end(): void {
    if (this.#lengthBytes === 0) return
    const { codecName, topic } = this.#framing
    const why = 'the stream ended within a value; the earlier values are complete'
    throw new CodecError('ERR_SKEIN_REMOTE_ERROR', codecName, topic, why)
  }

  #collect(part: Uint8Array, length: number): void {
    const size = this.#filled + part.length
    // Speed: the first part stays in its chunk, so a value in two parts needs only one buffer.
    if (this.#filled === 0) this.#partial = part
    else {
      if (this.#partial.length < size) {
        const grown = new Uint8Array(Math.min(length, Math.max(size, 2 * this.#partial.length)))
        grown.set(this.#partial.subarray(0, this.#filled))
        this.#partial = grown
      }
      this.#partial.set(part, this.#filled)
    }
    this.#filled = size
    this.#at += part.length
  }
}

function tooLong(
  code: 'ERR_SKEIN_INVALID_OPTION' | 'ERR_SKEIN_REMOTE_ERROR',
  { codecName, topic, bytesMax }: Framing,
  bytes: number,
): CodecError {
  const why = `a value of ${bytes} bytes exceeds messageBytesMax (${bytesMax}); the stream was ended. Split the value, or raise the limit on both nodes`
  return new CodecError(code, codecName, topic, why)
}
