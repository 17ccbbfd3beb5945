/** Writes encoded values into a byte stream, each as a 4-byte little-endian length followed by its bytes. */
import type { NowOrLater } from '../../base/platform/now-or-later.js'
import { utf8BytesMax, writeUtf8 } from '../../base/platform/utf8.js'
import type { Payload } from '../bytes.js'

export const LENGTH_BYTES = 4
/** Speed: up to this length, it is cheaper to assume the largest size of a text than to measure it. */
const UNMEASURED_LENGTH_MAX = 256
const LENGTH_GAP = ' '.repeat(LENGTH_BYTES)

/** The two parts of an iterator's `next()`, without the chunk. Their calls must alternate, and must not overlap. */
export interface ValueSteps {
  /** Takes a step of the source of values. */
  readonly next: () => NowOrLater<IteratorResult<unknown>>
  /** Encodes the value of that step. Undefined is the end. */
  readonly encode: (step: IteratorResult<unknown>) => NowOrLater<Payload | undefined>
}

/**
 * Speed: with these steps, a stream encodes each value straight into its outbox. The key is the iterator itself, so a
 * wrapper or proxy around it, such as an interceptor's, still sees every chunk.
 */
export const VALUE_STEPS = new WeakMap<AsyncIterator<Payload>, ValueSteps>()

/** An upper bound on the size of a framed value. */
export function framedBytesMax(payload: Payload): number {
  if (typeof payload !== 'string') return LENGTH_BYTES + payload.length
  return LENGTH_BYTES + (isShortText(payload) ? utf8BytesMax(payload) : Buffer.byteLength(payload))
}

export function isShortText(payload: Payload): payload is string {
  return typeof payload === 'string' && payload.length <= UNMEASURED_LENGTH_MAX
}

/** Writes a framed value, and returns its size. `target` has room for `bytesMax` from `at`, which is enough. */
export function writeFramed(target: Uint8Array, at: number, payload: Payload, bytesMax: number): number {
  let { length } = payload
  if (typeof payload === 'string')
    length = writeUtf8(target, at + LENGTH_BYTES, payload, bytesMax - LENGTH_BYTES)
  else target.set(payload, at + LENGTH_BYTES)
  return writeLength(target, at, length)
}

/** Like `writeFramed` for each text. Speed: ASCII texts, whose lengths are known, need only one conversion. */
export function writeFramedTexts(
  target: Uint8Array,
  from: number,
  texts: readonly string[],
  bytesMax: number,
): number {
  const joined = texts.join(LENGTH_GAP)
  const isAscii = writeUtf8(target, from + LENGTH_BYTES, joined, bytesMax - LENGTH_BYTES) === joined.length
  let at = from
  for (const text of texts)
    at += isAscii ? writeLength(target, at, text.length) : writeFramed(target, at, text, framedBytesMax(text))
  return at - from
}

/** Returns the size of the framed value. */
function writeLength(target: Uint8Array, at: number, length: number): number {
  target[at] = length
  target[at + 1] = length >>> 8
  target[at + 2] = length >>> 16
  target[at + 3] = length >>> 24
  return LENGTH_BYTES + length
}

/**
 * Returns a framed value as a chunk. Speed: by default, a small chunk comes from Node's pool, because a new
 * `ArrayBuffer` costs more than encoding the value.
 */
export function chunkOf(
  payload: Payload,
  allocate: (size: number) => Uint8Array = Buffer.allocUnsafe,
): Uint8Array {
  const chunk = allocate(LENGTH_BYTES + Buffer.byteLength(payload))
  writeFramed(chunk, 0, payload, chunk.length)
  return chunk
}
