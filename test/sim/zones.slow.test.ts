import { describe, expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { SCENARIOS } from '../../src/lab/sim/plan/scenarios.js'
import { Run, runPlan } from '../../src/lab/sim/run-plan.js'

describe('the scenario zones', () => {
  it.each([1, 2, 3, 4])('keeps all rules with seed %i', async (seed) => {
    const plan = SCENARIOS['zones']!.draw({ seed, nodesMin: 4, nodesMax: 7, faultsMs: 60_000 })
    expect((await runPlan(plan)).violation).toBeUndefined()
  })

  it('has zones and centres that are lost, and come back', async () => {
    const settings = { zones: 3, otherCenters: 1, distanceMs: 40 }
    const faults = [{ kind: 'cut', atMs: 15_000, forMs: 20_000, nodes: [3] }]
    const run = new Run(readPlan(JSON.stringify({ seed: 1, nodes: 3, settings, faults, faultsMs: 120_000 })))
    await run.go()
    const types = run.sim.nodes[0]!.events.map(({ event }) => event.type)
    expect(types.filter((type) => type.startsWith('zone'))).toEqual(['zoneUnreachable', 'zoneReachable'])
    expect(types).toEqual(expect.arrayContaining(['dataCenterUnreachable', 'dataCenterChanged']))
  })
})
