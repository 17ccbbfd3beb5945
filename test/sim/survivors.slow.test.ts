/** Cases in which members must survive, although the rules would also accept a full restart. */
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { Run } from '../../src/lab/sim/run-plan.js'

/** Nothing is restarted. */
async function survivorsOf(nodes: number, faults: readonly object[], settings = {}) {
  const plan = { seed: 1, nodes, settings: { ...settings, restartAfterMs: 0 }, faults, faultsMs: 35_000 }
  const run = new Run(readPlan(JSON.stringify(plan)))
  await run.go()
  return run.sim.running.map(({ nodeId }) => nodeId)
}

it('the side that wins a tie survives after one of its members has obeyed a down command', async () => {
  const faults = [
    { kind: 'cut', atMs: 5000, forMs: 30_000, nodes: [3, 5] },
    { kind: 'down', atMs: 9000, nodes: [4], others: [1] },
  ]
  expect(await survivorsOf(5, faults)).toEqual(['n1', 'n2'])
})

it.each([4000, 6000])(
  'the last member, asked to leave at %i ms, hands over although a joiner has died',
  async (atMs) => {
    const faults = [
      { kind: 'crash', atMs: 3000, nodes: [2] },
      { kind: 'leave', atMs, nodes: [1] },
      { kind: 'join', atMs: 5000, nodes: [3] },
      { kind: 'join', atMs: 5000, nodes: [4] },
      { kind: 'crash', atMs: 8000, nodes: [4] },
    ]
    expect(await survivorsOf(2, faults, { seeds: 1, stableAfterMs: 10_000, weaklyUpAfterMs: 2000 })).toEqual([
      'n3',
    ])
  },
)

it('a side with a quorum keeps working although its event loops block repeatedly', async () => {
  const blocks = Array.from({ length: 8 }, (_, i) => ({
    kind: 'block',
    atMs: 3000 + i * 4050,
    forMs: 4000,
    nodes: [1],
  }))
  const faults = [...blocks, { kind: 'cut', atMs: 15_000, forMs: 25_000, nodes: [5] }]
  const plan = {
    seed: 1,
    nodes: 5,
    settings: { stableAfterMs: 10_000, restartAfterMs: 0 },
    faults,
    faultsMs: 40_000,
  }
  const run = new Run(readPlan(JSON.stringify(plan)))
  await run.go()
  const reported = run.sim.running.flatMap(({ events }) => events.map(({ event }) => event.type))
  expect(run.sim.running).toHaveLength(4)
  expect(reported).toContain('memberRemoved')
  expect(reported).not.toContain('selfFenced')
})

it('a node that lagged once does not fence itself when a stalled member becomes unreachable', async () => {
  const faults = [
    { kind: 'block', atMs: 3000, forMs: 22_000, nodes: [1] },
    { kind: 'clockJump', atMs: 7000, forMs: 3600, nodes: [2] },
  ]
  const plan = { seed: 1, nodes: 2, settings: { maxLoopStallMs: 20_000 }, faults, faultsMs: 30_000 }
  const run = new Run(readPlan(JSON.stringify(plan)))
  await run.go()
  const reported = run.sim.nodes[1]?.events.map(({ event }) => event.type)
  expect(reported).toContain('unreachable')
  expect(reported).not.toContain('selfFenced')
})
