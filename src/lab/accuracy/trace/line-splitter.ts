/** Splits a byte stream into lines. */
import { TRACE_LIMITS } from './limits.js'

const NEWLINE = 0x0a
const CARRIAGE_RETURN = 0x0d

/** Passes lines as byte ranges, to avoid allocating a string for each. */
export class LineSplitter {
  private rest = new Uint8Array()
  private isAfterReturn = false
  lineNumber = 0

  /** Calls `onLine` for each complete line. Returns false if a line exceeds `lineBytesMax`. */
  push(given: Uint8Array, onLine: (bytes: Uint8Array, from: number, until: number) => void): boolean {
    const chunk = this.withNewlines(given)
    const bytes = this.rest.length === 0 ? chunk : Buffer.concat([this.rest, chunk])
    let from = 0
    for (;;) {
      const newline = bytes.indexOf(NEWLINE, from)
      const until = newline === -1 ? bytes.length : newline
      if (until - from > TRACE_LIMITS.lineBytesMax) return false
      if (newline === -1) break
      this.lineNumber += 1
      onLine(bytes, from, until)
      from = newline + 1
    }
    this.rest = bytes.slice(from)
    return true
  }

  /** The bytes after the last newline. */
  get unended(): Uint8Array {
    return this.rest
  }

  /** Replaces the line endings CRLF and CR. Latin-1 maps each byte to itself. */
  private withNewlines(chunk: Uint8Array): Uint8Array {
    if (chunk.length === 0 || !(this.isAfterReturn || chunk.includes(CARRIAGE_RETURN))) return chunk
    const rest = chunk.subarray(this.isAfterReturn && chunk[0] === NEWLINE ? 1 : 0)
    this.isAfterReturn = chunk.at(-1) === CARRIAGE_RETURN
    return Buffer.from(Buffer.from(rest).toString('latin1').replace(/\r\n?/g, '\n'), 'latin1')
  }
}
