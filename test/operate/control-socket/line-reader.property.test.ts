import fc from 'fast-check'
import { expect, it } from 'vitest'
import { readLines } from '../../../src/operate/control-socket/line-reader.js'

/** All lines of these pieces, as a reader takes them. */
async function read(pieces: readonly Buffer[], lineBytesMax: number) {
  const lines: string[] = []
  const tooLong = new Error('too long')
  try {
    for await (const line of readLines(pieces, lineBytesMax, () => tooLong)) lines.push(line.toString())
  } catch (error) {
    return { lines, tooLong: error === tooLong }
  }
  return { lines, tooLong: false }
}

it('lines do not depend on chunk boundaries, up to the first that is too long', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'é', '🪿', '"', '\n'), maxLength: 60 })
  await fc.assert(
    fc.asyncProperty(text, fc.array(fc.nat(80)), fc.nat(12), async (content, cuts, lineBytesMax) => {
      const bytes = Buffer.from(content)
      const at = [0, ...cuts.filter((cut) => cut < bytes.length).sort((a, b) => a - b), bytes.length]
      const pieces = at.slice(1).map((end, i) => bytes.subarray(at[i], end))
      const parts = content.split('\n')
      const long = parts.findIndex((part) => Buffer.byteLength(part) > lineBytesMax)
      const expected = long === -1 ? parts.slice(0, -1) : parts.slice(0, long)
      expect(await read(pieces, lineBytesMax)).toEqual({ lines: expected, tooLong: long !== -1 })
    }),
  )
})
