import fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodePacket, encodePacket } from '../../../src/integrations/frameworks/socket-io/packet-codec.js'

const through = (value: unknown) => (decodePacket(encodePacket([value])) as unknown[])[0]

test('JSON values round-trip with and without binary data', () => {
  fc.assert(
    fc.property(fc.jsonValue(), fc.uint8Array(), (value, bytes) => {
      const expected = JSON.stringify(value)
      expect(JSON.stringify(through(value))).toBe(expected)
      const [same, { deep }] = through([value, { deep: [bytes] }]) as [unknown, { deep: Buffer[] }]
      expect([JSON.stringify(same), deep]).toEqual([expected, [Buffer.from(bytes)]])
    }),
  )
})

test('binary data arrives as Buffers, including from toJSON, and the input is not modified', () => {
  const view = new DataView(Uint8Array.of(1, 2, 3, 4).buffer, 1, 2)
  const value = {
    view,
    whole: Uint8Array.of(5).buffer,
    at: new Date(0),
    own: { toJSON: () => [Buffer.of(6)] },
  }
  const before = { ...value }
  const at = '1970-01-01T00:00:00.000Z'
  expect(through(value)).toEqual({ view: Buffer.of(2, 3), whole: Buffer.of(5), at, own: [Buffer.of(6)] })
  expect(value).toEqual(before)
})

test('a truncated part or an invalid path is rejected', () => {
  const bytes = encodePacket([{ abcdefghi: { x: Buffer.of(1, 2) } }])
  expect(() => decodePacket(bytes.subarray(0, -1))).toThrow('truncated')
  bytes.write('__proto__', bytes.lastIndexOf('abcdefghi'))
  expect(() => decodePacket(bytes)).toThrow('invalid path')
})
