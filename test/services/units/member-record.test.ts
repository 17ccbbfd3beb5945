/** The coordinator never treats a unit as free while an assignment of it may still arrive. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type {
  AllocationEffect,
  AllocationMessage,
  Term,
} from '../../../src/services/units/allocation/machine-io.js'
import { MemberRecord } from '../../../src/services/units/allocation/member-record.js'
import { Runner } from '../../../src/services/units/allocation/runner.js'

const TERM: Term = { number: 1, coordinator: '00000000000000aa' }
const UNITS = ['a', 'b', 'c']

/** A member and the coordinator's record of it, over a link that loses, duplicates and delays messages. */
class Pair {
  readonly runner = new Runner((effect) => this.effects.push(effect), false)
  readonly peer = new MemberRecord('00000000000000bb')
  readonly effects: AllocationEffect[] = []
  readonly wire: AllocationMessage[] = []
  nowMs = 0

  constructor() {
    for (const group of UNITS) this.runner.offer({ group, placement: 'home', shards: 0, standBy: undefined })
    this.runner.asked(TERM, 0)
    this.talk()
  }

  talk(): void {
    this.nowMs += 1000
    this.runner.settle(TERM.coordinator, this.nowMs)
    for (const effect of this.effects.splice(0)) {
      if (effect.type === 'send') this.wire.push(effect.message)
      if (effect.type === 'stop') this.runner.stopped(effect.unit)
    }
    const assignment = this.peer.nextAssignment(TERM, this.nowMs, 500)
    if (assignment !== undefined) this.wire.push(assignment)
  }

  arrive(at: number, stays: boolean): void {
    if (this.wire.length === 0) return
    const index = at % this.wire.length
    const message = this.wire[index] as AllocationMessage
    if (!stays) this.wire.splice(index, 1)
    if (message.type === 'report') this.peer.receive(message)
    if (message.type === 'orders') this.runner.assigned(message)
  }
}

test('under message faults the record covers all running units, and converges to exactly those', () => {
  const step = fc.oneof(
    fc.record({ do: fc.constant('give' as const), unit: fc.nat(2), at: fc.nat(20) }),
    fc.record({ do: fc.constant('take' as const), unit: fc.nat(2), at: fc.nat(20) }),
    fc.record({ do: fc.constant('fail' as const), unit: fc.nat(2), at: fc.nat(20) }),
    fc.record({
      do: fc.constantFrom('arrive' as const, 'double' as const, 'lose' as const),
      unit: fc.nat(2),
      at: fc.nat(20),
    }),
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const pair = new Pair()
      const { peer, runner } = pair
      const check = () => {
        for (const unit of runner.holds) expect(peer.hasAnswered && !peer.mayHold(unit)).toBe(false)
      }
      for (const { do: what, unit, at } of steps) {
        const name = UNITS[unit] as string
        if (what === 'give' && peer.hasAnswered && !peer.mayHold(name)) peer.assign(name, 1)
        else if (what === 'take' && peer.assigned.has(name)) peer.revoke(name)
        else if (what === 'fail') runner.stopped(name)
        else if (what === 'lose') pair.wire.splice(at, 1)
        else pair.arrive(at, what === 'double')
        check()
        pair.talk()
        check()
      }
      for (let i = 0; i < 40; i++) {
        pair.talk()
        while (pair.wire.length > 0) pair.arrive(0, false)
      }
      expect([...peer.claims].sort()).toEqual([...runner.holds].sort())
      expect([...peer.assigned.keys()].sort()).toEqual([...runner.holds].sort())
    }),
    { numRuns: 300 },
  )
})

test('a unit that is revoked before its assignment is sent becomes free', () => {
  const peer = new MemberRecord('00000000000000bb')
  const report = { type: 'report', term: TERM, offers: [], holds: [] } as const
  peer.receive({ ...report, number: 1, order: 0 })
  peer.assign('a', 1)
  peer.revoke('a')
  peer.receive({ ...report, number: 2, order: peer.nextAssignment(TERM, 0, 500)!.number })
  expect(peer.mayHold('a')).toBe(false)
})
