/** The scenarios for code that other plans do not run: locks under margins, and large clusters. */
import { createRandom, pick, randomInteger } from '../../../time/random.js'
import type { Plan } from './plan.js'

/** Separates these random streams from those of the swarm and of the run. */
const SALT = 0x30de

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
