/** The JSON codec, which is the default encoding of typed messages. */
import { spellingOf } from '../../options/spelling.js'
import type { Codec } from './codec.js'

export interface JsonCodecOptions<T> {
  /** Converts the parsed value to a `T`, or throws. Without it, values are not validated. */
  readonly validate?: ((value: unknown) => T) | undefined
}

const ENCODER = new TextEncoder()
/** Preserves a byte order mark so that the parser rejects it: it is not valid JSON. */
const DECODER = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
const NO_BYTES = new Uint8Array(0)

const spelling = spellingOf<JsonCodecOptions<unknown>>({ validate: true })

/**
 * Creates a codec that uses `JSON.stringify` and `JSON.parse`. A `Date` arrives as a string, a `Map` or `Set`
 * as `{}` and `NaN` as `null`; a `bigint` throws. `undefined` is encoded as zero bytes, so a handler may
 * return nothing.
 */
// biome-ignore lint/suspicious/noExplicitAny: with `unknown` no handler could look into its value
export function jsonCodec<T = any>(options: JsonCodecOptions<T> = {}): Codec<T> {
  spelling(options)
  const { validate } = options
  return {
    name: 'json',
    encode(value) {
      if (value === undefined) return NO_BYTES
      const text: string | undefined = JSON.stringify(value)
      if (text === undefined) throw new TypeError(`JSON cannot represent a ${typeof value}`)
      return ENCODER.encode(text)
    },
    decode(bytes) {
      const value: unknown = bytes.length === 0 ? undefined : JSON.parse(DECODER.decode(bytes))
      return validate === undefined ? (value as T) : validate(value)
    },
  }
}
