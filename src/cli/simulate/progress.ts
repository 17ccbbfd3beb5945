/** The progress line of `skein simulate`. */
import { durationText } from '../../cluster/text/duration.js'
import type { Plan } from '../../lab/sim/plan/plan.js'
import { StatusLine } from '../status-line.js'
import { counted } from './report.js'
import type { Tally } from './totals.js'

export class SimulationProgress extends StatusLine {
  /** Failing plans that are being shrunk. */
  readonly shrinking = new Set<Plan>()

  constructor(tally: Tally, seeds: number) {
    const startedMs = performance.now()
    super(() => {
      const passedMs = performance.now() - startedMs
      const parts = [`${tally.seeds} of ${counted(seeds)}`, durationText(passedMs)]
      if (tally.violated > 0) parts.push(`${tally.violated} violated`)
      if (this.shrinking.size > 0) parts.push('shrinking a failing plan')
      else if (tally.seeds > 0)
        parts.push(`${durationText((passedMs / tally.seeds) * (seeds - tally.seeds))} left`)
      return parts.join(', ')
    })
  }
}
