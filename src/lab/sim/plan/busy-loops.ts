/** Adds blocked event loops and slow links to plans. */
import { createRandom, pick, randomInteger } from '../../../base/time/random.js'
import { fault } from './incidents.js'
import type { Fault, Plan } from './plan.js'

/** A separate random stream, so that the rest of the plan stays the same. */
const SALT = 0xb057
/** The share of plans affected, among those with a partition long enough for a failover. */
const SHARE = 0.3
const CUT_MIN_MS = 20_000
/** Enough for a cluster to form, and to start its units. */
const FORMED_MS = 25_000
const BLOCKS_MS = [1500, 3000, 6000, 12_000, 20_000, 20_000]
/** A lease renewal needs several loops. Without this gap, their blocks could add up to more than `maxLoopStallMs`. */
const GAP_MIN_MS = 5000

/**
 * Blocks the event loop of a partitioned node repeatedly. The node then detects the partition later than the
 * other side, which may already be taking over its units.
 */
export function withBusyLoop(plan: Plan): Plan {
  const random = createRandom(plan.seed ^ SALT)
  const cuts = plan.faults.filter(
    ({ kind, forMs, on, nodes }) =>
      kind === 'cut' && forMs >= CUT_MIN_MS && on === undefined && nodes.length > 0,
  )
  if (cuts.length === 0 || random() >= SHARE) return plan
  const cut = pick(random, cuts)
  const nodes = [pick(random, cut.nodes)]
  const forMs = randomInteger(random, 700, 4900)
  const endMs = Math.min(plan.faultsMs, cut.atMs + cut.forMs)
  const blocks: Fault[] = []
  for (let atMs = cut.atMs; atMs < endMs; atMs += forMs + randomInteger(random, 5, 200))
    blocks.push(fault('block', atMs, forMs, nodes))
  return { ...plan, faults: [...plan.faults, ...blocks].sort((a, b) => a.atMs - b.atMs) }
}

/** Adds episodes in which any subset of the loops blocks, together or in turn, and in which links are slow. */
export function withSlowness(plan: Plan): Plan {
  const random = createRandom(plan.seed ^ SALT)
  const all = Array.from({ length: plan.nodes }, (_, i) => i + 1)
  const faults = [...plan.faults]
  for (let atMs = FORMED_MS; atMs < plan.faultsMs; ) {
    const [episodeMs, areAligned] = [pick(random, BLOCKS_MS), random() < 0.5]
    const endMs = atMs + episodeMs + GAP_MIN_MS + pick(random, [0, 10_000])
    const [share, slowShare] = [pick(random, [0.3, 0.6, 1]), pick(random, [0, 0.3, 1])]
    for (const node of all) {
      const forMs = areAligned ? episodeMs : randomInteger(random, 1, episodeMs)
      if (random() < share)
        faults.push(fault('block', atMs + randomInteger(random, 0, episodeMs - forMs), forMs, [node]))
      if (random() < slowShare) faults.push(fault('slow', atMs, endMs - atMs, [node]))
    }
    atMs = endMs
  }
  return {
    ...plan,
    faults: faults.filter(({ atMs }) => atMs < plan.faultsMs).sort((a, b) => a.atMs - b.atMs),
  }
}

/** The same beside the plan's own faults, which then get no time limits. Every second cut becomes one-way. */
export function withSlownessAndFaults(plan: Plan): Plan {
  const faults = plan.faults.map((one, i) =>
    one.kind === 'cut' && i % 2 === 0 ? { ...one, kind: 'deaf' as const } : one,
  )
  return withSlowness({ ...plan, faults, settings: { ...plan.settings, isolation: false } })
}
