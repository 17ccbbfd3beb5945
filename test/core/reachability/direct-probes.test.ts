import { expect, it } from 'vitest'
import { Seeking } from '../../../src/core/reachability/direct-probes.js'
import { RollCall } from '../../../src/core/reachability/roll-call.js'
import { Returns } from '../../../src/core/reachability/stale-observers.js'
import { range, Scene, uid } from '../scene.js'

/** All members but the first two have missed a roll call. */
function setUp(count: number) {
  const s = new Scene(count, { observersMax: 2 })
  const calls = new RollCall(s.env, { isLinked: () => false, returns: new Returns(s.env) })
  const seeking = new Seeking(s.env, calls)
  s.says(2, { rollCall: 1 })
  calls.attend()
  s.time(3000)
  s.misses(range(3, count))
  return {
    s,
    seeking,
    step: s.stepper(() => {
      calls.attend()
      seeking.settle()
    }),
  }
}

it('dials a few members in turn with back-off, and resets it for the next partition', () => {
  const { s, seeking, step } = setUp(6)
  expect(step().did()).toEqual(['connect 3', 'connect 4'])
  s.misses([3])
  expect(step(4499).did()).toEqual([])
  expect(step(4500).did()).toEqual(['disconnect 3', 'disconnect 4', 'connect 5', 'connect 6'])
  for (const seconds of [3, 6, 12, 24, 48, 60, 60]) {
    expect(seeking.nextDeadline()).toBe(s.env.nowMs + seconds * 1000)
    step(seeking.nextDeadline())
  }
  for (const n of range(3, 6)) s.says(n, { rollCall: 1 })
  s.misses([])
  step()
  expect(seeking.nextDeadline()).toBeUndefined()
  s.says(2, { rollCall: 2 })
  s.misses([3])
  step()
  step(900_000)
  expect(seeking.nextDeadline()).toBe(901_500)
  s.remove(1)
  expect(seeking.nextDeadline()).toBeUndefined()
})

it('skips downed and suspected members, and keeps found ones linked until all is healthy', () => {
  const { s, seeking, step } = setUp(7)
  s.move(3, 'down')
  s.accuses(2, [4])
  step()
  seeking.linkUp(uid(4))
  seeking.linkUp(uid(5))
  expect(s.did()).toEqual(['connect 5', 'connect 6', 'digest 5'])
  s.says(5, { rollCall: 1 })
  expect(step(4500).did()).toEqual(['disconnect 6', 'connect 7'])
  s.remove(6)
  s.remove(7)
  expect(step().did()).toEqual(['disconnect 7'])
  s.misses([])
  s.accuses(2, [1, 4])
  expect(step().did()).toEqual([])
  s.accuses(2, [4])
  expect(step().did()).toEqual(['disconnect 5'])
})
