/** Describes `detection` targets, and what to change if they cannot be met. */
import type { DetectionTargets } from '../../transport/detectors/quality/configurator.js'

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
