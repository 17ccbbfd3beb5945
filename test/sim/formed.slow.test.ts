import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../src/lab/sim/simulation.js'

/** The part of a node's state that all nodes share. */
function knowledgeOf({ machine }: SimNode) {
  const { members, rows, presences, metadata, broadcasts, vector, floor } = machine['context'].state
  return { floor, kept: [members, rows, presences, metadata, broadcasts, vector].map((all) => [...all]) }
}

describe('a simulation that starts from a formed cluster', () => {
  // A mesh and rings.
  it.each([3, 11, 12, 40])(
    'has %i nodes with the same state from the start, which publish no events',
    (count) => {
      const sim = new Simulation({ seed: 1, driftPpmMax: 200 })
      const nodes = sim.startFormed(count)
      const [first, ...others] = nodes.map(knowledgeOf)
      expect(sim.agree(count)).toBe(true)
      for (const other of others) expect(other).toEqual(first)
      sim.runFor(30_000)
      expect(sim.agree(count)).toBe(true)
      expect(nodes.every(({ state }) => state.converged)).toBe(true)
      expect(nodes.flatMap(({ events }) => events)).toEqual([])
    },
  )

  it('then behaves normally: members join, crash and are removed', () => {
    const sim = new Simulation({ seed: 2 })
    const nodes = sim.startFormed(15)
    const newcomer = sim.start()
    sim.runUntil(() => sim.agree(16), 5000, 'the newcomer is up everywhere')
    sim.crash(nodes[0] as SimNode)
    sim.runUntil(() => sim.agree(15), 15_000, 'the dead founder is removed everywhere')
    expect(newcomer.state.leader?.nodeId).toBe('n2')
  })
})
