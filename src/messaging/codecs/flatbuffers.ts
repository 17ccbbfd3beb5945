/** A FlatBuffers codec that uses the code generated from the application's schema. */

import { Builder, ByteBuffer, type Offset } from 'flatbuffers'
import { optionsCheck } from '../../base/options/argument.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { requireAnswer, synchronous } from '../../base/options/predicate.js'
import type { Codec } from './codec.js'

export interface FlatbuffersCodecOptions<T> {
  /** The name shown in error messages. Default `flatbuffers`. */
  readonly name?: string | undefined
  /** Writes the root table and returns its offset; the codec finishes the buffer. */
  encode(builder: Builder, value: T): Offset
  /** Reads the root table, for example with `Order.getRootAsOrder(buffer)`, and optionally converts it. */
  decode(buffer: ByteBuffer): T
  /**
   * Runs before `decode` and returns false for an invalid buffer. Omit it only if all peers are trusted:
   * FlatBuffers readers follow offsets unchecked, so invalid bytes can yield wrong values or an endless loop.
   */
  readonly verify?: ((bytes: Uint8Array) => boolean) | undefined
  /** The schema's four-character `file_identifier`. It is written on encoding and required on decoding. */
  readonly identifier?: string | undefined
  /**
   * If true, `decode` reads the receive buffer in place and synchronous handlers must not retain the value.
   * Default false.
   */
  readonly borrows?: boolean | undefined
  /** The initial size of the builder. Default 1024. */
  readonly initialBytes?: number | undefined
}

const INITIAL_BYTES = 1024
const IDENTIFIER = /^[\x20-\x7e]{4}$/
/** The shortest valid buffer: the root offset, then the identifier or the start of the root's vtable. */
const BYTES_MIN = 8

const checkOptionNames = optionsCheck<FlatbuffersCodecOptions<unknown>>({
  name: true,
  encode: true,
  decode: true,
  verify: true,
  identifier: true,
  borrows: true,
  initialBytes: true,
})

/** Creates a FlatBuffers codec. Throws `ERR_SKEIN_INVALID_OPTION` for an invalid identifier. */
export function flatbuffersCodec<T>(options: FlatbuffersCodecOptions<T>): Codec<T> {
  options = checkOptionNames(options)
  const { identifier, borrows = false, initialBytes = INITIAL_BYTES } = options
  if (identifier !== undefined && !IDENTIFIER.test(identifier)) {
    throw new InvalidOptionError('identifier', identifier, 'four ASCII characters')
  }
  const verify = options.verify && synchronous(options.verify, 'verify')
  return {
    name: options.name ?? 'flatbuffers',
    borrows,
    encode(value) {
      const builder = new Builder(initialBytes)
      builder.finish(options.encode(builder, value), identifier)
      return builder.asUint8Array()
    },
    decode(bytes) {
      if (bytes.length < BYTES_MIN) throw new RangeError('too short for a buffer')
      const own = borrows ? bytes : bytes.slice()
      const buffer = new ByteBuffer(own)
      if (identifier !== undefined && !buffer.__has_identifier(identifier)) {
        throw new TypeError(`not a buffer with the identifier ${identifier}`)
      }
      if (verify && !requireAnswer(verify(own), 'verify()'))
        throw new TypeError('the verifier rejected the buffer')
      return options.decode(buffer)
    },
  }
}
