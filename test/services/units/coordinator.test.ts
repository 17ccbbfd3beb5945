/** The coordinator over time: exhausted terms, pauses and cluster merges. */
import { expect, test } from 'vitest'
import type { ClusterState, Member } from '../../../src/core/model/model.js'
import { lastFence } from '../../../src/services/units/allocation/fencing-token.js'
import { WorkMachine } from '../../../src/services/units/allocation/machine.js'
import type { Term, WorkEffect } from '../../../src/services/units/allocation/machine-io.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { Runner } from '../../../src/services/units/allocation/runner.js'
import { WORK_LIMITS } from '../../../src/services/units/limits.js'
import { Crew } from './allocation-cluster.js'

const ONE: Offer = { group: 'one', placement: 'oldest', shards: 0, standBy: undefined }
const CARTS: Offer = { group: 'carts', placement: 'spread', shards: 12, standBy: undefined }

test('a unit that stops a thousand times is reassigned each time with a higher token', () => {
  const crew = new Crew()
  const a = crew.add('a', [ONE])
  crew.add('b', [ONE])
  let last = 0
  for (let times = 0; times < 1000; times++) {
    const fence = crew.fences.get('one') ?? 0
    expect(fence).toBeGreaterThan(last)
    last = lastFence(fence)
    crew.stop(a, 'one')
    crew.pass(1000)
    expect(crew.owners.get('one')).toEqual(['a'])
  }
  // Four times 255, and no more terms than that takes: they are one second each.
  expect((last - lastFence(crew.firstFence)) / 2 ** 16).toBeLessThan(1010)
})

test('starts above the stored terms of an earlier cluster', () => {
  const crew = new Crew()
  const a = crew.add('a', [])
  const number = 4e9
  crew.tell(a, [{ type: 'termSeen', number }])
  crew.tell(a, [{ type: 'offer', offer: ONE }])
  crew.pass(1000)
  expect(crew.fences.get('one')).toBeGreaterThan((number + 1) * 2 ** 16)
})

test('a local pause does not count towards the removal margin', () => {
  const crew = new Crew()
  crew.add('a', [CARTS])
  const b = crew.add('b', [CARTS])
  crew.pass(2000)
  crew.lose(b, 20_000)
  crew.pass(1000)
  crew.stall(60_000)
  crew.pass(20_000)
  expect(crew.loads).toEqual({ a: 6 })
  crew.pass(WORK_LIMITS.laterMs)
  expect(crew.loads).toEqual({ a: 12 })
})

test('no member is assigned more than unitsMax units', () => {
  const crew = new Crew()
  const groups = ['x', 'y', 'z'].map((group): Offer => ({ ...CARTS, group, shards: 4096 }))
  crew.add('a', groups)
  crew.pass(1000)
  expect(crew.loads).toEqual({ a: WORK_LIMITS.unitsMax })
})

test('an unstarted assignment of an earlier coordinator is void', () => {
  const effects: WorkEffect[] = []
  const runner = new Runner((effect) => void effects.push(effect), false)
  runner.offer(ONE)
  const [first, second] = [1, 2].map((number): Term => ({ number, keeper: `00000000000000a${number}` })) as [
    Term,
    Term,
  ]
  const orders = (number: number, units: readonly string[]) =>
    ({ type: 'orders', term: first, number, report: 0, units, gifts: [1], unlike: [] }) as const
  runner.asked(first, 0)
  runner.ordered(orders(1, ['one']))
  runner.ordered(orders(2, []))
  runner.ordered(orders(3, ['one']))
  expect(effects.map(({ type }) => type)).toEqual(['start', 'stop'])
  runner.asked(second, 0)
  runner.stopped('one')
  expect(effects).toHaveLength(2)
  expect(runner.holds).toEqual([])
})

test('a unit that is reassigned while stopping restarts afterwards', () => {
  const effects: WorkEffect[] = []
  const runner = new Runner((effect) => void effects.push(effect), false)
  runner.offer(ONE)
  const term = { number: 1, keeper: '00000000000000a1' }
  runner.asked(term, 0)
  for (const [number, units] of [[], ['one'], [], ['one']].entries())
    runner.ordered({ type: 'orders', term, number, report: 0, units, gifts: [1], unlike: [] })
  runner.stopped('one')
  expect(effects.map(({ type }) => type)).toEqual(['start', 'stop', 'start'])
})

test('a briefly unreachable member keeps its units', () => {
  const crew = new Crew()
  crew.add('a', [])
  const b = crew.add('b', [ONE])
  crew.add('c', [ONE])
  crew.pass(1000)
  for (const reachability of ['unreachable', 'reachable', 'unreachable', 'reachable'] as const) {
    crew.change(b, { reachability })
    crew.pass(5000)
    expect(crew.owners.get('one')).toEqual(['b'])
  }
  expect(crew.starts.get('one')).toBe(1)
})

test('after a cluster merge, one of two owners stops', () => {
  const [a, b, c] = ['a', 'b', 'c'].map((nodeId, index) => ({
    nodeId,
    uid: `00000000000000a${index}`,
    address: { host: nodeId, port: 7000 },
    status: 'up',
    reachability: 'reachable',
    upNumber: index + 1,
  })) as [Member, Member, Member]
  const keeper = new WorkMachine(a.uid, 0)
  const state = { members: [a, b, c], self: a, fenced: false } as unknown as ClusterState
  const tell = (from: Member, term: Term, number: number) =>
    keeper.handle(
      [
        { type: 'state', state },
        {
          type: 'message',
          from: from.uid,
          message: { type: 'report', term, number, order: 0, offers: [ONE], holds: ['one'], mourned: [] },
        },
      ],
      1000,
    )
  const sent = (effects: readonly WorkEffect[]) =>
    effects.flatMap((effect) => (effect.type === 'send' ? [effect] : []))
  const [ask] = sent(tell(b, { number: 0, keeper: '' }, 1))
  const term = ask?.message.term as Term
  const orders = [...sent(tell(b, term, 2)), ...sent(tell(c, term, 2))]
  const last = new Map(orders.map(({ to, message }) => [to, message.type === 'orders' && message.units]))
  expect([...last.values()].flat()).toEqual(['one'])
})
