/** Common incidents after which all running nodes must form one cluster, without an operator. */
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { Run, runPlan } from '../../src/lab/sim/run-plan.js'

/** A run continues for this long after the cluster has converged. */
const REST_MS = 10_000
const cut = (nodes: readonly number[], atMs: number, forMs: number) => ({ kind: 'cut', atMs, forMs, nodes })

const PLANS: readonly (readonly [title: string, plan: object])[] = [
  [
    'the first seed is killed, and started again a second later',
    { nodes: 3, settings: { seeds: 1 }, faults: [{ kind: 'crash', atMs: 20_000, forMs: 1000, nodes: [1] }] },
  ],
  [
    'the first seed is downed and restarts behind a partition',
    { nodes: 5, settings: { shards: 4 }, faults: [cut([1], 20_000, 60_000)] },
  ],
  [
    'a majority restarts during a partition, while the others still run',
    {
      nodes: 5,
      settings: { shards: 4 },
      faults: [
        cut([1, 2], 20_000, 50_000),
        ...[3, 4, 5].map((n) => ({ kind: 'crash', atMs: 21_000, forMs: 1000, nodes: [n] })),
      ],
    },
  ],
  [
    'a second process takes the nodeId of a member that is cut off',
    { nodes: 5, faults: [cut([3, 4, 5], 20_000, 60_000), { kind: 'copy', atMs: 26_000, nodes: [4] }] },
  ],
  [
    'an operator on the smaller side marks one of the larger side as down',
    {
      nodes: 5,
      faults: [cut([3, 4, 5], 20_000, 60_000), { kind: 'down', atMs: 25_000, nodes: [3], others: [1] }],
    },
  ],
  [
    'a partitioned node is paused until the lease is free again',
    {
      nodes: 5,
      settings: { strategy: 'leaseMajority', shards: 4 },
      faults: [cut([1], 20_000, 150_000), { kind: 'pause', atMs: 23_000, forMs: 100_000, nodes: [1] }],
      faultsMs: 200_000,
    },
  ],
  [
    'the date of a host was an hour ahead at one start, and is right at the next',
    {
      nodes: 3,
      faults: [
        { kind: 'dateAhead', atMs: 15_000, forMs: 3_600_000, nodes: [3] },
        { kind: 'crash', atMs: 15_100, forMs: 1000, nodes: [3] },
        { kind: 'dateBack', atMs: 40_000, forMs: 3_600_000, nodes: [3] },
        { kind: 'crash', atMs: 40_100, forMs: 1000, nodes: [3] },
      ],
    },
  ],
  [
    'one of the first nodes dies before minMembers is reached',
    {
      nodes: 3,
      settings: { minMembers: 4 },
      faults: [
        { kind: 'crash', atMs: 8000, nodes: [2] },
        { kind: 'join', atMs: 12_000, nodes: [4] },
        { kind: 'join', atMs: 13_000, nodes: [5] },
      ],
    },
  ],
  [
    'a seed founds its own cluster in a long partition, and yields when it heals',
    { nodes: 4, settings: { foundAloneAfterMs: 20_000 }, faults: [cut([1], 15_000, 60_000)] },
  ],
  [
    'three of seven lose inbound traffic for a minute',
    {
      nodes: 7,
      settings: { observersMax: 2 },
      faults: [{ kind: 'deaf', atMs: 15_000, forMs: 60_000, nodes: [5, 6, 7] }],
    },
  ],
  [
    'of two nodes the first one is lost for good',
    { nodes: 2, faults: [{ kind: 'crash', atMs: 20_000, nodes: [1] }] },
  ],
]

it.each(PLANS)('one cluster remains when %s', async (_, plan) => {
  const {
    violation,
    clusters,
    virtualMs,
    plan: run,
  } = await runPlan(readPlan(JSON.stringify({ seed: 1, faultsMs: 110_000, ...plan })))
  expect(violation).toBeUndefined()
  expect(clusters).toBe(1)
  expect(virtualMs - run.faultsMs - REST_MS).toBeLessThanOrEqual(500)
})

it('counts the time in which clusters have no address of each other', async () => {
  const faults = [1, 2].map((n) => ({ kind: 'move', atMs: 10_000, forMs: 1000, nodes: [n] }))
  const plan = readPlan(JSON.stringify({ seed: 1, nodes: 2, faults, faultsMs: 60_000 }))
  const { clusters, excuses, excusedMs, twoClustersMs } = await runPlan(plan)
  expect([clusters, [...excuses]]).toEqual([2, [['noAddress', excusedMs]]])
  expect(twoClustersMs).toBe(excusedMs)
  expect(excusedMs).toBeGreaterThan(30_000)
})

it.each([
  [3000, 'left'],
  [1, 'crashed'],
])('after a rolling restart with %i ms to leave all have %s, and are one cluster', async (forMs, ended) => {
  const faults = [1, 2, 3].map((n) => ({ kind: 'restart', atMs: n * 10_000, forMs, nodes: [n] }))
  const plan = { seed: 1, nodes: 3, settings: { seeds: 1, shards: 4 }, faults, faultsMs: 40_000 }
  const run = new Run(readPlan(JSON.stringify(plan)))
  await run.go()
  expect(run.sim.nodes.slice(0, 3).map((node) => node.ended)).toEqual([ended, ended, ended])
  expect(run.sim.agree(3)).toBe(true)
})
