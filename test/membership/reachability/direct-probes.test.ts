import { expect, it } from 'vitest'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { DirectProbes } from '../../../src/membership/reachability/direct-probes.js'
import { RollCall } from '../../../src/membership/reachability/roll-call.js'
import { StaleObservers } from '../../../src/membership/reachability/stale-observers.js'
import { numberOf, range, Scene, uid } from '../scene.js'

/** Members that do not watch each other, and that member 1 does not watch. */
const HIDDEN = [10, 21, 31] as const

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

/** The `hidden` members owe an answer with all their observers. The others answer before the next step. */
function setUpHidden(hidden: readonly number[], count = 40) {
  const s = new Scene(count, { observersMax: 2, downing: manual() })
  const rollCalls = new RollCall(s.context, {
    isLinked: () => false,
    staleObservers: new StaleObservers(s.context),
  })
  const probes = new DirectProbes(s.context, rollCalls)
  const step = s.stepper(() => {
    rollCalls.evaluate()
    probes.evaluate()
  })
  const observersOf = (n: number) => s.context.overlay.observersOf(uid(n)).map(numberOf)
  const owing = new Set(hidden.flatMap((n) => [n, ...observersOf(n)]))
  const answering = range(1, count).filter((n) => !owing.has(n))
  expect(answering).toContain(1)
  s.setPresence(answering[1] as number, { rollCall: 1 })
  step()
  for (const n of answering) {
    s.suspects(
      n,
      [...owing].filter((subject) => observersOf(subject).includes(n)),
    )
  }
  expect(step(1).effects(), 'answers are under way').toEqual([])
  for (const n of answering.slice(1)) s.setPresence(n, { rollCall: 1 })
  return { s, step, rollCalls, observersOf }
}

it('dials the few members that no observer on this side watches, and waits half a timeout for them', () => {
  const { step, rollCalls } = setUpHidden([HIDDEN[0]])
  expect(step(5000).effects()).toEqual([`connect ${HIDDEN[0]}`])
  expect(rollCalls.answersDueMs(0)).toBeCloseTo(5520, -1)
})

it('waits a whole timeout if they are too many to dial at once', () => {
  const { step, rollCalls } = setUpHidden(HIDDEN)
  expect(step(5000).effects()).toEqual([])
  expect(rollCalls.answersDueMs(0)).toBeCloseTo(6040, -1)
})

it('dials as many as `observersMax` of them at once', () => {
  const { step } = setUpHidden(HIDDEN.slice(0, 2))
  expect(step(5000).effects()).toEqual([`connect ${HIDDEN[0]}`, `connect ${HIDDEN[1]}`])
})

it('dials none of them early while the answer of another member is under way', () => {
  const { s, step, observersOf } = setUpHidden(HIDDEN.slice(0, 2))
  // This observer hears its subject, which is therefore on this side.
  s.setPresence(observersOf(HIDDEN[1])[0] as number, { rollCall: 1 })
  expect(step(2).effects()).toEqual([])
  s.setPresence(HIDDEN[1], { rollCall: 1 })
  expect(step(3).effects()).toEqual([`connect ${HIDDEN[0]}`])
})

it('dials none of them early in a small cluster', () => {
  const { step } = setUpHidden([HIDDEN[0]], 31)
  expect(step(2).effects()).toEqual([])
})
