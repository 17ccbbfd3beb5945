/** The coordinator over time: exhausted terms and cluster merges. */
import { expect, test } from 'vitest'
import type { ClusterState, Member } from '../../../src/membership/model/model.js'
import { lastFence } from '../../../src/services/units/allocation/fencing-token.js'
import { AllocationMachine } from '../../../src/services/units/allocation/machine.js'
import type { AllocationEffect, Term } from '../../../src/services/units/allocation/machine-io.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { Runner } from '../../../src/services/units/allocation/runner.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { AllocationCluster } from './allocation-cluster.js'

const ONE: Offer = { group: 'one', placement: 'oldest', shards: 0, standBy: undefined }
const CARTS: Offer = { group: 'carts', placement: 'spread', shards: 12, standBy: undefined }

test('a unit that stops a thousand times is reassigned each time with a higher token', () => {
  const cluster = new AllocationCluster()
  const a = cluster.add('a', [ONE])
  cluster.add('b', [ONE])
  let last = 0
  for (let times = 0; times < 1000; times++) {
    const fence = cluster.fences.get('one') ?? 0
    expect(fence).toBeGreaterThan(last)
    last = lastFence(fence)
    cluster.stop(a, 'one')
    cluster.pass(1000)
    expect(cluster.owners.get('one')).toEqual(['a'])
  }
  // 4 × 255 assignments, using no more terms than needed. Each term counts as one second.
  expect((last - lastFence(cluster.firstFence)) / 2 ** 16).toBeLessThan(1010)
})

test('starts above the stored terms of an earlier cluster', () => {
  const cluster = new AllocationCluster()
  const a = cluster.add('a', [])
  const number = 4e9
  cluster.submit(a, [{ type: 'termSeen', number }])
  cluster.submit(a, [{ type: 'offer', offer: ONE }])
  cluster.pass(1000)
  expect(cluster.fences.get('one')).toBeGreaterThan((number + 1) * 2 ** 16)
})

test('no member is assigned more than unitsMax units', () => {
  const cluster = new AllocationCluster()
  const groups = ['x', 'y', 'z'].map((group): Offer => ({ ...CARTS, group, shards: 4096 }))
  cluster.add('a', groups)
  cluster.pass(1000)
  expect(cluster.loads).toEqual({ a: UNIT_LIMITS.unitsMax })
})

test('an unstarted assignment of an earlier coordinator is void', () => {
  const effects: AllocationEffect[] = []
  const runner = new Runner((effect) => void effects.push(effect), false)
  runner.offer(ONE)
  const [first, second] = [1, 2].map(
    (number): Term => ({ number, coordinator: `00000000000000a${number}` }),
  ) as [Term, Term]
  const assignment = (number: number, units: readonly string[]) =>
    ({
      type: 'orders',
      term: first,
      number,
      report: 0,
      units,
      assignmentNumbers: [1],
      mismatched: [],
    }) as const
  runner.asked(first, 0)
  runner.assigned(assignment(1, ['one']))
  runner.assigned(assignment(2, []))
  runner.assigned(assignment(3, ['one']))
  expect(effects.map(({ type }) => type)).toEqual(['start', 'stop'])
  runner.asked(second, 0)
  runner.stopped('one')
  expect(effects).toHaveLength(2)
  expect(runner.holds).toEqual([])
})

test('a unit that is reassigned while stopping restarts afterwards', () => {
  const effects: AllocationEffect[] = []
  const runner = new Runner((effect) => void effects.push(effect), false)
  runner.offer(ONE)
  const term = { number: 1, coordinator: '00000000000000a1' }
  runner.asked(term, 0)
  for (const [number, units] of [[], ['one'], [], ['one']].entries())
    runner.assigned({
      type: 'orders',
      term,
      number,
      report: 0,
      units,
      assignmentNumbers: [1],
      mismatched: [],
    })
  runner.stopped('one')
  expect(effects.map(({ type }) => type)).toEqual(['start', 'stop', 'start'])
})

test('a briefly unreachable member keeps its units', () => {
  const cluster = new AllocationCluster()
  cluster.add('a', [])
  const b = cluster.add('b', [ONE])
  cluster.add('c', [ONE])
  cluster.pass(1000)
  for (const reachability of ['unreachable', 'reachable', 'unreachable', 'reachable'] as const) {
    cluster.change(b, { reachability })
    cluster.pass(5000)
    expect(cluster.owners.get('one')).toEqual(['b'])
  }
  expect(cluster.starts.get('one')).toBe(1)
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
  const coordinator = new AllocationMachine(a.uid, 0)
  const state = { members: [a, b, c], self: a, fenced: false } as unknown as ClusterState
  const elected = { term: 1, holders: new Set([a.uid, b.uid, c.uid]), recovered: undefined }
  const submit = (from: Member, term: Term, number: number) =>
    coordinator.handle(
      [
        { type: 'state', state },
        { type: 'coordination', view: { coordinator: a.uid, elected, leaseTerm: 0 } },
        {
          type: 'message',
          from: from.uid,
          message: { type: 'report', term, number, order: 0, offers: [ONE], holds: ['one'] },
        },
      ],
      1000,
    )
  const sent = (effects: readonly AllocationEffect[]) =>
    effects.flatMap((effect) => (effect.type === 'send' ? [effect] : []))
  const [ask] = sent(submit(b, { number: 0, coordinator: '' }, 1))
  const term = ask?.message.term as Term
  const assignment = [...sent(submit(b, term, 2)), ...sent(submit(c, term, 2))]
  const last = new Map(assignment.map(({ to, message }) => [to, message.type === 'orders' && message.units]))
  expect([...last.values()].flat()).toEqual(['one'])
})
