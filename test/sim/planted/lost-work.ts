/** Mistakes by which units lose what they have kept, each with the day on which it shows. */
import type { Fault, FaultKind, Plan } from '../../../src/lab/sim/plan/plan.js'
import { PLAN_DEFAULTS } from '../../../src/lab/sim/plan/scenarios.js'
import type { Bug } from './bugs.js'
import { underPlan } from './relapse.js'

function fault(kind: FaultKind, atMs: number, forMs: number, ...nodes: number[]): Fault {
  return { kind, atMs, forMs, nodes, others: [] }
}

function day(...faults: Fault[]): Bug['aim'] {
  return ({ seed }): Plan => ({
    seed,
    nodes: 3,
    settings: { ...PLAN_DEFAULTS, stableAfterMs: 10_000, shards: 6 },
    faults,
    faultsMs: 70_000,
  })
}

export const LOST_WORK: readonly Bug[] = [
  {
    title: 'a snapshot counts on the side of a cut that ends',
    file: 'services/snapshots/witnesses.ts',
    find: 'counted.every(({ reachable }) => reachable)',
    replace: 'true',
    rule: 'keptStateGoesOn',
    from: 1,
    aim: day(fault('cut', 15_000, 50_000, 3)),
  },
  {
    title: 'a new cluster does not wait for those who had snapshots in the last one',
    file: 'services/snapshots/witnesses.ts',
    find: 'const awaits = isNew ? this.#awaited : this.#overdue()',
    replace: 'const awaits = undefined',
    rule: 'keptStateGoesOn',
    from: 5,
    aim: underPlan('holder-comes-right-after-the-founding'),
  },
]
