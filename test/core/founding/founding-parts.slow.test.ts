/** Founding where discovery has a say: two of five members are back, and the hosts of the others are silent. */
import { expect, it } from 'vitest'
import { Simulation } from '../../../src/lab/sim/simulation.js'

const lastMembers = [0, 1, 2, 3, 4].map((i) => ({
  nodeId: `m${i}`,
  address: { host: '10.0.0.1', port: 20_000 + i },
}))

it.each(['may found nothing', 'has lost its disk'])('the wait has an end though the lower one %s', (how) => {
  const sim = new Simulation({ seed: 1, settings: { seeds: [], foundAloneAfterMs: 40_000 } })
  const hasDisk = how !== 'has lost its disk'
  const nodes = lastMembers.map(({ nodeId, address }, i) =>
    sim.start({ nodeId, ...address, settings: { lastMembers: i > 0 || hasDisk ? lastMembers : [] } }),
  )
  const [lower, higher] = [nodes[0]!, nodes[1]!]
  sim.partition([lower, higher], nodes.slice(2))
  for (const node of nodes.slice(2)) sim.crash(node)
  sim.command(lower, { type: 'join', part: 'votes', seeds: [higher.address], bystanders: [] })
  sim.command(higher, { type: 'join', part: 'stands', seeds: [], bystanders: hasDisk ? [lower.uid] : [] })
  sim.runFor(39_000)
  expect(nodes.flatMap((node) => node.eventsOf('clusterFounded'))).toEqual([])
  sim.runUntil(() => sim.agree(2), 10_000, 'the two are a cluster')
  expect(higher.eventsOf('clusterFounded')).toHaveLength(1)
})
