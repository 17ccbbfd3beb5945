/** No rule of the simulator asks that half of the members go on. */
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { Run } from '../../src/lab/sim/run-plan.js'

it.each([1, 2])(
  'a side that wins a tie goes on after one of its own has obeyed an order (seed %i)',
  async (seed) => {
    const faults = [
      { kind: 'cut', atMs: 5000, forMs: 30_000, nodes: [3, 5] },
      { kind: 'down', atMs: 9000, nodes: [4], others: [1] },
    ]
    const plan = { seed, nodes: 5, settings: { restartAfterMs: 0 }, faults, faultsMs: 35_000 }
    const run = new Run(readPlan(JSON.stringify(plan)))
    await run.go()
    expect(run.sim.running.map(({ nodeId }) => nodeId)).toEqual(['n1', 'n2'])
  },
)
