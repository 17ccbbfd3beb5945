/** The scenarios for code that other plans do not run: strategies without a quorum rule, and large clusters. */
import { createRandom, pick, randomInteger } from '../../../base/time/random.js'
import type { Plan } from './plan.js'

/** Separates these random streams from those of the swarm and of the run. */
const SALT = 0x30de

/** Gives a plan with units a strategy that has no quorum rule of its own. */
export function withoutQuorumRule(plan: Plan): Plan {
  const strategy = pick(createRandom(plan.seed ^ SALT), ['leaseMajority', 'leaseMajority', 'manual'] as const)
  return { ...plan, settings: { ...plan.settings, strategy, arbiter: false, locks: true } }
}

/** Lowers the thresholds in their real order. They stay near the cluster's size, so that faults also cross them. */
export function withLowThresholds(plan: Plan): Plan {
  const random = createRandom(plan.seed ^ SALT)
  const fewPeersMax = randomInteger(random, 1, 2)
  const largeFromMembers = randomInteger(random, fewPeersMax + 2, Math.max(fewPeersMax + 2, plan.nodes))
  const densePeersMax = largeFromMembers + pick(random, [-2, -2, 0])
  return { ...plan, settings: { ...plan.settings, fewPeersMax, largeFromMembers, densePeersMax } }
}
