/**
 * The `sustained-churn` scenario: members fail and leave at intervals around `stableAfterMs`, and new ones replace
 * them. So reachability is never stable. The faults spare a quorum, whose progress `rules/pace.ts` checks.
 */
import { createRandom, pick, type Random, randomInteger } from '../../../base/time/random.js'
import { type Fault, type FaultKind, PLAN_DEFAULTS, type Plan, type PlanSettings } from './plan.js'
import { NEEDS_FIRST_NODE } from './staggered.js'
import type { PlanOptions } from './swarm.js'
import { variationsOf } from './variations.js'

/** Separates the plan's random stream from that of its run. */
const SALT = 0xc4a2
/** Enough for a cluster to form first. */
const FORMED_MS = 15_000
/** Smaller clusters grow to this size, because they could not lose a second member before the first is removed. */
const HOSTS_MIN = 7
/** An estimate of the time beyond `stableAfterMs` that a removal or a promotion takes. */
const STEP_MS = 8000

/** The ways in which a host goes. It vanishes silently if it is both cut off and killed. */
const DEPARTURES: readonly (readonly FaultKind[])[] = [['crash'], ['cut', 'crash'], ['cut'], ['leave']]

export function drawChurn({ seed, nodesMin, nodesMax, faultsMs }: PlanOptions): Plan {
  const random = createRandom(seed ^ SALT)
  const nodes = randomInteger(random, nodesMin, nodesMax)
  const settings: PlanSettings = {
    ...PLAN_DEFAULTS,
    engine: variationsOf(seed).engine,
    strategy: pick(random, ['keepMajority', 'keepMajority', 'keepOldest', 'keepReferee'] as const),
    stableAfterMs: pick(random, [7000, 10_000, 20_000]),
    explicitDownAll: false,
    latencyMaxMs: pick(random, [0.5, 5, 50]),
    restartAfterMs: 0,
  }
  return { seed, nodes, settings, faults: drawFaults(random, nodes, settings, faultsMs), faultsMs }
}

function drawFaults(random: Random, nodes: number, settings: PlanSettings, faultsMs: number): Fault[] {
  const { stableAfterMs, strategy } = settings
  // One seed stays, so that new nodes can join.
  const spared = NEEDS_FIRST_NODE[strategy] ? 1 : Math.min(2, nodes)
  const hosts = Array.from({ length: nodes }, (_, i) => ({ number: i + 1, votesFromMs: 0 }))
  const removedAtMs: number[] = []
  const faults: Fault[] = []
  const add = (kind: FaultKind, atMs: number, number: number) =>
    faults.push({ kind, atMs, forMs: 0, nodes: [number], others: [] })
  let last = nodes
  for (
    let atMs = FORMED_MS;
    atMs < faultsMs;
    atMs += randomInteger(random, 0.4 * stableAfterMs, 1.1 * stableAfterMs)
  ) {
    const voters = hosts.filter(({ votesFromMs }) => votesFromMs <= atMs).length
    const absent = removedAtMs.filter((ms) => ms > atMs).length
    if (voters - 1 > absent + 1) {
      const victim = pick(
        random,
        hosts.filter(({ number }) => number !== spared),
      )
      hosts.splice(hosts.indexOf(victim), 1)
      removedAtMs.push(atMs + stableAfterMs + STEP_MS)
      for (const kind of pick(random, DEPARTURES)) add(kind, atMs, victim.number)
    }
    while (hosts.length < Math.max(nodes, HOSTS_MIN)) {
      const joinsAtMs = atMs + randomInteger(random, 0, 0.3 * stableAfterMs)
      hosts.push({ number: ++last, votesFromMs: joinsAtMs + stableAfterMs + STEP_MS })
      add('join', joinsAtMs, last)
    }
  }
  return faults.filter(({ atMs }) => atMs < faultsMs).sort((a, b) => a.atMs - b.atMs)
}
