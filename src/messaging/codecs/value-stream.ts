/** Streams of values with a `Codec`. */

import { MESSAGING_LIMITS } from '../limits.js'
import { type Codec, decodeValue, encodeValue } from './codec.js'
import { ValueChunks } from './value-chunks.js'
import { ValueReader } from './value-reader.js'

/** The key under which a node states its `messageBytesMax`, also to another copy of the package. */
export const MESSAGE_BYTES_MAX = Symbol.for('skein.messageBytesMax')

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
  const encode = (value: unknown) => encodeValue(codec, topic, value as T)
  return new ValueChunks(framing, encode, values, isOfHandler ? 'handler' : 'opener', allocate)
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
  const read = (bytes: Uint8Array, from: number, to: number) =>
    decodeValue(codec, topic, bytes.subarray(from, to))
  return new ValueReader({ codecName: codec.name, topic, bytesMax }, chunks, read, 'atOnce')
}
