/**
 * The `staggered` scenario: two or three crashes and pauses, up to a little more than `stableAfterMs` apart.
 * Each may restart the wait for stability. They spare a quorum, which `rules/healthy-members.ts` requires to stay.
 */

import { createRandom, pick, randomInteger } from '../../../base/time/random.js'
import { type Fault, PLAN_DEFAULTS, type Plan, type PlanSettings } from './plan.js'
import type { PlanOptions } from './swarm.js'

/** Separates the plan's random stream from that of its run. */
const SALT = 0x57a6
/** Enough for a cluster to form first. */
const FORMED_MS = 15_000

/** Whether each strategy also depends on node 1: as the oldest member, the referee or the lease holder. */
export const NEEDS_FIRST_NODE: Partial<Record<PlanSettings['strategy'], boolean>> = {
  keepMajority: false,
  staticQuorum: false,
  keepOldest: true,
  keepReferee: true,
  leaseMajority: true,
}

export function drawStaggered(options: PlanOptions): Plan {
  const { seed, nodesMin, nodesMax, faultsMs } = options
  const random = createRandom(seed ^ SALT)
  const nodes = randomInteger(random, nodesMin, nodesMax)
  const strategies = Object.keys(NEEDS_FIRST_NODE) as PlanSettings['strategy'][]
  const settings: PlanSettings = {
    ...PLAN_DEFAULTS,
    strategy: random() < 0.4 ? 'keepMajority' : pick(random, strategies),
    stableAfterMs: pick(random, [7000, 10_000, 20_000, 20_000]),
    explicitDownAll: false,
    aggregation: pick(random, ['quorum', 'quorum', 'quorum', 'any'] as const),
    latencyMaxMs: pick(random, [0.5, 5, 50]),
    restartAfterMs: pick(random, [0, 3000]),
  }
  const { stableAfterMs, strategy } = settings
  const candidates = Array.from({ length: nodes }, (_, i) => i + 1).slice(NEEDS_FIRST_NODE[strategy] ? 1 : 0)
  const victims = Array.from(
    { length: Math.min(3, Math.ceil(nodes / 2) - 1) },
    () => candidates.splice(randomInteger(random, 0, candidates.length - 1), 1)[0] as number,
  )
  const faults: Fault[] = []
  const count = victims.length === 0 ? 0 : randomInteger(random, 2, 3)
  for (let atMs = FORMED_MS; faults.length < count && atMs < faultsMs; ) {
    const kind = pick(random, ['crash', 'pause'] as const)
    const forMs = kind === 'crash' && random() < 0.7 ? 0 : randomInteger(random, 1000, 2.5 * stableAfterMs)
    faults.push({ kind, atMs, forMs, nodes: [victims[faults.length % victims.length] as number], others: [] })
    atMs += randomInteger(random, random() < 0.5 ? 0 : stableAfterMs / 2, 1.2 * stableAfterMs)
  }
  return { seed, nodes, settings, faults, faultsMs }
}
