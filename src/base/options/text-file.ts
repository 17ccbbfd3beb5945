/** Reads the text files that users supply. They must be UTF-8, with any line endings. */
import { closeSync, openSync, readSync } from 'node:fs'
import { jsonSizeFault } from './json-text.js'

/** An unreadable file. The message is a clause such as `it is empty`; the caller adds the file name. */
export class BadText extends Error {}

const PIECE_BYTES = 64 * 1024
const UTF8 = new TextDecoder('utf-8', { fatal: true })
const NOT_UTF8 =
  'not UTF-8 text; save it as plain text in UTF-8, not as UTF-16, in a Windows code page or as a document'

/** Drops a leading byte order mark. Throws `BadText`. */
export function decodeText(bytes: Uint8Array): string {
  try {
    // UTF-16 without a byte order mark can be valid UTF-8, but it has zero bytes.
    if (!bytes.includes(0)) return UTF8.decode(bytes)
  } catch {
    // The error below has the remedy.
  }
  throw new BadText(`it is ${NOT_UTF8}`)
}

/**
 * Decodes a whole file into lines that end with `\n`, without trailing whitespace. Empty lines are kept, so
 * line numbers stay valid. Throws `BadText`.
 */
export function textOf(bytes: Uint8Array): string {
  // Concatenated files can each have a byte order mark.
  const lines = decodeText(bytes).split(/(?:\r\n?|\n)\uFEFF*/)
  return lines.map((line) => line.trimEnd()).join('\n')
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

/** Refuses a file that is too large to parse before it decodes the file. Throws `BadText`. */
export function readJsonText(path: string, bytesMax: number): string {
  const bytes = readBytes(path, bytesMax)
  const fault = jsonSizeFault(bytes.length, 'this process')
  if (fault !== undefined) throw new BadText(fault)
  return textOf(bytes)
}

/** Throws `BadText`, with a line number if the parser reports a position. */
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

const SHOWN_CHARACTERS_MAX = 80

/** Quotes the beginning of a parsed value. It visits no more than it shows, so no depth overflows the stack. */
export function jsonExcerpt(value: unknown): string {
  let visits = 0
  const text =
    JSON.stringify(value, (_, part) => (visits++ > SHOWN_CHARACTERS_MAX ? null : part)) ?? 'missing'
  return text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}...` : text
}
