/** Random faults in mixed releases, under margins and churn, and in the code of large clusters. */
import { expect, it, vi } from 'vitest'
import { Context } from '../../src/core/context/context.js'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { SCENARIOS } from '../../src/lab/sim/plan/scenarios.js'
import { Run, runPlan } from '../../src/lab/sim/run-plan.js'
import { SimulatedMember } from '../../src/lab/sim/services/member.js'
import { BroadcastQueue } from '../../src/services/directory/broadcast-queue.js'

const runOf = (plan: object) => new Run(readPlan(JSON.stringify({ seed: 1, ...plan })))

it.each([
  ['upgrades', 6, 5],
  ['margins', 6, 5],
  ['defaults', 4, 4],
  ['thresholds', 20, 7],
  ['sustained-churn', 6, 7],
  ['mixed', 6, 6],
])('%s breaks no rule in %i seeds', async (scenario, seeds, nodesMax) => {
  for (let seed = 1; seed <= seeds; seed++) {
    const plan = SCENARIOS[scenario]!.draw({ seed, nodesMin: 3, nodesMax, faultsMs: 80_000 })
    expect((await runPlan(plan)).violation?.message, `seed ${seed}`).toBeUndefined()
  }
})

it('the rules switch after the last upgrade from 0.3.0, and back after the first rollback', async () => {
  const faults = [
    { kind: 'upgrade', atMs: 6000, forMs: 500, nodes: [1, 2] },
    { kind: 'upgrade', atMs: 15_000, forMs: 500, nodes: [3] },
    { kind: 'rollback', atMs: 20_000, forMs: 500, nodes: [2] },
  ]
  const run = runOf({ nodes: 3, settings: { shards: 1, release: '0.3.0' }, faults, faultsMs: 25_000 })
  await run.go()
  const { votes } = run.processes!.byUid.get(run.sim.nodes[0]!.uid)!.disk
  const rulesAt = (ms: number) => votes.findLast(({ atMs }) => atMs < ms)!.record.rules
  expect([15_000, 20_000, 25_000].map(rulesAt)).toEqual([undefined, 2, undefined])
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
