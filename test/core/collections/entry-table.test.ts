import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Table } from '../../../src/core/collections/entry-table.js'
import { Seats } from '../../../src/core/collections/slots.js'
import { makeUid, type Uid } from '../../../src/core/model/address.js'
import { LearnLog } from '../../../src/core/state/change-log.js'
import { VersionVector } from '../../../src/core/state/version-vector.js'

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
        const seats = new Seats()
        const table = new Table<{ readonly seq: number }>(seats)
        const vector = new VersionVector(seats)
        const expected = new Map<Uid, { readonly seq: number }>()
        for (const [i, { does, uid }] of all.entries()) {
          const key = uidOf(uid)
          if (does === 'put') {
            const entry = { seq: i + 1 }
            seats.seat([key])
            const place = seats.placeOf(key) as number
            table.put(place, entry)
            vector.put(place, entry.seq)
            expected.set(key, entry)
          } else if (does === 'delete') {
            expect(table.delete(key)).toBe(expected.delete(key))
            const place = seats.placeOf(key)
            if (place !== undefined) vector.put(place, 0)
          } else {
            seats.unseat(key)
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
        const seats = new Seats()
        const log = new LearnLog(seats)
        let cursor = log.end
        const expected = new Set<Uid>()
        for (const [i, number] of learned.entries()) {
          if (i === from) {
            cursor = log.end
            expected.clear()
          }
          const uid = uidOf(number)
          seats.seat([uid])
          log.append('presence', seats.placeOf(uid) as number, undefined, false)
          expected.add(uid)
        }
        const found: (Uid | undefined)[] = []
        log.since(cursor, uidOf(999), (_, place) => found.push(seats.roster.uids[place]))
        expect(found.toSorted()).toEqual([...expected].toSorted())
      }),
    )
  })
})
