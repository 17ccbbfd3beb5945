/** Allocation messages survive a round trip, and malformed input is rejected. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import type { AllocationMessage } from '../../../src/services/units/allocation/machine-io.js'
import { decodeAllocation, encodeAllocation } from '../../../src/services/units/io/codec.js'
import { wireJson } from './wire-json.js'

const uid = fc.integer({ min: 1, max: 2 ** 41 }).map((startedAtMs) => makeUid(startedAtMs, 7))
const term = fc.record({ number: fc.integer({ min: 1, max: 2 ** 32 }), coordinator: uid })
const count = fc.integer({ min: 1, max: 1e6 })
const name = fc.stringMatching(/^[a-z]{1,20}(#[0-9]{1,3})?$/)
const offer = fc.record({
  group: name,
  placement: fc.constantFrom('oldest' as const, 'spread' as const, 'home' as const),
  shards: fc.integer({ min: 0, max: 4096 }),
  standBy: fc.constantFrom(undefined, { afterMs: 5, handsBack: true }),
})
const message: fc.Arbitrary<AllocationMessage> = fc.oneof(
  fc.record({ type: fc.constantFrom('ask' as const, 'stale' as const), term }),
  fc.record({
    type: fc.constant('report' as const),
    term,
    number: count,
    order: count,
    offers: fc.array(offer),
    holds: fc.array(name),
  }),
  fc.record({
    type: fc.constant('orders' as const),
    term,
    number: count,
    report: count,
    units: fc.array(name),
    assignmentNumbers: fc.array(fc.integer({ min: 0, max: 255 })),
    mismatched: fc.array(name),
  }),
)

test('every message is read as it was written', () => {
  fc.assert(
    fc.property(message, (sent) => {
      expect(decodeAllocation(encodeAllocation(sent))).toEqual(sent)
    }),
  )
})

test('decoding malformed input never throws', () => {
  const broken = fc.tuple(message, fc.string(), fc.jsonValue()).map(([sent, key, value]) => {
    const keys = Object.keys(sent)
    return { ...sent, [keys[key.length % keys.length] as string]: value }
  })
  fc.assert(
    fc.property(fc.oneof(broken, fc.jsonValue()), (value) => {
      const read = decodeAllocation(wireJson(value))
      if (read !== undefined) expect(decodeAllocation(encodeAllocation(read))).toEqual(read)
    }),
  )
  expect(decodeAllocation(Uint8Array.of(1, 2, 3))).toBeUndefined()
})
