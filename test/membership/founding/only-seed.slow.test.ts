/** F2 for a sole seed, which has no other node to ask. */
import { describe, expect, it } from 'vitest'
import { readPlan } from '../../../src/lab/sim/plan/read-plan.js'
import { runPlan } from '../../../src/lab/sim/run-plan.js'
import { Simulation } from '../../../src/lab/sim/simulation.js'

const onHosts = () => new Simulation({ seed: 1, seeds: 1, settings: { mayBeSought: true } })

describe('at a first start', () => {
  it('listens for a second, without a warning', () => {
    const sim = onHosts()
    const seed = sim.start()
    sim.runFor(990)
    expect(seed.state.members).toEqual([])
    sim.runFor(20)
    expect(seed.state.self.status).toBe('up')
    expect(seed.eventsOf('foundingWaits')).toEqual([])
  })

  it('does not listen if joinTimeoutMs is too short', () => {
    const sim = new Simulation({ seed: 1, seeds: 1, settings: { mayBeSought: true, joinTimeoutMs: 500 } })
    const seed = sim.start()
    sim.runFor(1)
    expect(seed.state.self.status).toBe('up')
  })

  it('founds at once if a new node is waiting', () => {
    const sim = onHosts()
    const nodes = [sim.start(), sim.start(), sim.start()]
    sim.runFor(100)
    expect(nodes.map(({ state }) => state.self.status)).toEqual(['up', 'up', 'up'])
  })
})

describe('after each of two restarts without its disk', () => {
  const planOf = (forMs: number, settings: object) =>
    readPlan(
      JSON.stringify({
        seed: forMs,
        nodes: 3,
        settings: { seeds: 1, dataDir: 'lost', ...settings },
        faults: [5000, 15_000 + forMs].map((atMs) => ({ kind: 'crash', atMs, forMs, nodes: [1] })),
        faultsMs: 20_000 + 2 * forMs,
      }),
    )

  it.each([10, 1000, 4000, 9000, 60_000])('founds no second cluster after %i ms', async (forMs) => {
    for (const strategy of ['keepMajority', 'manual']) {
      const { violation, excusedMs } = await runPlan(planOf(forMs, { strategy }))
      expect([strategy, violation, excusedMs]).toEqual([strategy, undefined, 0])
    }
  })

  it('founds a cluster on loopback, and soon yields', async () => {
    const { violation, excusedMs } = await runPlan(planOf(60_000, { loopback: true }))
    expect(violation).toBeUndefined()
    expect(excusedMs).toBeGreaterThan(0)
    expect(excusedMs).toBeLessThanOrEqual(4000)
  })
})
