/** A cluster that has outlived its seeds can still be found. */
import { expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../src/lab/sim/simulation.js'
import { keepMajority } from '../../src/membership/downing/strategies/keep-majority.js'

it('a seed that comes back finds the cluster, though no seed is in it any more', () => {
  const sim = new Simulation({ seed: 39, downing: keepMajority({ stableAfterMs: 3000 }) })
  const nodes = sim.form(7)
  for (const seed of nodes.slice(0, 3)) sim.crash(seed)
  sim.runUntil(() => sim.agree(4), 20_000, 'the seeds are gone')
  const { nodeId, address } = nodes[2] as SimNode
  const back = sim.start({ nodeId, port: address.port })
  const newcomer = sim.start()
  sim.runUntil(() => sim.agree(6), 20_000, 'the third seed is back, and a newcomer has found it')
  expect([back, newcomer].map((n) => n.state.self.status)).toEqual(['up', 'up'])
})
