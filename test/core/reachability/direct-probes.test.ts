import { expect, it } from 'vitest'
import { DirectProbes } from '../../../src/core/reachability/direct-probes.js'
import { RollCall } from '../../../src/core/reachability/roll-call.js'
import { StaleObservers } from '../../../src/core/reachability/stale-observers.js'
import { range, Scene, uid } from '../scene.js'

/** All members but the first two have missed a roll call. */
function setUp(count: number) {
  const s = new Scene(count, { observersMax: 2 })
  const rollCalls = new RollCall(s.context, {
    isLinked: () => false,
    staleObservers: new StaleObservers(s.context),
  })
  const probes = new DirectProbes(s.context, rollCalls)
  s.setPresence(2, { rollCall: 1 })
  rollCalls.evaluate()
  s.time(3000)
  s.setVerdicts(range(3, count))
  return {
    s,
    probes,
    step: s.stepper(() => {
      rollCalls.evaluate()
      probes.evaluate()
    }),
  }
}

it('dials a few members in turn with back-off, and resets it for the next partition', () => {
  const { s, probes, step } = setUp(6)
  expect(step().effects()).toEqual(['connect 3', 'connect 4'])
  s.setVerdicts([3])
  expect(step(4499).effects()).toEqual([])
  expect(step(4500).effects()).toEqual(['disconnect 3', 'disconnect 4', 'connect 5', 'connect 6'])
  for (const seconds of [3, 6, 12, 24, 48, 60, 60]) {
    expect(probes.nextDeadline()).toBe(s.context.nowMs + seconds * 1000)
    step(probes.nextDeadline())
  }
  for (const n of range(3, 6)) s.setPresence(n, { rollCall: 1 })
  s.setVerdicts([])
  step()
  expect(probes.nextDeadline()).toBeUndefined()
  s.setPresence(2, { rollCall: 2 })
  s.setVerdicts([3])
  step()
  step(900_000)
  expect(probes.nextDeadline()).toBe(901_500)
  s.remove(1)
  expect(probes.nextDeadline()).toBeUndefined()
})

it('skips downed and suspected members, and keeps found ones linked until all is healthy', () => {
  const { s, probes, step } = setUp(7)
  s.move(3, 'down')
  s.suspects(2, [4])
  step()
  probes.linkUp(uid(4))
  probes.linkUp(uid(5))
  expect(s.effects()).toEqual(['connect 5', 'connect 6', 'digest 5'])
  s.setPresence(5, { rollCall: 1 })
  expect(step(4500).effects()).toEqual(['disconnect 6', 'connect 7'])
  s.remove(6)
  s.remove(7)
  expect(step().effects()).toEqual(['disconnect 7'])
  s.setVerdicts([])
  s.suspects(2, [1, 4])
  expect(step().effects()).toEqual([])
  s.suspects(2, [4])
  expect(step().effects()).toEqual(['disconnect 5'])
})
