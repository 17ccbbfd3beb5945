/**
 * Reads user-supplied text files. It accepts UTF-8 and UTF-16, and normalizes byte order marks, line endings
 * and trailing whitespace.
 */
import { isAscii, isUtf8 } from 'node:buffer'
import { closeSync, openSync, readSync } from 'node:fs'
import { getHeapStatistics } from 'node:v8'

/** An unreadable file. The message is a clause such as `it is empty`; the caller adds the file name. */
export class BadText extends Error {}

type Encoding = 'utf8' | 'utf16le' | 'utf16be'

const CARRIAGE_RETURN = 0x0d
const LINE_FEED = 0x0a
const NO_BYTES = Buffer.alloc(0)
const PIECE_BYTES = 64 * 1024
/** The number of leading bytes needed to detect the encoding. */
const HEAD_BYTES = 4
const SAVE_AGAIN = 'save it as plain text in UTF-8'
const MIB = 1024 * 1024
/** A smaller need for heap is not checked, so that a busy node still reads its small files. */
const CHECKED_BYTES_MIN = 16 * MIB
/** The heap that a parsed JSON value takes, apart from its characters. An empty object is the largest. */
const JSON_VALUE_BYTES = 64

/** Magic numbers, as Latin-1 strings, of unsupported formats that users mistake for plain text. */
const UNSUPPORTED_FORMATS: readonly (readonly [head: string, what: string])[] = [
  ['\xff\xfe\0\0', 'in UTF-32'],
  ['\0\0\xfe\xff', 'in UTF-32'],
  ['PK\x03\x04', 'a zip archive, as spreadsheets and word processors write'],
  ['\xd0\xcf\x11\xe0', 'a document of Excel or Word'],
  ['{\\rt', 'rich text'],
  ['\x1f\x8b', 'compressed with gzip'],
]

function encodingOf(head: Buffer): { readonly encoding: Encoding; readonly markBytes: number } {
  const begin = head.toString('latin1', 0, HEAD_BYTES)
  const [, what] = UNSUPPORTED_FORMATS.find(([known]) => begin.startsWith(known)) ?? []
  if (what !== undefined) throw new BadText(`it is ${what}; ${SAVE_AGAIN}`)
  if (begin.startsWith('\xef\xbb\xbf')) return { encoding: 'utf8', markBytes: 3 }
  if (begin.startsWith('\xff\xfe')) return { encoding: 'utf16le', markBytes: 2 }
  if (begin.startsWith('\xfe\xff')) return { encoding: 'utf16be', markBytes: 2 }
  // Without a byte order mark, detect UTF-16 by the zero bytes of its first two characters.
  const zeros = [...begin].map((byte) => (byte === '\0' ? '0' : 'x')).join('')
  return { encoding: zeros === 'x0x0' ? 'utf16le' : zeros === '0x0x' ? 'utf16be' : 'utf8', markBytes: 0 }
}

/** A streaming converter to UTF-8 with `\n` line endings and no byte order mark. Throws `BadText`. */
export class PlainBytes {
  #encoding: Encoding | undefined
  /** Buffers the first bytes until the encoding is known, and later any incomplete UTF-16 character. */
  #held: Buffer = NO_BYTES
  #isAfterReturn = false

  push(chunk: Uint8Array): Buffer {
    const piece = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    const bytes = this.#held.length === 0 ? piece : Buffer.concat([this.#held, piece])
    if (this.#encoding !== undefined || bytes.length >= HEAD_BYTES) return this.#convert(bytes)
    this.#held = Buffer.from(bytes)
    return NO_BYTES
  }

  /** Flushes a file that was too short for encoding detection. */
  end(): Buffer {
    return this.#encoding === undefined ? this.#convert(this.#held) : NO_BYTES
  }

  /** After `end`: true if the file ends in the middle of a character. */
  get isTorn(): boolean {
    return this.#held.length > 0
  }

  #convert(given: Buffer): Buffer {
    let bytes = given
    if (this.#encoding === undefined) {
      const { encoding, markBytes } = encodingOf(bytes)
      this.#encoding = encoding
      bytes = bytes.subarray(markBytes)
    }
    this.#held = NO_BYTES
    return this.#withNewlines(this.#encoding === 'utf8' ? bytes : this.#ofUtf16(bytes))
  }

  #ofUtf16(bytes: Buffer): Buffer {
    const units = Buffer.from(bytes.subarray(0, bytes.length & ~1))
    if (this.#encoding === 'utf16be') units.swap16()
    const endsInHighSurrogate = units.length > 0 && (units.at(-1)! & 0xfc) === 0xd8
    const until = endsInHighSurrogate ? units.length - 2 : units.length
    this.#held = Buffer.from(bytes.subarray(until))
    return Buffer.from(units.toString('utf16le', 0, until))
  }

  #withNewlines(bytes: Buffer): Buffer {
    if (bytes.length === 0 || !(this.#isAfterReturn || bytes.includes(CARRIAGE_RETURN))) return bytes
    const text = bytes.toString('latin1')
    const rest = this.#isAfterReturn && text.startsWith('\n') ? text.slice(1) : text
    this.#isAfterReturn = text.endsWith('\r')
    return Buffer.from(rest.replace(/\r\n?/g, '\n'), 'latin1')
  }
}

/** Decodes the output of `PlainBytes`. Invalid UTF-8 is read as Latin-1, which is close to Windows-1252. */
export function decodeText(bytes: Uint8Array): string {
  return decodeAs(bytes, isUtf8(bytes))
}

function decodeAs(bytes: Uint8Array, asUtf8: boolean): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  // Concatenated files can each have a byte order mark.
  return buffer.toString(asUtf8 ? 'utf8' : 'latin1').replace(/^\uFEFF+/gm, '')
}

/** Returns the offset after the UTF-8 byte order mark at `from`, or `from` if there is none. */
export function afterMark(bytes: Uint8Array, from: number): number {
  return bytes[from] === 0xef && bytes[from + 1] === 0xbb && bytes[from + 2] === 0xbf ? from + 3 : from
}

/** Decodes a whole file. Empty lines are kept, so line numbers stay valid. Throws `BadText`. */
export function textOf(bytes: Uint8Array): string {
  const plain = new PlainBytes()
  const pieces: Buffer[] = []
  for (let at = 0; at < bytes.length; at += PIECE_BYTES)
    pieces.push(plain.push(bytes.subarray(at, at + PIECE_BYTES)))
  const whole = Buffer.concat([...pieces.splice(0), plain.end()])
  const badAt = plain.isTorn ? whole.length : whole.indexOf(0)
  if (badAt !== -1) {
    const line = 1 + countOf('\n', whole.toString('latin1', 0, badAt))
    throw new BadText(`it is no text in line ${line}, or mixes UTF-8 and UTF-16; ${SAVE_AGAIN}`)
  }
  requireHeap(isAscii(whole) ? whole.length : 2 * whole.length)
  return withTrimmedLines(whole).toString()
}

/** Returns UTF-8. It works in pieces, because a string per line would take many times the size of the file. */
function withTrimmedLines(bytes: Buffer): Buffer {
  const asUtf8 = isUtf8(bytes)
  const pieces: Buffer[] = []
  for (let from = 0, to = 0; from < bytes.length; from = to) {
    to = bytes.indexOf(LINE_FEED, from + PIECE_BYTES) + 1 || bytes.length
    const lines = decodeAs(bytes.subarray(from, to), asUtf8).split('\n')
    pieces.push(Buffer.from(lines.map((line) => line.trimEnd()).join('\n')))
  }
  return Buffer.concat(pieces)
}

/** V8 aborts the process if its heap runs out. Half of the free heap is left for working with the content. */
function requireHeap(bytes: number): void {
  if (bytes < CHECKED_BYTES_MIN) return
  const { total_available_size: freeBytes, used_heap_size: usedBytes } = getHeapStatistics()
  if (2 * bytes <= freeBytes) return
  const heapMiB = Math.ceil((usedBytes + 2 * bytes) / MIB)
  throw new BadText(
    `it is too large for the heap of this process; split it, or set NODE_OPTIONS=--max-old-space-size=${heapMiB}`,
  )
}

function countOf(characters: string, text: string): number {
  let count = 0
  for (const one of characters)
    for (let at = text.indexOf(one); at !== -1; at = text.indexOf(one, at + 1)) count++
  return count
}

/** Reads a file or pipe of at most `bytesMax` bytes. Throws `BadText`. */
export function readBytes(path: string, bytesMax: number): Buffer {
  const pieces: Buffer[] = []
  let length = 0
  let file: number | undefined
  try {
    file = openSync(path, 'r')
    const buffer = Buffer.alloc(PIECE_BYTES)
    for (let read = readSync(file, buffer); read > 0; read = readSync(file, buffer)) {
      length += read
      if (length > bytesMax) break
      pieces.push(Buffer.from(buffer.subarray(0, read)))
    }
  } catch (cause) {
    throw new BadText((cause as Error).message, { cause })
  } finally {
    if (file !== undefined) closeSync(file)
  }
  if (length > bytesMax) throw new BadText(`it is longer than ${bytesMax} bytes`)
  return Buffer.concat(pieces)
}

/** Throws `BadText`. */
export function readTextFile(path: string, bytesMax: number): string {
  return textOf(readBytes(path, bytesMax))
}

/** Throws `BadText`, with a line number if the parser reports a position. */
export function parseJson(text: string): unknown {
  if (text.trim() === '') throw new BadText('it is empty')
  requireHeap(text.length + JSON_VALUE_BYTES * countOf('{[,', text))
  try {
    return JSON.parse(text)
  } catch (cause) {
    const line = (_: string, at: string) => `in line ${1 + countOf('\n', text.slice(0, Number(at)))}`
    const why = (cause as Error).message.replace(/(?:in JSON )?at position (\d+).*/s, line)
    throw new BadText(`it is not JSON: ${why.replace(/\s+/g, ' ')}`, { cause })
  }
}
