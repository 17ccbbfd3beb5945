/** Allocation messages survive a round trip, and malformed input is rejected. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { makeUid } from '../../../src/core/model/address.js'
import type { WorkMessage } from '../../../src/services/units/allocation/machine-io.js'
import { decodeWork, encodeWork } from '../../../src/services/units/io/codec.js'

const uid = fc.integer({ min: 1, max: 2 ** 41 }).map((startedAtMs) => makeUid(startedAtMs, 7))
const term = fc.record({ number: fc.integer({ min: 1, max: 2 ** 32 }), keeper: uid })
const count = fc.integer({ min: 1, max: 1e6 })
const name = fc.stringMatching(/^[a-z]{1,20}(#[0-9]{1,3})?$/)
const forMs = fc.integer({ min: 0, max: 60_000 })
const offer = fc.record({
  group: name,
  placement: fc.constantFrom('oldest' as const, 'spread' as const, 'home' as const),
  shards: fc.integer({ min: 0, max: 4096 }),
  standBy: fc.constantFrom(undefined, { afterMs: 5, handsBack: true }),
})
const message: fc.Arbitrary<WorkMessage> = fc.oneof(
  fc.record({ type: fc.constantFrom('ask' as const, 'stale' as const), term }),
  fc.record({
    type: fc.constant('report' as const),
    term,
    number: count,
    order: count,
    offers: fc.array(offer),
    holds: fc.array(name),
    mourned: fc.array(fc.record({ uid, nodeId: name, host: name, forMs })),
    refusals: fc.array(fc.record({ uid, forMs })),
  }),
  fc.record({
    type: fc.constant('orders' as const),
    term,
    number: count,
    report: count,
    units: fc.array(name),
    gifts: fc.array(fc.integer({ min: 0, max: 255 })),
    unlike: fc.array(name),
  }),
)

test('every message is read as it was written', () => {
  fc.assert(
    fc.property(message, (sent) => {
      expect(decodeWork(encodeWork(sent))).toEqual(sent)
    }),
  )
})

test('decodes a report of release 0.1.0, without refusals and hosts', () => {
  const { refusals: _, ...old } = {
    type: 'report',
    term: { number: 1, keeper: makeUid(1, 1) },
    number: 1,
    order: 0,
    offers: [],
    holds: [],
    mourned: [{ uid: makeUid(2, 1), nodeId: 'a', forMs: 5 }],
    refusals: [],
  }
  expect(decodeWork(Buffer.from(JSON.stringify(old)))).toEqual({ ...old, refusals: [] })
})

test('decoding malformed input never throws', () => {
  const broken = fc.tuple(message, fc.string(), fc.jsonValue()).map(([sent, key, value]) => {
    const keys = Object.keys(sent)
    return { ...sent, [keys[key.length % keys.length] as string]: value }
  })
  fc.assert(
    fc.property(fc.oneof(broken, fc.jsonValue()), (value) => {
      const read = decodeWork(Buffer.from(JSON.stringify(value) ?? ''))
      if (read !== undefined) expect(decodeWork(encodeWork(read))).toEqual(read)
    }),
  )
  expect(decodeWork(Uint8Array.of(1, 2, 3))).toBeUndefined()
})
