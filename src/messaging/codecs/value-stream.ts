/**
 * Frames values in a byte stream, each as a 4-byte little-endian length followed by its bytes. A length above
 * the node's `messageBytesMax` fails the stream before any memory is allocated for it.
 */

import { writeUtf8 } from '../../platform/utf8.js'
import type { Payload } from '../bytes.js'
import { isUnsent, unsentResult } from '../dispatch/results.js'
import { overSource, withReturn } from '../dispatch/sources.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { IncomingHalf } from '../streams/incoming.js'
import { type Codec, CodecError, decodeValue, encodeValue } from './codec.js'

const LENGTH_BYTES = 4
const NOTHING = new Uint8Array(0)

/** The key under which a node states its `messageBytesMax`, also to another copy of the package. */
export const MESSAGE_BYTES_MAX = Symbol.for('skein.messageBytesMax')

/** What the framing of one stream needs: the names for its errors, and the size limit of a value. */
export interface Framing {
  readonly codecName: string
  readonly topic: string
  readonly bytesMax: number
}

/** Yields one chunk per value. Throws `CodecError` for a value that cannot be encoded or is too long. */
export function encodeStream<T>(
  codec: Codec<T>,
  topic: string,
  values: AsyncIterable<T>,
  bytesMax: number = MESSAGING_LIMITS.messageBytesMax,
  isOfHandler = false,
): AsyncIterableIterator<Uint8Array> {
  const framing = { codecName: codec.name, topic, bytesMax }
  // A custom `ByteMessaging` may transfer a chunk, so each has its own buffer.
  const allocate = (size: number) => new Uint8Array(size)
  return overSource(values, isOfHandler, async function* (open) {
    const source = await open()
    for await (const value of source.values)
      yield chunkOf(framing, encodeValue(codec, topic, value), allocate)
    if (isOfHandler && isUnsent(await source.returned())) throw unsentResult(topic)
  })
}

/**
 * Frames one encoded value. Throws `CodecError` if it is too long. Speed: by default, a small chunk comes from
 * Node's pool, because a new `ArrayBuffer` costs more than encoding the value.
 */
export function chunkOf(
  framing: Framing,
  payload: Payload,
  allocate: (size: number) => Uint8Array = Buffer.allocUnsafe,
): Uint8Array {
  const length = typeof payload === 'string' ? Buffer.byteLength(payload) : payload.length
  if (length > framing.bytesMax) throw tooLong('ERR_SKEIN_INVALID_OPTION', framing, length)
  const chunk = allocate(LENGTH_BYTES + length)
  for (let at = 0; at < LENGTH_BYTES; at++) chunk[at] = length >>> (8 * at)
  if (typeof payload === 'string') writeUtf8(chunk, LENGTH_BYTES, payload, length)
  else chunk.set(payload, LENGTH_BYTES)
  return chunk
}

/**
 * Yields the values in `chunks`, which it may retain. Throws `CodecError` for an invalid, oversized or
 * truncated value.
 */
export function decodeStream<T>(
  codec: Codec<T>,
  topic: string,
  chunks: AsyncIterable<Uint8Array>,
  bytesMax: number = MESSAGING_LIMITS.messageBytesMax,
): AsyncIterableIterator<T> {
  return readResponses({ codecName: codec.name, topic, bytesMax }, chunks, (bytes) =>
    decodeValue(codec, topic, bytes),
  )
}

/** Like `readValues`, but `return()` reaches the stream at once, even while a step waits. */
export function readResponses<T>(
  framing: Framing,
  stream: AsyncIterable<Uint8Array>,
  read: (bytes: Uint8Array) => T,
): AsyncIterableIterator<T> {
  let reader: AsyncIterator<Uint8Array> | undefined
  let hasLeft = false
  const open = () => {
    reader ??= stream[Symbol.asyncIterator]()
    return reader
  }
  const values = readValues(framing, { [Symbol.asyncIterator]: open }, read, () => hasLeft)
  return withReturn(values, () => {
    hasLeft = true
    return open().return?.()
  })
}

/** Like `decodeStream`, for a `read` that throws its own errors. */
export async function* readValues<T>(
  framing: Framing,
  chunks: AsyncIterable<Uint8Array>,
  read: (bytes: Uint8Array) => T,
  hasLeft?: () => boolean,
): AsyncGenerator<T, void, undefined> {
  const reassembler = new Reassembler()
  let length: number | undefined
  const iterator = chunks[Symbol.asyncIterator]()
  // One chunk can hold thousands of values, so the loop also yields to the event loop between values.
  const pace = iterator instanceof IncomingHalf ? iterator.pace : undefined
  for await (const chunk of { [Symbol.asyncIterator]: () => iterator }) {
    reassembler.add(chunk)
    for (;;) {
      if (length === undefined) {
        const head = reassembler.take(LENGTH_BYTES)
        if (head === undefined) break
        length = (head[0]! | (head[1]! << 8) | (head[2]! << 16) | (head[3]! << 24)) >>> 0
        if (length > framing.bytesMax) throw tooLong('ERR_SKEIN_REMOTE_ERROR', framing, length)
      }
      const bytes = reassembler.take(length)
      if (bytes === undefined) break
      length = undefined
      const pause = pace?.pause()
      if (pause !== undefined) await pause
      yield read(bytes)
    }
  }
  if ((length === undefined && reassembler.isEmpty) || hasLeft?.() === true) return
  throw new CodecError(
    'ERR_SKEIN_REMOTE_ERROR',
    framing.codecName,
    framing.topic,
    'the stream ended within a value; the earlier values are complete',
  )
}

function tooLong(
  code: 'ERR_SKEIN_INVALID_OPTION' | 'ERR_SKEIN_REMOTE_ERROR',
  { codecName, topic, bytesMax }: Framing,
  bytes: number,
): CodecError {
  const why = `a value of ${bytes} bytes exceeds messageBytesMax (${bytesMax}); the stream was ended. Split the value, or raise the limit on both nodes`
  return new CodecError(code, codecName, topic, why)
}

/**
 * Reassembles byte ranges from chunks. A range within one chunk is not copied. Other ranges go into a buffer
 * that grows with the data received, so a false length or many small chunks cost at most twice their bytes.
 */
class Reassembler {
  #chunk: Uint8Array = NOTHING
  #at = 0
  #partial: Uint8Array = NOTHING
  #filled = 0

  get isEmpty(): boolean {
    return this.#filled === 0
  }

  /** Supplies the next chunk. Call it only after `take` has returned undefined. */
  add(chunk: Uint8Array): void {
    this.#chunk = chunk
    this.#at = 0
  }

  /**
   * Returns the next `count` bytes, or undefined if some are missing. In that case repeat the call after
   * `add`.
   */
  take(count: number): Uint8Array | undefined {
    const rest = this.#chunk.length - this.#at
    if (this.#filled === 0 && rest >= count) {
      this.#at += count
      return this.#chunk.subarray(this.#at - count, this.#at)
    }
    const part = this.#chunk.subarray(this.#at, this.#at + count - this.#filled)
    this.#grow(this.#filled + part.length, count)
    this.#partial.set(part, this.#filled)
    this.#filled += part.length
    this.#at += part.length
    if (this.#filled < count) return undefined
    const taken = this.#partial.subarray(0, count)
    this.#partial = NOTHING
    this.#filled = 0
    return taken
  }

  #grow(size: number, count: number): void {
    if (this.#partial.length >= size) return
    const grown = new Uint8Array(Math.min(count, Math.max(size, 2 * this.#partial.length)))
    grown.set(this.#partial.subarray(0, this.#filled))
    this.#partial = grown
  }
}
