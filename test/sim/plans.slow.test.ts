/** Plans that once broke a rule, as small as they got. `SKEIN_PLAN_SEEDS=20` also tries each named one with so many other seeds. */
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { afterAll, expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { ONCE_BROKEN } from './once-broken.js'
import { PlanRunner } from './planted/plan-runner.js'

/** With the build: source as tests import it takes more than twice as long. */
const runner = new PlanRunner(fileURLToPath(new URL('../../dist', import.meta.url)))
afterAll(() => runner.end())

const violationOf = (plan: string) => runner.firstCaught([readPlan(plan)])

const PLANS: readonly (readonly [title: string, plan: object])[] = [
  [
    'half of the cluster goes deaf: the two that it does not hear do not down each other',
    {
      seed: 2132,
      nodes: 3,
      settings: {},
      faults: [
        { kind: 'join', atMs: 98, forMs: 0, nodes: [4] },
        { kind: 'deaf', atMs: 23_226, forMs: 12_825, nodes: [3, 4] },
      ],
      faultsMs: 36_052,
    },
  ],
  [
    'a stall lasts until it is a failure, and clocks do not count whole milliseconds',
    {
      seed: 10159,
      nodes: 6,
      settings: { observersMax: 2, minMembers: 3 },
      faults: [{ kind: 'block', atMs: 62_809, forMs: 42_409, nodes: [3] }],
      faultsMs: 105_000,
    },
  ],
  [
    'a node that has left behind a cut is replaced there by its successor, and removed in the same step',
    {
      seed: 10130,
      nodes: 3,
      settings: { latencyMaxMs: 200, minMembers: 3 },
      faults: [
        { kind: 'cut', atMs: 1218, forMs: 137, nodes: [3] },
        { kind: 'cut', atMs: 1644, forMs: 10_735, nodes: [2, 3], others: [1] },
        { kind: 'flap', atMs: 8649, forMs: 17_612, nodes: [1] },
        { kind: 'block', atMs: 11_992, forMs: 7648, nodes: [2] },
        { kind: 'leave', atMs: 15_802, forMs: 66, nodes: [1] },
        { kind: 'cut', atMs: 17_720, forMs: 6443, nodes: [3, 4] },
        { kind: 'copy', atMs: 22_027, forMs: 51, nodes: [1] },
      ],
      faultsMs: 22_636,
    },
  ],
  [
    'removals are forgotten in the moment in which the cluster is looked at',
    {
      seed: 10033,
      nodes: 3,
      settings: { aggregation: 'any', latencyMaxMs: 200, joinTimeoutMs: 10_000, tombstoneKeepMs: 12_000 },
      faults: [
        { kind: 'deaf', atMs: 24_638, forMs: 10_649, nodes: [3] },
        { kind: 'deaf', atMs: 79_829, forMs: 16_829, nodes: [1], others: [2], on: 'unreachable' },
        { kind: 'reset', atMs: 79_829, forMs: 55, nodes: [1], on: 'memberRemoved' },
        { kind: 'flap', atMs: 79_829, forMs: 13_618, nodes: [2] },
      ],
      faultsMs: 95_362,
    },
  ],
  [
    'a node comes back to two clusters, and waits in one of them for its place',
    {
      seed: 2,
      nodes: 4,
      settings: { strategy: 'manual', joinTimeoutMs: 10_000, restartAfterMs: 0 },
      faults: [
        { kind: 'crash', atMs: 15_000, nodes: [2] },
        { kind: 'cut', atMs: 15_000, forMs: 25_000, nodes: [1] },
        { kind: 'crash', atMs: 20_000, forMs: 5000, nodes: [1] },
        { kind: 'crash', atMs: 25_000, forMs: 17_000, nodes: [4] },
      ],
      faultsMs: 54_000,
    },
  ],
]

it.each(PLANS)('no rule is broken where %s', async (_, plan) => {
  expect(await violationOf(JSON.stringify(plan))).toBeUndefined()
})

it.each(ONCE_BROKEN)('%s', async (_, plan) => {
  expect(await violationOf(plan)).toBeUndefined()
})

const NAMED = new URL('plans/', import.meta.url)

it.each(readdirSync(NAMED))('no rule is broken by %s', async (name) => {
  expect(await violationOf(readFileSync(new URL(name, NAMED), 'utf8'))).toBeUndefined()
})

const otherSeeds = Number(process.env['SKEIN_PLAN_SEEDS'] ?? 0)

it.each(otherSeeds > 0 ? readdirSync(NAMED) : [])('nor with other seeds: %s', async (name) => {
  const plan = readPlan(readFileSync(new URL(name, NAMED), 'utf8'))
  const plans = Array.from({ length: otherSeeds }, (_, i) => ({ ...plan, seed: plan.seed + 1 + i }))
  expect(await runner.firstCaught(plans)).toBeUndefined()
})
