/** The progress line of `skein simulate`. */
import { durationText } from '../../../cluster/text/duration.js'
import type { Plan } from '../../sim/plan/plan.js'
import { StatusLine } from '../status-line.js'
import { counted } from './report.js'
import type { Totals } from './totals.js'

export class SimulationProgress extends StatusLine {
  /** Failing plans that are being shrunk. */
  readonly shrinking = new Set<Plan>()

  constructor(totals: Totals, seeds: number) {
    const startedMs = performance.now()
    super(() => {
      const passedMs = performance.now() - startedMs
      const parts = [`${totals.seeds} of ${counted(seeds)}`, durationText(passedMs)]
      if (totals.violated > 0) parts.push(`${totals.violated} violated`)
      if (this.shrinking.size > 0) parts.push('shrinking a failing plan')
      else if (totals.seeds > 0)
        parts.push(`${durationText((passedMs / totals.seeds) * (seeds - totals.seeds))} left`)
      return parts.join(', ')
    })
  }
}
