/** Splits a byte stream into lines. */
import { TRACE_LIMITS } from './limits.js'

const NEWLINE = 0x0a

/** Passes lines as byte ranges, to avoid allocating a string for each. */
export class LineSplitter {
  private rest = new Uint8Array()
  lineNumber = 0

  /** Calls `onLine` for each complete line. Returns false if a line exceeds `lineBytesMax`. */
  push(chunk: Uint8Array, onLine: (bytes: Uint8Array, from: number, until: number) => void): boolean {
    const bytes = this.rest.length === 0 ? chunk : joined(this.rest, chunk)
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
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const all = new Uint8Array(first.length + second.length)
  all.set(first)
  all.set(second, first.length)
  return all
}
