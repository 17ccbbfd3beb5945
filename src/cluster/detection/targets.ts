/** The option `detection`: what is asked for, checked, and what to begin with until the network is known. */
import { MACHINE_DEFAULTS } from '../../core/model/settings.js'
import { phiAkkaInverse } from '../../detectors/phi-akka.js'
import {
  configure,
  DETECT_WITHIN_MAX_MS,
  type DetectionSetting,
  type DetectionTargets,
  INTERVAL_MAX_MS,
  type Network,
  settingFor,
  type Terms,
} from '../../detectors/quality/configurator.js'
import type { VerdictPolicy } from '../../detectors/quality/verdict.js'
import { integer, real } from '../../options/checks.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import type { Reader } from '../../options/reader.js'
import type { OptionOrigin } from '../../options/types.js'
import { HEARTBEAT_DEFAULTS } from '../../transport/defaults.js'
import type { HeartbeatOptions } from '../../transport/transport.js'
import { beatBytes } from './cost.js'
import { DetectionInfeasibleError } from './infeasible.js'

/** What takes the place of a target that is left out. */
export const DETECTION_DEFAULTS: DetectionTargets = {
  detectWithinMs: 5000,
  mistakesPerNodeDay: 0.1,
  bytesPerSecond: 10_000,
}

/** With fewer than three, one bad link or one dead observer decides alone. */
const OBSERVERS_MIN = 3

/** Nothing is ever late. What cannot be kept here cannot be kept anywhere. */
const PERFECT: Network = { meanMs: 0, deviationMs: 0, lostShare: 0, reportMs: 0 }
/** One data centre on a busy day. */
const ASSUMED: Network = { meanMs: 0, deviationMs: 5, lostShare: 0.001, reportMs: 50 }
/** The same, with beats that wait for a JavaScript loop at both ends. */
const ASSUMED_ON_LOOP: Network = { ...ASSUMED, deviationMs: 30, reportMs: 100 }

/** The least that may be set: a silence is suspicious as soon as it is unusual beyond the pause. */
const PHI_THRESHOLD = 0.5

export interface ResolvedDetection {
  readonly targets: DetectionTargets
  readonly terms: Terms
  /** What to begin with, on a network that is assumed. */
  readonly setting: DetectionSetting
}

export interface DetectionContext {
  readonly policy: VerdictPolicy
  /** Undefined: to be derived. */
  readonly observersMax: number | undefined
  readonly echoEvery: number
  readonly onLoop: boolean
}

/** The targets, or undefined where none are stated. Refuses what they derive if it is stated as well. */
export function readTargets(parent: Reader): DetectionTargets | undefined {
  if (!parent.given('detection')) return undefined
  const reader = parent.nested('detection', Object.keys(DETECTION_DEFAULTS))
  const defaults = DETECTION_DEFAULTS
  return {
    detectWithinMs: reader.optional(
      'detectWithinMs',
      integer(1, DETECT_WITHIN_MAX_MS),
      defaults.detectWithinMs,
    ),
    mistakesPerNodeDay: reader.optional(
      'mistakesPerNodeDay',
      real(1e-6, 10_000),
      defaults.mistakesPerNodeDay,
    ),
    bytesPerSecond: reader.optional('bytesPerSecond', integer(1, 1e9), defaults.bytesPerSecond),
  }
}

/**
 * Interval, silence and observers to begin with. Observers follow from targets and constants alone, never from the transport or from
 * what was measured: all members must come to the same number. Throws `DetectionInfeasibleError`.
 */
export function resolveDetection(targets: DetectionTargets, context: DetectionContext): ResolvedDetection {
  const { policy, echoEvery, onLoop } = context
  const range: Terms = {
    policy,
    beatBytes: beatBytes(HEARTBEAT_DEFAULTS.echoEvery),
    observersMin: context.observersMax ?? OBSERVERS_MIN,
    observersMax: context.observersMax ?? MACHINE_DEFAULTS.observersMax,
    intervalMaxMs: INTERVAL_MAX_MS,
  }
  const possible = configure(targets, PERFECT, range)
  if (!possible.feasible) throw new DetectionInfeasibleError(targets, possible.nearest)
  // No more than leave the targets possible, should the network be better than assumed.
  const most = { ...range, observersMax: possible.setting.observers }
  const { observers } = settingFor(targets, ASSUMED, most) ?? possible.setting
  const terms: Terms = {
    policy,
    beatBytes: beatBytes(echoEvery),
    observersMin: observers,
    observersMax: observers,
    // Slower than this is of no use even where nothing is ever late.
    intervalMaxMs: possible.setting.intervalMs,
  }
  const assumed = onLoop ? ASSUMED_ON_LOOP : ASSUMED
  return { targets, terms, setting: settingFor(targets, assumed, terms) ?? possible.setting }
}

/** Heartbeat options that keep a setting. Throws `InvalidOptionError` for those that are given though the targets derive them. */
export function deriveHeartbeat(
  given: HeartbeatOptions,
  setting: DetectionSetting,
  origins: Map<string, OptionOrigin>,
): HeartbeatOptions {
  for (const key of ['intervalMs', 'acceptablePauseMs'] as const) {
    const path = `heartbeat.${key}`
    if (origins.get(path) === 'given')
      throw new InvalidOptionError(
        path,
        given[key],
        'nothing beside detection, which derives it: state one of the two',
      )
    origins.set(path, 'derived')
  }
  const derive = (key: 'phiThreshold' | 'minStdDeviationMs' | 'stalledAfterMs', value: number): number => {
    if (origins.get(`heartbeat.${key}`) === 'given') return given[key]
    origins.set(`heartbeat.${key}`, 'derived')
    return value
  }
  const heartbeat = {
    ...given,
    // The silence is set as a whole, so as little of it as can be is left to the deviation, which takes 200 beats to be known.
    phiThreshold: derive('phiThreshold', PHI_THRESHOLD),
    minStdDeviationMs: derive('minStdDeviationMs', 1),
    stalledAfterMs: derive(
      'stalledAfterMs',
      Math.max(HEARTBEAT_DEFAULTS.stalledAfterMs, 2 * setting.intervalMs),
    ),
  }
  return { ...heartbeat, ...pauseOf(setting, heartbeat, 0) }
}

/** The detector suspects after interval, acceptable pause and a multiple of the deviation: what is left of the silence is the pause. */
export function pauseOf(
  { intervalMs, silenceMs }: Pick<DetectionSetting, 'intervalMs' | 'silenceMs'>,
  { phiThreshold, minStdDeviationMs }: Pick<HeartbeatOptions, 'phiThreshold' | 'minStdDeviationMs'>,
  deviationMs: number,
): Pick<HeartbeatOptions, 'intervalMs' | 'acceptablePauseMs'> {
  const spreadMs = phiAkkaInverse(phiThreshold) * Math.max(minStdDeviationMs, deviationMs)
  return {
    intervalMs,
    acceptablePauseMs: Math.max(intervalMs, Math.floor(silenceMs - intervalMs - spreadMs)),
  }
}

/** The silence that a detector with these options tolerates on a link that varies less than their floor. */
export function silenceOf(heartbeat: HeartbeatOptions): number {
  const { intervalMs, acceptablePauseMs, phiThreshold, minStdDeviationMs } = heartbeat
  return Math.round(intervalMs + acceptablePauseMs + phiAkkaInverse(phiThreshold) * minStdDeviationMs)
}
