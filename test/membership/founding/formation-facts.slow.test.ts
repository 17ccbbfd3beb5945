/** The facts on which authority bases a new history (A7). */
import { expect, it } from 'vitest'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { at, remembered, silence, start } from './support.js'

it('allows a first start once most seeds have been members, also after their tombstones are gone', () => {
  const sim = new Simulation({ seed: 1, settings: { tombstoneKeepMs: 2000 } })
  silence(sim, 2)
  const [first, other] = [start(sim, 0), start(sim, 5)]
  sim.command(first, { type: 'found' })
  sim.runFor(7000)
  const facts = (node = other) => node.machine.formation.firstStart(sim.nowMs)
  expect([facts(), facts(first)]).toMatchObject([
    { isAllowed: false, missingSeeds: [at(1), at(2)], isForced: false },
    { isForced: true },
  ])
  const second = start(sim, 1)
  sim.runFor(1000)
  sim.command(second, { type: 'leave', uid: second.uid })
  sim.runFor(10_000)
  expect(facts()).toMatchObject({ isAllowed: true, missingSeeds: [at(2)] })
})

it('counts refusals from before the founding, and never silence', () => {
  const sim = new Simulation({ seed: 1 })
  const node = start(sim, 0, { lastMembers: remembered(3) })
  const { formation } = node.machine
  sim.runUntil(() => sim.agree(1), 6000, 'a cluster')
  sim.command(node, { type: 'probeAddresses', addresses: [at(1), at(2)] })
  sim.runFor(500)
  expect(formation.firstStart(sim.nowMs)).toMatchObject({ isAllowed: true })
  silence(sim, 2)
  sim.runFor(20_000)
  expect(formation.firstStart(sim.nowMs).isAllowed).toBe(false)
  expect(formation.absenceOf(at(1), sim.nowMs).refusedForMs).toBeGreaterThan(24_000)
  expect(formation.absenceOf(at(2), sim.nowMs).refusedForMs).toBeUndefined()
})

it('the timer is no override', () => {
  const sim = new Simulation({ seed: 1, settings: { foundAloneAfterMs: 2000 } })
  silence(sim, 1, 2)
  const node = start(sim, 0)
  sim.runUntil(() => sim.agree(1), 3000, 'a cluster')
  expect(node.machine.formation.firstStart(sim.nowMs)).toMatchObject({ isAllowed: false, isForced: false })
})

it.each([
  ['on loopback', {}, 1000],
  ['between hosts', { mayBeSought: true }, 2000],
  ['on an ephemeral port', { hasEphemeralPort: true }, 0],
])('a seed %s listens for a running cluster from its start', (_, settings, listensMs) => {
  const sim = new Simulation({ seed: 1, seeds: 1, settings })
  const { formation } = start(sim, 0).machine
  const remainingMs = () => formation.firstStart(sim.nowMs).listensForMs
  sim.runUntil(() => sim.agree(1), 1500, 'a cluster')
  expect(remainingMs()).toBeCloseTo(Math.max(0, listensMs - sim.nowMs), -1)
  sim.runFor(listensMs)
  expect(remainingMs()).toBe(0)
})

it('a node that is no seed waits from when a seed has become a member', () => {
  const sim = new Simulation({ seed: 1, seeds: 1 })
  const founder = start(sim, 5)
  sim.command(founder, { type: 'found' })
  sim.runFor(30_000)
  start(sim, 0, { mayBeSought: true })
  sim.runUntil(() => sim.agree(2), 1500, 'the seed has joined')
  expect(founder.machine.formation.firstStart(sim.nowMs).listensForMs).toBeGreaterThan(1500)
})

it('allows no first start beside another cluster that stays apart', () => {
  const sim = new Simulation({ seed: 1, seeds: 1, settings: { yieldsToOthers: false } })
  const [seed, other] = [start(sim, 0), start(sim, 5)]
  sim.runUntil(() => sim.agree(2), 5000, 'a cluster')
  sim.command(seed, { type: 'leave', uid: seed.uid })
  sim.runFor(20_000)
  const { formation } = start(sim, 0).machine
  sim.runFor(5000)
  expect(formation.firstStart(sim.nowMs)).toMatchObject({
    isAllowed: false,
    otherCluster: { uid: other.uid },
  })
})

it('with discovery, allows a first start at requiredContactPoints members', () => {
  const sim = new Simulation({ seed: 1, seeds: 1, settings: { requiredContactPoints: 2 } })
  const node = start(sim, 0)
  sim.command(node, { type: 'found' })
  expect(node.machine.formation.firstStart(sim.nowMs).isAllowed).toBe(false)
  start(sim, 1)
  sim.runFor(1000)
  expect(node.machine.formation.firstStart(sim.nowMs).isAllowed).toBe(true)
})
