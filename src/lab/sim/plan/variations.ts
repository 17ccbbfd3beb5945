/** Settings that several scenarios vary by the seed alone, so that they do not disturb the draw of the faults. */
import { createRandom, randomInteger } from '../../../base/time/random.js'
import { nativeAvailable } from '../../../transport/native/load.js'
import type { Plan, PlanSettings } from './plan.js'
import type { PlanOptions } from './swarm.js'

/** Separates these random streams from those of the plan and of the run. */
const SALT = 0x7a71

/** The share of plans that keep the default down-all deadline, which quorum steps need. */
const DEFAULT_DEADLINE_SHARE = 2 / 3

/** Half of the seeds run the C++ control plane, if it loads. */
export function variationsOf(seed: number): Pick<PlanSettings, 'engine' | 'explicitDownAll'> {
  const random = createRandom(seed ^ SALT)
  const engine = random() < 0.5 && nativeAvailable() ? 'native' : 'typescript'
  return { engine, explicitDownAll: random() >= DEFAULT_DEADLINE_SHARE }
}

/** For `ambush` and the scenarios with one kind of fault. A deadline that the user has set applies to every seed. */
export function deadlineOf({
  seed,
  isDeadlineGiven = false,
}: PlanOptions): Pick<PlanSettings, 'explicitDownAll'> {
  return { explicitDownAll: isDeadlineGiven || variationsOf(seed).explicitDownAll }
}

/** Makes a random subset of the hosts take only full steps. In half of the plans, no later host does. */
export function withMixedSteps(plan: Plan): Plan {
  const random = createRandom(~plan.seed ^ SALT)
  const eligible = random() < 0.5 ? 2 ** Math.min(16, plan.nodes) - 1 : 0xffff
  const explicitDownAllHosts = randomInteger(random, 1, eligible)
  return { ...plan, settings: { ...plan.settings, explicitDownAll: false, explicitDownAllHosts } }
}
