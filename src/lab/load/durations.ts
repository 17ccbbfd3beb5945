/** How long the steps of a load test take, in cluster time. */
import type { Elapsed } from './dilation/cluster-time.js'
import { FLAP } from './faults.js'
import { NEED_MS } from './pressure.js'
import type { Scenario } from './scenarios.js'

/** A typical convergence, including the calm second that confirms it. */
const CONVERGENCE_MS = 2500

/** The time that a scenario takes by design, which does not count against `--timeout`. */
export function plannedMs(scenario: Scenario): number {
  if (scenario.kind === 'quota') return NEED_MS + scenario.forMs
  if (scenario.kind === 'flap') return scenario.forMs + FLAP.stillMaxMs + FLAP.awakeMs
  return 'forMs' in scenario ? scenario.forMs : 0
}

/** A guess for the progress line. `restMs` is 0 in a test without calls. */
export function expectedMs(scenario: Scenario, restMs: number): number {
  const rests = scenario.kind === 'form' ? 2 : 1
  return plannedMs(scenario) + convergences(scenario) * CONVERGENCE_MS + rests * restMs
}

/** The real time that the current and later scenarios still need, at the mean factor of the test so far. */
export function remainingMs(
  [currentMs = 0, ...later]: readonly number[],
  current: Elapsed,
  test: Elapsed,
): number {
  const clusterMs = later.reduce((sum, ms) => sum + ms, Math.max(0, currentMs - current.clusterMs))
  return (clusterMs * test.realMs) / test.clusterMs
}

function convergences(scenario: Scenario): number {
  switch (scenario.kind) {
    case 'rolling-restart':
      return scenario.count
    case 'silent':
    case 'partition':
      return 3
    case 'crash':
      return 2
    default:
      return 1
  }
}
