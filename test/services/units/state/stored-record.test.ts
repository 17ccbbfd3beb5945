/** The stored form of a typed state, and how readers without its metadata see it. */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { jsonCodec } from '../../../../src/messaging/codecs/json.js'
import { STRUCTURED_CODEC } from '../../../../src/messaging/values/structured.js'
import {
  readRecord,
  TOP_LEVEL_ONLY,
  writeRecord,
} from '../../../../src/services/units/state/stored-record.js'

/** How release 0.4.0 reads a typed state. */
const decodeWhole = (bytes: Uint8Array) => (bytes[0] === 0xff ? STRUCTURED_CODEC : jsonCodec()).decode(bytes)
const metadata = fc.record(
  {
    version: fc.nat(1),
    alarmAtMs: fc.maxSafeNat(),
    deleted: fc.array(fc.string({ unit: 'binary' })),
    declared: fc
      .tuple(fc.constantFrom('AAAA', TOP_LEVEL_ONLY), fc.base64String())
      .map((parts) => parts.join('').replaceAll('=', 'A')),
    isInitial: fc.constant(true),
  },
  { requiredKeys: ['version'] },
)

it.each([jsonCodec(), STRUCTURED_CODEC])(
  'a $name record reads back, and 0.4.0 refuses only a version or an alarm',
  (codec) =>
    fc.assert(
      fc.property(fc.jsonValue(), metadata, (value, given) => {
        const record = { ...given, body: new Uint8Array(codec.encode({ value })) }
        const bytes = writeRecord(record)
        expect(readRecord(bytes)).toEqual(record)
        if (given.version > 0 || given.alarmAtMs !== undefined) expect(() => decodeWhole(bytes)).toThrow()
        else expect(decodeWhole(bytes)).toEqual(decodeWhole(record.body))
      }),
    ),
)

it.each([
  ['{}\r\n', { version: 0 }, '{}\r\n'],
  ['{}\n\r\t\r\n', { version: 0, deleted: [] }, '{}'],
  [
    '\xfeskein{"version":2,"alarmAtMs":7,"deleted":["a"]}\n{}',
    { version: 2, alarmAtMs: 7, deleted: ['a'] },
    '{}',
  ],
])('reads the sample %j', (sample, expected, body) =>
  expect(readRecord(Buffer.from(sample, 'latin1'))).toEqual({ ...expected, body: Buffer.from(body) }),
)
