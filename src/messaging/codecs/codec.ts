/** The `Codec` interface, which converts between values and bytes, and its errors. */
import { brandClass, SkeinError } from '../../base/errors.js'
import type { BorrowedBytes } from '../types.js'

export interface Codec<T> {
  /** The name shown in error messages, for example `json`. */
  readonly name: string
  /**
   * True if decoded values refer to the input bytes. A synchronous handler must then not retain its value.
   * Setting it to false saves async handlers a copy of each message.
   */
  readonly borrows?: boolean | undefined
  /** Encodes a value or throws. The codec must not modify the returned bytes later. */
  encode(value: T): Uint8Array
  /** Decodes a value or throws. The result must not refer to `bytes` unless `borrows` is true. */
  decode(bytes: BorrowedBytes | Uint8Array): T
}

/**
 * A codec failed. With `ERR_SKEIN_INVALID_OPTION`, a value could not be encoded and nothing was sent. With
 * `ERR_SKEIN_REMOTE_ERROR`, received bytes could not be decoded, and the request may have been handled.
 */
export class CodecError extends SkeinError {
  static {
    brandClass(CodecError, 'CodecError')
  }

  readonly codec: string
  override readonly topic: string
  override readonly maybeHandled: boolean

  constructor(
    code: 'ERR_SKEIN_INVALID_OPTION' | 'ERR_SKEIN_REMOTE_ERROR',
    codec: string,
    topic: string,
    message: string,
    cause?: unknown,
  ) {
    super(code, `codec ${codec}, topic ${JSON.stringify(topic)}: ${message}`, { cause })
    this.codec = codec
    this.topic = topic
    this.maybeHandled = code === 'ERR_SKEIN_REMOTE_ERROR'
  }
}

/** Encodes a value and wraps any failure in a `CodecError`. */
export function encodeValue<T>(
  codec: Pick<Codec<T>, 'name' | 'encode'>,
  topic: string,
  value: T,
): Uint8Array {
  let bytes: unknown
  try {
    bytes = codec.encode(value)
  } catch (error) {
    throw encodingFailed(codec.name, topic, error)
  }
  if (bytes instanceof Uint8Array) return bytes
  const why = `encode() returned ${typeof bytes} instead of a Uint8Array. Nothing was sent; correct the codec`
  throw new CodecError('ERR_SKEIN_INVALID_OPTION', codec.name, topic, why)
}

/** Decodes a value and wraps any failure in a `CodecError`. */
export function decodeValue<T>(codec: Codec<T>, topic: string, bytes: BorrowedBytes | Uint8Array): T {
  try {
    return codec.decode(bytes)
  } catch (error) {
    const why = `${bytes.length} bytes from the peer cannot be decoded (${reasonOf(error)}). Both ends need the same codec and schema`
    throw new CodecError('ERR_SKEIN_REMOTE_ERROR', codec.name, topic, why, error)
  }
}

export function encodingFailed(codec: string, topic: string, error: unknown): CodecError {
  const why = `the value cannot be encoded (${reasonOf(error)}). Nothing was sent; correct the value`
  return new CodecError('ERR_SKEIN_INVALID_OPTION', codec, topic, why, error)
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
