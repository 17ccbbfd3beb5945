/** Lists the experiments of engine B (simulated protocols), in their quick or full form. */
import type { Experiment } from './experiment.js'
import { crashes, deployment, neverReading, quiet, rack, restarts } from './experiments/crashes.js'
import { badLink, flapping, heavyLoss, randomLoss, wideArea } from './experiments/links.js'
import { shipped } from './experiments/shipped.js'
import {
  deadLoops,
  jumpingClocks,
  observerStalls,
  overloadedHost,
  senderStalls,
  starvation,
} from './experiments/stalls.js'

export function experimentsOf(quick: boolean): readonly Experiment[] {
  return [
    quiet,
    wideArea,
    randomLoss,
    senderStalls,
    observerStalls,
    starvation,
    overloadedHost,
    badLink,
    flapping,
    heavyLoss,
    crashes,
    jumpingClocks,
    rack,
    restarts,
    deployment,
    neverReading,
    deadLoops,
    shipped,
  ].flatMap((experiments) => experiments(quick))
}
