import { expect, it } from 'vitest'
import { MutualRemoval } from '../../../src/membership/merge/mutual-removal.js'
import { at, peer, range, Scene, type Setup, uid } from '../scene.js'

function setUp(count: number, lost: number[], setup: Setup = {}) {
  const s = new Scene(count, setup)
  const sides = new MutualRemoval(s.context)
  for (const n of lost) s.remove(n)
  const refuse = (...all: number[]) => {
    for (const n of all) sides.refusedBy(uid(n), at(n))
  }
  const outcome = (ms: number) => {
    s.time(ms)
    return sides.decide()?.outcome
  }
  return { s, sides, refuse, outcome }
}

it.each([
  [3, [2, 3], 1, 'yields'],
  [3, [1], 2, 'waits'],
  [2, [2], 1, 'waits'],
  [2, [1], 2, 'yields'],
])('of %i, without %j, node %i %s after the confirming dials', (count, lost, self, expected) => {
  const { s, sides, refuse, outcome } = setUp(count, lost, { self: peer(self) })
  refuse(...lost)
  s.add(9)
  expect(outcome(9999)).toBe('waits')
  expect(s.effects()).toEqual([])
  expect(sides.nextDeadline()).toBe(10_000)
  outcome(10_000)
  refuse(...lost)
  expect(outcome(12_499)).toBe('waits')
  expect(s.effects()).toEqual(lost.map((n) => `probe ${n}`))
  expect(sides.nextDeadline()).toBe(12_500)
  expect(outcome(12_500)).toBe(expected)
})

it('yields if the other side does not, and resets that timeout afterwards', () => {
  const { s, sides, refuse, outcome } = setUp(3, [3])
  for (const ms of [0, 50_000]) {
    s.time(ms)
    refuse(3)
    outcome(ms + 10_000)
    refuse(3)
    expect(outcome(ms + 12_500)).toBe('waits')
    outcome(ms + 17_499)
    expect(sides.nextDeadline()).toBe(ms + 17_500)
    expect(outcome(ms + 17_500)).toBe('waits')
    refuse(3)
    expect(outcome(ms + 20_000)).toBe('yields')
    expect(s.effects()).toEqual(['probe 3', 'probe 3'])
    sides.forgetOlderIncarnations(peer(9, 3))
    expect(sides.decide()).toBeUndefined()
  }
})

it('requires a rejection and an answer to the confirming dial', () => {
  const { s, sides, refuse, outcome } = setUp(3, [2, 3])
  sides.removedMemberAnswered(at(2))
  expect(outcome(0)).toBeUndefined()
  refuse(2)
  s.time(500)
  sides.removedMemberAnswered(at(2))
  sides.removedMemberAnswered(at(3))
  expect(outcome(10_000)).toBe('waits')
  expect(outcome(12_500)).toBeUndefined()
  expect(sides.otherAddresses()).toEqual([])
})

it('does not count members, or nodes that have left, exited or rejoined', () => {
  const { s, sides, refuse } = setUp(6, [5, 6])
  s.move(2, 'down')
  s.setPresence(2, { exitConfirmed: true })
  sides.decide()
  s.remove(2)
  s.remove(3, 'left')
  refuse(2, 3)
  sides.refusedBy(uid(4), at(5))
  expect(sides.nextDeadline()).toBeUndefined()
  refuse(5)
  sides.refusedBy(uid(8), at(6))
  sides.forgetOlderIncarnations(peer(20))
  sides.forgetOlderIncarnations(peer(5))
  expect(sides.otherAddresses()).toEqual([at(5), at(6)])
  s.add(9, peer(9, 5))
  expect(sides.downedAddresses()).toEqual([at(6), at(2)])
  expect(sides.otherAddresses()).toEqual([at(6)])
})

it('searches for the 32 most recently downed members', () => {
  const { s, sides } = setUp(40, range(2, 40))
  expect(sides.downedAddresses()).toEqual(range(9, 40).map(at))
  s.forget(10)
  expect(sides.downedAddresses()).toEqual(range(9, 40).map(at))
})

it('yields to an unknown cluster that rejects it twice, and reports it once', () => {
  const { s, sides, refuse } = setUp(2, [])
  const step = s.stepper(() => expect(sides.removingCluster()).toBeUndefined())
  refuse(8)
  expect(sides.nextDeadline()).toBe(10_000)
  expect(step(10_000).effects()).toEqual(['probe 8'])
  step(12_500)
  refuse(9)
  expect(step(22_500).effects()).toEqual(['probe 9'])
  refuse(9)
  s.time(25_000)
  expect(sides.removingCluster()).toMatchObject({
    uid: uid(9),
    nodeId: '10.0.0.1:9',
    address: at(9),
    outcome: 'yields',
  })
  step()
})

it('attributes an answer to the member last removed at the address', () => {
  const { s, sides } = setUp(3, [3])
  s.add(4, { address: at(3) })
  s.remove(4)
  sides.refusedBy(uid(9), at(3))
  expect(sides.decide()?.nodeId).toBe('n4')
})

it('does not yield if the only rejecting node has gone silent', () => {
  const { sides, refuse, outcome } = setUp(4, [2, 3, 4])
  refuse(2)
  outcome(10_000)
  for (const n of [3, 4]) sides.removedMemberAnswered(at(n))
  expect(outcome(12_500)).toBeUndefined()
})
