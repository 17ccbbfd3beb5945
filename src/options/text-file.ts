/**
 * The one reader of text files that people bring. However an editor, a shell or a spreadsheet has saved a text, it is the same text here:
 * UTF-8 or UTF-16, with a byte order mark or without, with any line ends, with blanks at the end of its lines.
 */
import { isUtf8 } from 'node:buffer'
import { closeSync, openSync, readSync } from 'node:fs'

/** The message is a clause about the file, as in `it is empty`. Whoever catches it names the file. */
export class BadText extends Error {}

type Encoding = 'utf8' | 'utf16le' | 'utf16be'

const CARRIAGE_RETURN = 0x0d
const NO_BYTES = Buffer.alloc(0)
const PIECE_BYTES = 64 * 1024
/** As many as tell the encodings apart. */
const HEAD_BYTES = 4
const SAVE_AGAIN = 'save it as plain text in UTF-8'

/** How files begin that are taken for text by mistake, each byte as one character. */
const NO_TEXTS: readonly (readonly [head: string, what: string])[] = [
  ['\xff\xfe\0\0', 'in UTF-32'],
  ['\0\0\xfe\xff', 'in UTF-32'],
  ['PK\x03\x04', 'a zip archive, as spreadsheets and word processors write'],
  ['\xd0\xcf\x11\xe0', 'a document of Excel or Word'],
  ['{\\rt', 'rich text'],
  ['\x1f\x8b', 'compressed with gzip'],
]

function encodingOf(head: Buffer): { readonly encoding: Encoding; readonly markBytes: number } {
  const begin = head.toString('latin1', 0, HEAD_BYTES)
  const [, what] = NO_TEXTS.find(([known]) => begin.startsWith(known)) ?? []
  if (what !== undefined) throw new BadText(`it is ${what}; ${SAVE_AGAIN}`)
  if (begin.startsWith('\xef\xbb\xbf')) return { encoding: 'utf8', markBytes: 3 }
  if (begin.startsWith('\xff\xfe')) return { encoding: 'utf16le', markBytes: 2 }
  if (begin.startsWith('\xfe\xff')) return { encoding: 'utf16be', markBytes: 2 }
  // Without a mark UTF-16 shows by its first two letters: every other byte of them is 0.
  const zeros = [...begin].map((byte) => (byte === '\0' ? '0' : 'x')).join('')
  return { encoding: zeros === 'x0x0' ? 'utf16le' : zeros === '0x0x' ? 'utf16be' : 'utf8', markBytes: 0 }
}

/** A file of any length, piece by piece: out comes UTF-8 without a mark, whose lines end with `\n`. Throws `BadText`. */
export class PlainBytes {
  #encoding: Encoding | undefined
  /** The first bytes until they tell the encoding; then the half of a character of UTF-16. */
  #held: Buffer = NO_BYTES
  #isAfterReturn = false

  push(chunk: Uint8Array): Buffer {
    const piece = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    const bytes = this.#held.length === 0 ? piece : Buffer.concat([this.#held, piece])
    if (this.#encoding !== undefined || bytes.length >= HEAD_BYTES) return this.#plain(bytes)
    this.#held = Buffer.from(bytes)
    return NO_BYTES
  }

  /** What a file too short to tell its encoding has held back. */
  end(): Buffer {
    return this.#encoding === undefined ? this.#plain(this.#held) : NO_BYTES
  }

  /** At the end: the file stops in the middle of a character. */
  get isTorn(): boolean {
    return this.#held.length > 0
  }

  #plain(given: Buffer): Buffer {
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
    const isHalfAPair = units.length > 0 && (units.at(-1)! & 0xfc) === 0xd8
    const until = isHalfAPair ? units.length - 2 : units.length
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

/** Of what `PlainBytes` gives. What is no UTF-8 is read as Latin-1, which has the letters of Windows' western code page. */
export function decodeText(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  // Files that were put one behind the other bring a mark each.
  return buffer.toString(isUtf8(buffer) ? 'utf8' : 'latin1').replace(/^\uFEFF+/gm, '')
}

/** The same for a line that is never made a text: where it begins behind a mark of its own. */
export function afterMark(bytes: Uint8Array, from: number): number {
  return bytes[from] === 0xef && bytes[from + 1] === 0xbb && bytes[from + 2] === 0xbf ? from + 3 : from
}

/** Lines keep their numbers: empty ones stay. Throws `BadText`. */
export function textOf(bytes: Uint8Array): string {
  const plain = new PlainBytes()
  const lines = decodeText(Buffer.concat([plain.push(bytes), plain.end()])).split('\n')
  const binary = plain.isTorn ? lines.length - 1 : lines.findIndex((line) => line.includes('\0'))
  if (binary !== -1)
    throw new BadText(`it is no text in line ${binary + 1}, or mixes UTF-8 and UTF-16; ${SAVE_AGAIN}`)
  return lines.map((line) => line.trimEnd()).join('\n')
}

/** Of a pipe as well, whose length nobody knows beforehand. Throws `BadText`. */
export function readBytes(path: string, bytesMax: number): Buffer {
  const pieces: Buffer[] = []
  let length = 0
  let file: number | undefined
  try {
    file = openSync(path, 'r')
    const room = Buffer.alloc(PIECE_BYTES)
    for (let read = readSync(file, room); read > 0; read = readSync(file, room)) {
      length += read
      if (length > bytesMax) break
      pieces.push(Buffer.from(room.subarray(0, read)))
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

/** Throws `BadText`, with the line where the parser tells the place. */
export function parseJson(text: string): unknown {
  if (text.trim() === '') throw new BadText('it is empty')
  try {
    return JSON.parse(text)
  } catch (cause) {
    const line = (_: string, at: string) => `in line ${text.slice(0, Number(at)).split('\n').length}`
    const why = (cause as Error).message.replace(/(?:in JSON )?at position (\d+).*/s, line)
    throw new BadText(`it is not JSON: ${why.replace(/\s+/g, ' ')}`, { cause })
  }
}
