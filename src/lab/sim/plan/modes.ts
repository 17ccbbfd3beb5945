/** The scenarios for code that other plans do not run: mixed releases, locks under margins, and large clusters. */
import { createRandom, pick, type Random, randomInteger } from '../../../time/random.js'
import type { Fault, Plan, PlanSettings } from './plan.js'
import type { PlanOptions } from './swarm.js'

/** Separates these random streams from those of the swarm and of the run. */
const SALT = 0x30de
/** Enough for a cluster to form, and to start its units. */
const FORMED_MS = 12_000
/** An estimate of the time for which a deploy restarts one node, apart from the gap between its processes. */
const RESTART_MS = 2000

/** Upgrades all nodes, rolls some or all of them back, and repeats that. Faults hit each of these deploys. */
export function drawUpgrades(options: PlanOptions, defaults: PlanSettings): Plan {
  const { seed, nodesMin, nodesMax, faultsMs } = options
  const random = createRandom(seed ^ SALT)
  const nodes = randomInteger(random, nodesMin, nodesMax)
  const settings: PlanSettings = {
    ...defaults,
    release: pick(random, ['0.3.0', '0.3.0', '0.3.0', '0.4.0'] as const),
    stableAfterMs: pick(random, [7000, 10_000]),
    explicitDownAll: false,
    latencyMaxMs: pick(random, [0.5, 5, 50]),
    rejoin: random() < 0.5,
    seeds: Math.min(3, nodes),
    dataDir: pick(random, ['kept', 'kept', 'kept', 'none'] as const),
    shards: 4,
    locks: true,
  }
  const faults: Fault[] = []
  const all = Array.from({ length: nodes }, (_, i) => i + 1)
  let moving = all
  for (let atMs = FORMED_MS, isUpgrade = true; atMs < faultsMs; isUpgrade = !isUpgrade) {
    if (!isUpgrade) moving = all.slice(0, randomInteger(random, 1, nodes))
    const order = random() < 0.5 ? moving : moving.toReversed()
    const gapMs = randomInteger(random, 300, 2000)
    const endMs = atMs + order.length * (gapMs + RESTART_MS)
    faults.push({ kind: isUpgrade ? 'upgrade' : 'rollback', atMs, forMs: gapMs, nodes: order, others: [] })
    for (let left = randomInteger(random, 1, 2); left > 0; left--)
      faults.push(drawFailure(random, all, randomInteger(random, atMs, endMs)))
    atMs = endMs + randomInteger(random, 5000, 25_000)
  }
  const inTime = faults.filter(({ atMs }) => atMs < faultsMs).sort((a, b) => a.atMs - b.atMs)
  return { seed, nodes, settings, faults: inTime, faultsMs }
}

function drawFailure(random: Random, all: readonly number[], atMs: number): Fault {
  const kind = pick(random, [
    'crash',
    'crash',
    'crashBeforeSync',
    'pause',
    'cut',
    'cut',
    'deaf',
    'loss',
  ] as const)
  const victim = pick(random, all)
  const nodes = all.filter((number) => number === victim || (kind === 'cut' && random() < 0.25))
  // The rules switch when the last earlier member has gone, or the first one comes.
  const trigger = pick(random, [
    {},
    { on: 'memberRemoved' },
    { on: 'memberJoined' },
    { on: 'memberUp' },
  ] as const)
  return { kind, atMs, ...trigger, forMs: randomInteger(random, 500, 20_000), nodes, others: [] }
}

/** Gives a plan with units a strategy without a quorum. `unsafeAutoDown` is left out, because it promises nothing. */
export function withMargins(plan: Plan): Plan {
  const strategy = pick(createRandom(plan.seed ^ SALT), ['leaseMajority', 'leaseMajority', 'manual'] as const)
  return { ...plan, settings: { ...plan.settings, strategy, arbiter: false, marginLocks: true } }
}

/** Lowers the thresholds in their real order. They stay near the cluster's size, so that faults also cross them. */
export function withLowThresholds(plan: Plan): Plan {
  const random = createRandom(plan.seed ^ SALT)
  const fewPeersMax = randomInteger(random, 1, 2)
  const largeFromMembers = randomInteger(random, fewPeersMax + 2, Math.max(fewPeersMax + 2, plan.nodes))
  const densePeersMax = largeFromMembers + pick(random, [-2, -2, 0])
  return { ...plan, settings: { ...plan.settings, fewPeersMax, largeFromMembers, densePeersMax } }
}
