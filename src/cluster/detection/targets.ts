/** Validates the `detection` option, and derives the initial heartbeat settings from its targets. */
import { integer, real } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { Reader } from '../../base/options/reader.js'
import type { OptionOrigin } from '../../base/options/types.js'
import { MACHINE_DEFAULTS } from '../../membership/model/settings.js'
import { HEARTBEAT_DEFAULTS } from '../../transport/defaults.js'
import { phiAkkaInverse } from '../../transport/detectors/phi-akka.js'
import {
  boundedSettingFor,
  configure,
  DETECT_WITHIN_MAX_MS,
  type DetectionSetting,
  type DetectionTargets,
  INTERVAL_MAX_MS,
  type Network,
  settingFor,
  type Terms,
} from '../../transport/detectors/quality/configurator.js'
import type { VerdictPolicy } from '../../transport/detectors/quality/verdict.js'
import type { HeartbeatOptions } from '../../transport/transport.js'
import { FRAME_OVERHEAD_BYTES } from '../../wire/frame-layout.js'
import { Heartbeat } from '../../wire/generated/heartbeat.js'
import { DetectionInfeasibleError } from './infeasible.js'

export const DETECTION_DEFAULTS: DetectionTargets = {
  detectWithinMs: 5000,
  mistakesPerNodeDay: 0.1,
  bytesPerSecond: 10_000,
}

/** With fewer observers, a single bad link or failed observer would determine the result. */
const OBSERVERS_MIN = 3

/** A network without delay or loss. Targets that are infeasible here are infeasible everywhere. */
const PERFECT: Network = { meanMs: 0, deviationMs: 0, lostShare: 0, reportMs: 0 }
/** A busy network within one data centre. */
const ASSUMED: Network = { meanMs: 0, deviationMs: 5, lostShare: 0.001, reportMs: 50 }
/** The same network, with heartbeats handled on the event loop at both ends. */
const ASSUMED_ON_LOOP: Network = { ...ASSUMED, deviationMs: 30, reportMs: 100 }

/** The lowest allowed threshold, so that the acceptable pause determines the timeout. */
const PHI_THRESHOLD = 0.5

export interface ResolvedDetection {
  readonly targets: DetectionTargets
  readonly terms: Terms
  /** The initial setting, for the assumed network. */
  readonly setting: DetectionSetting
}

export interface DetectionContext {
  readonly policy: VerdictPolicy
  /** If undefined, it is derived from the targets. */
  readonly observersMax: number | undefined
  readonly echoEvery: number
  readonly onLoop: boolean
}

/** Returns the targets, or undefined if `detection` is not set. */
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
 * Chooses the initial interval, timeout and observer count. All members must agree on the observer count, so
 * it depends on neither the transport nor measurements. Throws `DetectionInfeasibleError`.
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
  const onPerfectNetwork = configure(targets, PERFECT, range)
  if (!onPerfectNetwork.feasible) throw new DetectionInfeasibleError(targets, onPerfectNetwork.nearest)
  // Cap the observers, so that the targets stay feasible if the network is better than assumed.
  const capped = { ...range, observersMax: onPerfectNetwork.setting.observers }
  const { observers } = settingFor(targets, ASSUMED, capped) ?? onPerfectNetwork.setting
  const terms: Terms = {
    policy,
    beatBytes: beatBytes(echoEvery),
    observersMin: observers,
    observersMax: observers,
    // A longer interval misses the targets even on a perfect network.
    intervalMaxMs: onPerfectNetwork.setting.intervalMs,
  }
  const assumed = onLoop ? ASSUMED_ON_LOOP : ASSUMED
  return { targets, terms, setting: boundedSettingFor(targets, assumed, terms) ?? onPerfectNetwork.setting }
}

/** Converts a setting to heartbeat options. Throws if the user also set the interval or the pause. */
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
        'no value, because detection derives it: set only one of the two',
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
    // Minimize the deviation's share of the timeout, because it takes 200 heartbeats to estimate.
    phiThreshold: derive('phiThreshold', PHI_THRESHOLD),
    minStdDeviationMs: derive('minStdDeviationMs', 1),
    stalledAfterMs: derive(
      'stalledAfterMs',
      Math.max(HEARTBEAT_DEFAULTS.stalledAfterMs, 2 * setting.intervalMs),
    ),
  }
  return { ...heartbeat, ...pauseOf(setting, heartbeat, 0) }
}

/** Solves `silence = interval + pause + k * deviation` for the acceptable pause. */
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

/** Returns the timeout on a link whose jitter is below `minStdDeviationMs`. */
export function silenceOf(heartbeat: HeartbeatOptions): number {
  const { intervalMs, acceptablePauseMs, phiThreshold, minStdDeviationMs } = heartbeat
  return Math.round(intervalMs + acceptablePauseMs + phiAkkaInverse(phiThreshold) * minStdDeviationMs)
}

// Estimates the bytes that one heartbeat costs: the frame, its IPv4 and TCP headers (with timestamps), the
// TCP acknowledgement and its share of the echoes. It ignores the link layer and piggybacking.

const TCP_IP_BYTES = 20 + 20 + 12

/** An echo has the same size as a heartbeat. */
export function beatBytes(echoEvery: number): number {
  const segment = FRAME_OVERHEAD_BYTES + Heartbeat.sizeOf() + TCP_IP_BYTES
  return (segment + TCP_IP_BYTES) * (1 + 1 / echoEvery)
}
