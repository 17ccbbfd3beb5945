/** The next cluster after a large one of which few are left: most of those who would vote on it are gone. */
import { expect, it, vi } from 'vitest'
import { electorateOf, VOTERS_MAX } from '../../src/core/founding/voters.js'
import { Simulation } from '../../src/lab/sim/simulation.js'

const SIZE = 1000

const lastMembers = Array.from({ length: SIZE }, (_, i) => ({
  nodeId: `m${i}`,
  address: { host: '10.0.0.1', port: 20_000 + i },
}))

/** One of those who vote when so many fifteens before them are lost. */
function voterAfter(rounds: number) {
  const self = { uid: '', nodeId: 'nobody', address: { host: '10.0.0.2', port: 1 } }
  const [voter] = electorateOf({ self, lastMembers }, [], () => false, rounds * VOTERS_MAX).others
  return { nodeId: voter?.nodeId as string, ...voter?.address, settings: { lastMembers, seeds: [] } }
}

it.each([[[60]], [[5, 30, 60]]])('is founded within a minute by the voters of the rounds %j', (rounds) => {
  const sim = new Simulation({ seed: 1 })
  const nodes = rounds.map((round) => sim.start(voterAfter(round)))
  sim.runFor(15_000)
  expect(nodes.flatMap((node) => node.eventsOf('memberUp'))).toEqual([])
  sim.runUntil(() => sim.agree(nodes.length), 45_000, 'the survivors have a cluster')
})

it('waits for a silent host among the first voters once, and not anew for all that follow', () => {
  const sim = new Simulation({ seed: 1, settings: { foundAloneAfterMs: 20_000 } })
  const last = sim.start(voterAfter(30))
  sim.partition([sim.start({ ...voterAfter(0), settings: { seeds: [], foundAloneAfterMs: 0 } })], [last])
  sim.runFor(20_000)
  expect(last.eventsOf('clusterFounded')).toEqual([])
  sim.runUntil(() => last.eventsOf('clusterFounded').length > 0, 60_000, 'the last one has a cluster')
})

it('has nobody call beyond the first voters of whom one is there', () => {
  const sim = new Simulation({ seed: 1 })
  sim.start(voterAfter(2))
  const connect = vi.spyOn(sim.start(voterAfter(60)).transport, 'connect')
  sim.runFor(14_000)
  const called = new Set(connect.mock.calls.map(([{ port }]) => port))
  expect(called.size).toBeLessThanOrEqual(3 * VOTERS_MAX)
  expect(called.size).toBeGreaterThanOrEqual(2 * VOTERS_MAX)
})
