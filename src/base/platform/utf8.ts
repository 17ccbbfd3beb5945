/**
 * UTF-8 conversion in place, for the message path. These are the primitives behind `buffer.toString()` and
 * `buffer.write()`. They accept any Uint8Array, so a message needs no Buffer view or temporary array.
 */
const { utf8Slice, utf8Write } = Buffer.prototype as {
  utf8Slice(this: Uint8Array, from: number, to: number): string
  utf8Write(this: Uint8Array, text: string, at: number, bytesMax: number): number
}

const STRICT_DECODER = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

const ASCII_MAX = 0x7f
/** A direct-mapped cache for `readName`. Comparing a longer name would cost more than decoding it. */
const RECENT_NAMES: string[] = new Array(2048).fill('')
const RECENT_LENGTH_MAX = 32

/** An upper bound on the encoded length: one UTF-16 code unit takes at most three bytes. */
export function utf8BytesMax(text: string): number {
  return 3 * text.length
}

/** Writes `text` and returns its length in bytes. `bytes` must have room for `bytesMax` from `at`. */
export function writeUtf8(
  bytes: Uint8Array,
  at: number,
  text: string,
  bytesMax = utf8BytesMax(text),
): number {
  return utf8Write.call(bytes, text, at, bytesMax)
}

/** Decodes `bytes[from..to)`, keeping a byte order mark. Throws a `TypeError` for invalid UTF-8. */
export function readUtf8(bytes: Uint8Array, from: number, to: number): string {
  const text = utf8Slice.call(bytes, from, to)
  // Invalid bytes become U+FFFD. Only the slower decoder can tell them from a U+FFFD that was sent.
  return text.includes('\uFFFD') ? STRICT_DECODER.decode(bytes.subarray(from, to)) : text
}

/** Like `Buffer.byteLength`, but faster for a short ASCII string. */
export function nameLength(name: string): number {
  for (let at = 0; at < name.length; at++) if (name.charCodeAt(at) > ASCII_MAX) return Buffer.byteLength(name)
  return name.length
}

/**
 * Decodes a name, replacing invalid bytes. A recent ASCII name returns the same string again, which saves the
 * conversion, and the hashing when it is used as a key.
 */
export function readName(bytes: Uint8Array, from: number, to: number): string {
  const length = to - from
  if (length > RECENT_LENGTH_MAX) return utf8Slice.call(bytes, from, to)
  let hash = 0
  for (let at = from; at < to; at++) hash = (Math.imul(hash, 31) + bytes[at]!) | 0
  const slot = hash & (RECENT_NAMES.length - 1)
  const recent = RECENT_NAMES[slot]!
  let isSame = recent.length === length
  for (let at = 0; isSame && at < length; at++) {
    const byte = bytes[from + at]!
    isSame = byte <= ASCII_MAX && byte === recent.charCodeAt(at)
  }
  if (!isSame) RECENT_NAMES[slot] = utf8Slice.call(bytes, from, to)
  return RECENT_NAMES[slot]!
}
