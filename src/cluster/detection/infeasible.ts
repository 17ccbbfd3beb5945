/** The error and messages for `detection` targets that cannot be met. */
import type { DetectionTargets } from '../../detectors/quality/configurator.js'
import { SkeinError } from '../../errors.js'

/** `ERR_SKEIN_DETECTION_INFEASIBLE`: even a perfect network cannot meet the targets. Nothing was started. */
export class DetectionInfeasibleError extends SkeinError {
  readonly targets: DetectionTargets
  /** For each target, the nearest feasible value if the others stay unchanged. Absent if there is none. */
  readonly nearest: Partial<DetectionTargets>

  constructor(targets: DetectionTargets, nearest: Partial<DetectionTargets>) {
    super(
      'ERR_SKEIN_DETECTION_INFEASIBLE',
      `option detection asks for ${targetsText(targets)}: no network is good enough for that. ${remedyText(nearest)}`,
    )
    this.targets = targets
    this.nearest = nearest
  }
}

export function targetsText(targets: DetectionTargets): string {
  return `detectWithinMs ${targets.detectWithinMs}, mistakesPerNodeDay ${targets.mistakesPerNodeDay}, bytesPerSecond ${targets.bytesPerSecond}`
}

/** Suggests single changes that make the targets feasible. */
export function remedyText(nearest: Partial<DetectionTargets>): string {
  const ways = Object.entries(nearest).map(([target, value]) => `${target} ${value}`)
  return ways.length === 0
    ? 'Relax more than one of the targets'
    : `The targets are feasible with ${ways.join(', or ')}`
}
