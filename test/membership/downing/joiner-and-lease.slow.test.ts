/**
 * A member admits a joiner behind a partition and crashes. The others never learn of the joiner, so the lease
 * does not record it.
 */
import { expect, it } from 'vitest'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'

it.each([1, 2, 3])('the joiner does not acquire the lease and remove the others (seed %i)', (seed) => {
  const downing = leaseMajorityRule({
    stableAfterMs: 5000,
    downAllWhenUnstableMs: 0,
    acquireDelayMs: 500,
    releaseAfterMs: 1000,
  })
  const sim = new Simulation({ seed, downing })
  const nodes = sim.form(3)
  const [others, host] = [nodes.slice(0, 2), nodes[2]!]
  sim.runFor(3000)
  sim.partition(others, [host])
  sim.runFor(1000)
  const joiner = sim.start()
  sim.partition(others, [joiner])
  sim.runUntil(() => joiner.state.members.length === 4, 1000, 'it is let in')
  sim.runFor(6000)
  sim.crash(host)
  sim.runFor(40_000)
  expect(sim.running.map(({ nodeId }) => nodeId)).toEqual(others.map(({ nodeId }) => nodeId))
  expect(sim.agree(2)).toBe(true)
  expect(sim.lease.log).toEqual(['n1 granted', 'n1 released'])
  expect(nodes.map(({ uid }) => sim.lease.hasRemoved(uid))).toEqual([false, false, true])
})
