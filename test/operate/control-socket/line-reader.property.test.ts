import fc from 'fast-check'
import { expect, it } from 'vitest'
import { LineReader } from '../../../src/operate/control-socket/line-reader.js'

/** All lines of these pieces, as a reader takes them. */
function read(pieces: readonly Uint8Array[], lineBytesMax: number): { lines: string[]; tooLong: boolean } {
  const reader = new LineReader(lineBytesMax)
  const lines: string[] = []
  for (const piece of pieces) {
    reader.push(Buffer.from(piece))
    for (let line = reader.next(); line !== undefined; line = reader.next()) lines.push(line)
  }
  return { lines, tooLong: reader.isTooLong }
}

it('lines do not depend on chunk boundaries, up to the first that is too long', () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'é', '🪿', '"', '\n'), maxLength: 60 })
  fc.assert(
    fc.property(text, fc.array(fc.nat(80)), fc.nat(12), (content, cuts, lineBytesMax) => {
      const bytes = new TextEncoder().encode(content)
      const at = [0, ...cuts.filter((cut) => cut < bytes.length).sort((a, b) => a - b), bytes.length]
      const pieces = at.slice(1).map((end, i) => bytes.subarray(at[i], end))
      const parts = content.split('\n')
      const long = parts.findIndex((part) => Buffer.byteLength(part) > lineBytesMax)
      const expected = long === -1 ? parts.slice(0, -1) : parts.slice(0, long)
      expect(read(pieces, lineBytesMax)).toEqual({ lines: expected, tooLong: long !== -1 })
    }),
  )
})
