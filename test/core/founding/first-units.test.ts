/** F6 without leases: how long the units of a new cluster wait for a running one. */
import { expect, it } from 'vitest'
import type { MachineSettings } from '../../../src/core/model/settings.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { remembered, start } from './support.js'

const waitMsOf = (sim: Simulation, { machine }: SimNode) => machine.formation.unitsWait.remainingMs(sim.nowMs)

function soleSeed(settings: Partial<MachineSettings> = {}) {
  const sim = new Simulation({ seed: 1, seeds: 1 })
  const seed = start(sim, 0, settings)
  sim.runUntil(() => sim.agree(1), 1500, 'a cluster')
  return { sim, seed }
}

it.each([
  ['on loopback', {}, 800],
  ['between hosts', { mayBeSought: true }, 800],
  ['on an ephemeral port', { hasEphemeralPort: true }, 0],
  ['in a test cluster', { isFirstStart: true }, 0],
  ['that remembers being alone', { lastMembers: remembered(1) }, 0],
])('the wait of a sole seed %s', (_, settings, waitMs) => {
  const { sim, seed } = soleSeed(settings)
  expect(waitMsOf(sim, seed)).toBeCloseTo(waitMs, -1)
  sim.runFor(waitMs + 1)
  expect(waitMsOf(sim, seed)).toBe(0)
})

it('a seed that has already listened for long enough does not wait', () => {
  const sim = new Simulation({ seed: 1, seeds: 2 })
  const seed = start(sim, 0)
  sim.runUntil(() => sim.agree(1), 10_000, 'a cluster')
  expect(waitMsOf(sim, seed)).toBe(0)
})

it('a seed waits only for the rest of the time in which it listens', () => {
  const sim = new Simulation({ seed: 1, seeds: 2 })
  const seed = start(sim, 0)
  sim.runFor(600)
  start(sim, 1)
  sim.runUntil(() => seed.state.members.length > 0, 300, 'a cluster')
  expect(sim.nowMs + waitMsOf(sim, seed)).toBeCloseTo(1000, -1)
})

it('a founder that is no seed does not wait, because no cluster dials it', () => {
  const sim = new Simulation({ seed: 1, seeds: 1 })
  const founder = start(sim, 5)
  sim.command(founder, { type: 'found' })
  expect([founder.state.self.status, waitMsOf(sim, founder)]).toEqual(['up', 0])
})

it('a blocked event loop extends the wait once', () => {
  const { sim, seed } = soleSeed()
  const waitsAfterBlock = () => {
    sim.blockLoop(seed)
    sim.runFor(2000)
    sim.unblockLoop(seed)
    sim.runFor(100)
    return waitMsOf(sim, seed) > 0
  }
  expect([waitsAfterBlock(), waitsAfterBlock()]).toEqual([true, false])
})

it.each([
  ['is short', 700, 150],
  ['ends long before the wait', 400, 300],
])('a local pause does not change the wait if it %s', (_, endMs, gapMs) => {
  const { sim, seed } = soleSeed()
  sim.runFor(endMs)
  sim.command(seed, { type: 'deadline' })
  seed.machine.formation.discountPause(gapMs)
  expect(waitMsOf(sim, seed)).toBeCloseTo(800 - endMs, -1)
})

it('another cluster extends the wait, but not for ever if the two stay apart', () => {
  const sim = new Simulation({ seed: 1, seeds: 1, settings: { yieldsToOthers: false } })
  const [former] = [start(sim, 0), start(sim, 5)]
  sim.runUntil(() => sim.agree(2), 5000, 'a cluster')
  sim.command(former, { type: 'leave', uid: former.uid })
  sim.runFor(20_000)
  const seed = start(sim, 0)
  sim.runFor(5500)
  expect(waitMsOf(sim, seed)).toBeGreaterThan(0)
  sim.runFor(1500)
  expect(waitMsOf(sim, seed)).toBe(0)
})
