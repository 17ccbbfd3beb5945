/**
 * Blocks the event loop of a partitioned node repeatedly. The node then detects the partition later than the
 * other side, which may already be taking over its units.
 */
import { createRandom, pick, randomInteger } from '../../../base/time/random.js'
import type { Fault, Plan } from './plan.js'

/** A separate random stream, so that the rest of the plan stays the same. */
const SALT = 0xb057
/** The share of plans affected, among those with a partition long enough for a failover. */
const SHARE = 0.3
const CUT_MIN_MS = 20_000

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
    blocks.push({ kind: 'block', atMs, forMs, nodes, others: [] })
  return { ...plan, faults: [...plan.faults, ...blocks].sort((a, b) => a.atMs - b.atMs) }
}
