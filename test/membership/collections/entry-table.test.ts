import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { makeUid, type Uid } from '../../../src/base/address.js'
import { EntryTable } from '../../../src/membership/collections/entry-table.js'
import { Slots } from '../../../src/membership/collections/slots.js'
import { ChangeLog } from '../../../src/membership/state/change-log.js'
import { VersionVector } from '../../../src/membership/state/version-vector.js'

const uidOf = (number: number): Uid => makeUid(1_700_000_000_000 + number, 0)

/** `put` stores an entry for a uid, `delete` removes the entry, and `drop` releases the slot. */
const steps = fc.array(
  fc.record({ does: fc.constantFrom('put', 'put', 'put', 'delete', 'drop'), uid: fc.nat(40) }),
  { maxLength: 200 },
)

describe('columns indexed by slot', () => {
  it('behave like a map in uid order while slots are allocated and released', () => {
    fc.assert(
      fc.property(steps, (all) => {
        const slots = new Slots()
        const table = new EntryTable<{ readonly seq: number }>(slots)
        const vector = new VersionVector(slots)
        const expected = new Map<Uid, { readonly seq: number }>()
        for (const [i, { does, uid }] of all.entries()) {
          const key = uidOf(uid)
          if (does === 'put') {
            const entry = { seq: i + 1 }
            slots.allocate([key])
            const slot = slots.slotOf(key) as number
            table.put(slot, entry)
            vector.put(slot, entry.seq)
            expected.set(key, entry)
          } else if (does === 'delete') {
            expect(table.delete(key)).toBe(expected.delete(key))
            const slot = slots.slotOf(key)
            if (slot !== undefined) vector.put(slot, 0)
          } else {
            slots.release(key)
            expected.delete(key)
          }
          const sorted = [...expected].sort(([a], [b]) => (a < b ? -1 : 1))
          expect([...table]).toEqual(sorted)
          expect(table.values()).toEqual(sorted.map(([, entry]) => entry))
          expect(table.size).toBe(expected.size)
          expect([...vector]).toEqual(sorted.map(([known, { seq }]) => [known, seq]))
        }
      }),
    )
  })

  it('find all changes since any log position, even after slots have moved', () => {
    fc.assert(
      fc.property(fc.array(fc.nat(400), { maxLength: 600 }), fc.nat(600), (learned, from) => {
        const slots = new Slots()
        const log = new ChangeLog(slots)
        let cursor = log.end
        const expected = new Set<Uid>()
        for (const [i, number] of learned.entries()) {
          if (i === from) {
            cursor = log.end
            expected.clear()
          }
          const uid = uidOf(number)
          slots.allocate([uid])
          log.append('presence', slots.slotOf(uid) as number, undefined, false)
          expected.add(uid)
        }
        const found: (Uid | undefined)[] = []
        log.since(cursor, uidOf(999), (_, slot) => found.push(slots.uidIndex.uids[slot]))
        expect(found.toSorted()).toEqual([...expected].toSorted())
      }),
    )
  })
})
