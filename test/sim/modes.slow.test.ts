/** Random faults with mixed steps, beside gateways, under churn, and in the code of large clusters. */
import { expect, it, vi } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { SCENARIOS } from '../../src/lab/sim/plan/scenarios.js'
import { Run, runPlan } from '../../src/lab/sim/run-plan.js'
import { SimulatedMember } from '../../src/lab/sim/services/member.js'
import { Context } from '../../src/membership/context/context.js'
import { BroadcastQueue } from '../../src/services/directory/replica.js'

const runOf = (plan: object) => new Run(readPlan(JSON.stringify({ seed: 1, ...plan })))

it.each([
  ['noQuorumRule', 6, 5],
  ['defaults', 4, 4],
  ['busy', 3, 4],
  ['busy-with-faults', 2, 4],
  ['thresholds', 20, 7],
  ['sustained-churn', 6, 7],
  ['mixed', 6, 6],
  ['gateways', 3, 6],
])('%s breaks no rule in %i seeds', async (scenario, seeds, nodesMax) => {
  for (let seed = 1; seed <= seeds; seed++) {
    const plan = SCENARIOS[scenario]!.draw({ seed, nodesMin: 3, nodesMax, faultsMs: 80_000 })
    expect((await runPlan(plan)).violation?.message, `seed ${seed}`).toBeUndefined()
  }
})

it.each([
  [0, true],
  [0b100, false],
])('with explicitDownAllHosts %i, a member leaves beside a paused one: %s', async (hosts, hasLeft) => {
  const faults = [
    { kind: 'pause', atMs: 15_000, forMs: 30_000, nodes: [5] },
    { kind: 'leave', atMs: 15_000, nodes: [4] },
  ]
  const settings = { explicitDownAll: false, explicitDownAllHosts: hosts, stableAfterMs: 60_000 }
  const run = runOf({ nodes: 5, settings, faults, faultsMs: 50_000 })
  let ending: string | undefined
  run.sim.clock.schedule(30_000, () => {
    ending = run.sim.nodes.find(({ nodeId }) => nodeId === 'n4')?.ended
  })
  await run.go()
  expect(ending === 'left').toBe(hasLeft)
})

it.each([
  [{}, false],
  [{ fewPeersMax: 1, largeFromMembers: 3, densePeersMax: 2 }, true],
])('four nodes with the thresholds %j act as a large cluster: %s', async (thresholds, isLarge) => {
  using request = vi.spyOn(SimulatedMember.prototype, 'request')
  using broadcast = vi.spyOn(BroadcastQueue.prototype, 'add')
  using sizeCheck = vi.spyOn(Context.prototype, 'isLarge', 'get')
  await runOf({ nodes: 4, settings: { shards: 4, ...thresholds }, faultsMs: 1000 }).go()
  expect([
    request.mock.calls.some(([, topic]) => topic === 'skein:snapshots:index'),
    sizeCheck.mock.results.some(({ value }) => value),
    broadcast.mock.calls.length > 0,
  ]).toEqual([isLarge, isLarge, isLarge])
})
