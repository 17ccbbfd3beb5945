/** The error for `detection` targets that cannot be met. */

import { brandClass, SkeinError } from '../../base/errors.js'
import type { DetectionTargets } from '../../transport/detectors/quality/configurator.js'
import { remedyText, targetsText } from '../text/targets.js'

/** `ERR_SKEIN_DETECTION_INFEASIBLE`: even a perfect network cannot meet the targets. Nothing was started. */
export class DetectionInfeasibleError extends SkeinError {
  static {
    brandClass(DetectionInfeasibleError, 'DetectionInfeasibleError')
  }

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
