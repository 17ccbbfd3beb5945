/**
 * Adapts the heartbeat interval and timeout to the measured network, with hysteresis: a setting or the
 * feasibility status changes only after the reason has persisted. Pure.
 */
import {
  boundedSettingFor,
  type Configuration,
  configure,
  type DetectionSetting,
  type DetectionTargets,
  keeps,
  type Network,
  reevaluate,
  settingWithin,
  type Terms,
} from '../../transport/detectors/quality/configurator.js'

/** How long a setting must fall short of the targets before it is changed. */
export const REPAIR_AFTER_MS = 30_000
/** How long to wait before optimising a setting that already meets the targets. */
export const RELAX_AFTER_MS = 600_000
/** How long a change of feasibility must persist before it is reported. */
export const VERDICT_AFTER_MS = 60_000
/** A detection time up to 10% above the target still counts as feasible. */
const DETECTION_TIME_TOLERANCE = 1.1
/** A new setting aims at this fraction of the allowed false positive rate. */
const FALSE_POSITIVE_HEADROOM = 0.5
/** Timeouts that differ by less than this fraction count as equal. */
const SILENCE_TOLERANCE = 0.05

export interface Tuning {
  /** True if the caller must apply a new setting. */
  readonly changed: boolean
  /** Present only if feasibility has changed. */
  readonly feasible?: boolean
}

export class DetectionTuner {
  /** The nearest feasible value of each target, from the latest measurement. */
  nearest: Partial<DetectionTargets> = {}
  /** The feasibility that was last reported. */
  feasible = true
  readonly #missesTargets = new Debounce()
  readonly #isSuboptimal = new Debounce()
  readonly #feasibilityDiffers = new Debounce()

  constructor(
    private readonly targets: DetectionTargets,
    public setting: DetectionSetting,
  ) {}

  tune(network: Network, terms: Terms, nowMs: number): Tuning {
    const configuration = configure(this.targets, network, terms)
    this.nearest = configuration.feasible ? {} : configuration.nearest
    const { detectWithinMs = Number.POSITIVE_INFINITY } = this.nearest
    const feasible =
      configuration.feasible || detectWithinMs <= DETECTION_TIME_TOLERANCE * this.targets.detectWithinMs
    const hasFlipped = this.#feasibilityDiffers.holds(feasible !== this.feasible, nowMs, VERDICT_AFTER_MS)
    if (hasFlipped) this.feasible = feasible
    this.setting = reevaluate(this.setting, network, terms)
    const changed = this.#adoptIfDue(this.#bestFor(network, terms, configuration), nowMs, hasFlipped)
    return { changed, ...(hasFlipped && { feasible: this.feasible }) }
  }

  /** With `isReported`, applies `best` at once, so that the event describes the setting in use. */
  #adoptIfDue(best: DetectionSetting, nowMs: number, isReported: boolean): boolean {
    const differs = !isSame(best, this.setting)
    // Allow slower detection only while the targets are infeasible.
    const detectWithinMs = this.feasible
      ? DETECTION_TIME_TOLERANCE * this.targets.detectWithinMs
      : Number.POSITIVE_INFINITY
    const breaks = !keeps(this.setting, { ...this.targets, detectWithinMs })
    const urgent = this.#missesTargets.holds(differs && breaks, nowMs, REPAIR_AFTER_MS)
    const useful = this.#isSuboptimal.holds(differs && !breaks, nowMs, RELAX_AFTER_MS)
    if (!urgent && !useful && !(isReported && differs)) return false
    this.setting = best
    return true
  }

  /** Prefers a setting with headroom, so that the next measurement does not change it again. */
  #bestFor(network: Network, terms: Terms, configuration: Configuration): DetectionSetting {
    const mistakesPerNodeDay = this.targets.mistakesPerNodeDay * FALSE_POSITIVE_HEADROOM
    // Keep the current setting if none works on this network.
    return (
      settingWithin({ ...this.targets, mistakesPerNodeDay }, network, terms) ??
      boundedSettingFor(this.targets, network, terms, configuration) ??
      this.setting
    )
  }
}

function isSame(a: DetectionSetting, b: DetectionSetting): boolean {
  const apartMs = Math.abs(a.silenceMs - b.silenceMs)
  return a.intervalMs === b.intervalMs && apartMs <= SILENCE_TOLERANCE * b.silenceMs
}

/** Debounces a condition. */
class Debounce {
  #sinceMs: number | undefined

  /** Returns true, and resets, once `condition` has been true at every call for `forMs`. */
  holds(condition: boolean, nowMs: number, forMs: number): boolean {
    if (!condition) this.#sinceMs = undefined
    else this.#sinceMs ??= nowMs
    if (this.#sinceMs === undefined || nowMs - this.#sinceMs < forMs) return false
    this.#sinceMs = undefined
    return true
  }
}
