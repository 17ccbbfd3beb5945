/**
 * UTF-8 conversion in place, for the message path. These are the primitives behind `buffer.toString()` and
 * `buffer.write()`. They accept any Uint8Array, so a message needs no Buffer view or temporary array.
 */
const { utf8Slice, utf8Write } = Buffer.prototype as {
  utf8Slice(this: Uint8Array, from: number, to: number): string
  utf8Write(this: Uint8Array, text: string, at: number, bytesMax: number): number
}

const STRICT_DECODER = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** An upper bound on the encoded length: one UTF-16 code unit takes at most three bytes. */
export function utf8BytesMax(text: string): number {
  return 3 * text.length
}

/** Writes `text` and returns its length in bytes. `bytes` must have room for `utf8BytesMax(text)` from `at`. */
export function writeUtf8(bytes: Uint8Array, at: number, text: string): number {
  return utf8Write.call(bytes, text, at, utf8BytesMax(text))
}

/** Decodes `bytes[from..to)`, keeping a byte order mark. Throws a `TypeError` for invalid UTF-8. */
export function readUtf8(bytes: Uint8Array, from: number, to: number): string {
  const text = utf8Slice.call(bytes, from, to)
  // Invalid bytes become U+FFFD. Only the slower decoder can tell them from a U+FFFD that was sent.
  return text.includes('\uFFFD') ? STRICT_DECODER.decode(bytes.subarray(from, to)) : text
}
