/**
 * Derives the heartbeat interval, timeout and observer count from quality-of-service targets. Follows Chen,
 * Toueg and Aguilera, "On the quality of service of failure detectors" (IEEE ToC 51(5), 2002), section 5,
 * which needs only the mean and deviation of the delay.
 *
 * It chooses the longest (cheapest) interval that meets the targets, and the longest timeout that the
 * detection time allows. All functions are pure and accept any input.
 */
import { type Lateness, linkQuality, RETRANSMIT_MS } from './lateness.js'
import { falseVerdictsPerDay, type VerdictPolicy } from './verdict.js'

export interface DetectionTargets {
  /** Upper bound on the time from a silent crash until other members report it, in milliseconds. */
  readonly detectWithinMs: number
  /** Maximum false positives per member and day. */
  readonly mistakesPerNodeDay: number
  /** Maximum heartbeat traffic per node, in bytes per second. */
  readonly bytesPerSecond: number
}

/** Measured or assumed properties of the network. */
export interface Network extends Lateness {
  /**
   * Detection time beyond the timeout: the delay of the last heartbeat plus the time to gossip the
   * suspicions.
   */
  readonly reportMs: number
}

/** Constraints other than the targets. */
export interface Terms {
  /** Minimum number of observers per member. */
  readonly observersMin: number
  readonly observersMax: number
  /** The longest permitted heartbeat interval. */
  readonly intervalMaxMs: number
  readonly policy: VerdictPolicy
  /** Bytes per heartbeat, including replies. */
  readonly beatBytes: number
}

/** A detector configuration, with upper bounds on its expected results. */
export interface DetectionSetting {
  readonly intervalMs: number
  /** Silence after the last heartbeat that makes an observer suspect. */
  readonly silenceMs: number
  readonly observers: number
  readonly expected: DetectionTargets & {
    /** The share of time in which one observer suspects a live member (1 - P_A). */
    readonly mistakenShare: number
  }
}

export type Configuration =
  | { readonly feasible: true; readonly setting: DetectionSetting }
  /**
   * The nearest feasible value of each target, with the others unchanged. Absent if relaxing it is not
   * enough.
   */
  | { readonly feasible: false; readonly nearest: Partial<DetectionTargets> }

const INTERVAL_MIN_MS = 20
export const INTERVAL_MAX_MS = 60_000
const STEPS_PER_DECADE = 24
/**
 * Adds 10% to the minimum feasible time, which uses the whole byte budget and changes with every measurement.
 */
const HEADROOM_FACTOR = 1.1
/** Relative precision of a proposed detection time. */
const PRECISION = 0.01
/** The longest detection time that can be requested or proposed. */
export const DETECT_WITHIN_MAX_MS = 600_000
/** A node never chooses a detection time above this multiple of its target. */
export const STRETCH_MAX = 2

/** Candidate intervals, descending. The coarse steps keep the choice stable under measurement noise. */
const INTERVALS_MS: readonly number[] = Array.from(
  { length: Math.floor(Math.log10(INTERVAL_MAX_MS / INTERVAL_MIN_MS) * STEPS_PER_DECADE) + 1 },
  (_, step) => Math.round(INTERVAL_MIN_MS * 10 ** (step / STEPS_PER_DECADE)),
).reverse()

/** Returns the result of `settingWithin`, or else the nearest feasible targets. */
export function configure(targets: DetectionTargets, network: Network, terms: Terms): Configuration {
  const setting = settingWithin(targets, network, terms)
  if (setting === undefined) return { feasible: false, nearest: nearestTo(targets, network, terms) }
  return { feasible: true, setting }
}

/** Returns the longest interval that meets all targets, with as many observers as the byte budget allows. */
export function settingWithin(
  targets: DetectionTargets,
  network: Network,
  terms: Terms,
): DetectionSetting | undefined {
  const setting = cheapest(targets, network, terms)
  return setting && withMoreObservers(setting, targets, network, terms)
}

/**
 * Returns an accurate setting. If the targets are infeasible, it relaxes only the detection time, because
 * crashes are rare and every false positive is disruptive. Returns undefined if that is not enough.
 */
export function settingFor(
  targets: DetectionTargets,
  network: Network,
  terms: Terms,
  configured = configure(targets, network, terms),
): DetectionSetting | undefined {
  if (configured.feasible) return configured.setting
  const leastMs = configured.nearest.detectWithinMs
  if (leastMs === undefined) return undefined
  const detectWithinMs = Math.min(leastMs * HEADROOM_FACTOR, DETECT_WITHIN_MAX_MS)
  return settingWithin({ ...targets, detectWithinMs }, network, terms)
}

/**
 * Returns the setting to run: that of `settingFor`, or else the most accurate one within `STRETCH_MAX` and the
 * byte budget. Failover times depend on that bound, so it outranks the false positive target.
 */
export function boundedSettingFor(
  targets: DetectionTargets,
  network: Network,
  terms: Terms,
  configured?: Configuration,
): DetectionSetting | undefined {
  const boundMs = Math.min(STRETCH_MAX * targets.detectWithinMs, DETECT_WITHIN_MAX_MS)
  const accurate = settingFor(targets, network, terms, configured)
  if (accurate !== undefined && accurate.expected.detectWithinMs <= boundMs) return accurate
  return [...settingsWithin(boundMs, network, terms)]
    .filter(({ expected }) => expected.bytesPerSecond <= targets.bytesPerSecond)
    .sort((a, b) => a.expected.mistakesPerNodeDay - b.expected.mistakesPerNodeDay)[0]
}

/** Recomputes the expected results of a setting for another network or observer count. */
export function reevaluate(setting: DetectionSetting, network: Network, terms: Terms): DetectionSetting {
  return settingOf(setting, terms.observersMax, network, terms)
}

function cheapest(targets: DetectionTargets, network: Network, terms: Terms): DetectionSetting | undefined {
  for (const setting of settingsWithin(targets.detectWithinMs, network, terms))
    if (keeps(setting, targets)) return setting
  return undefined
}

/** Adds observers within the budget. They improve accuracy most when the network is worse than estimated. */
function withMoreObservers(
  setting: DetectionSetting,
  targets: DetectionTargets,
  network: Network,
  terms: Terms,
): DetectionSetting {
  for (let observers = terms.observersMax; observers > setting.observers; observers--) {
    const more = settingOf(setting, observers, network, terms)
    if (keeps(more, targets)) return more
  }
  return setting
}

/** Yields the settings with `observersMin` observers that meet the detection time, cheapest first. */
function* settingsWithin(
  detectWithinMs: number,
  network: Network,
  terms: Terms,
): Generator<DetectionSetting, void> {
  if (detectWithinMs > DETECT_WITHIN_MAX_MS || !isSane(network)) return
  const silenceMs = Math.floor(detectWithinMs - network.reportMs)
  for (const intervalMs of INTERVALS_MS) {
    // Tolerate at least two missing heartbeats, and one TCP retransmission.
    const slackMinMs = Math.max(2 * intervalMs, RETRANSMIT_MS + network.meanMs)
    if (intervalMs <= terms.intervalMaxMs && silenceMs - intervalMs >= slackMinMs)
      yield settingOf({ intervalMs, silenceMs }, terms.observersMin, network, terms)
  }
}

/** Rejects measurements that are NaN or out of range. */
function isSane({ meanMs, deviationMs, lostShare, reportMs }: Network): boolean {
  const bounded = Math.abs(meanMs) <= DETECT_WITHIN_MAX_MS && deviationMs <= DETECT_WITHIN_MAX_MS
  return bounded && deviationMs >= 0 && lostShare >= 0 && lostShare <= 1 && reportMs >= 0
}

function settingOf(
  { intervalMs, silenceMs }: Pick<DetectionSetting, 'intervalMs' | 'silenceMs'>,
  observers: number,
  network: Network,
  terms: Terms,
): DetectionSetting {
  const link = linkQuality(intervalMs, silenceMs, network)
  const expected = {
    detectWithinMs: silenceMs + network.reportMs,
    mistakesPerNodeDay: falseVerdictsPerDay(link, observers, terms.policy),
    bytesPerSecond: (1000 * terms.beatBytes * observers) / intervalMs,
    mistakenShare: link.mistakenShare,
  }
  return { intervalMs, silenceMs, observers, expected }
}

/** True if the setting's expected results meet all targets. */
export function keeps({ expected }: DetectionSetting, targets: DetectionTargets): boolean {
  return (
    expected.detectWithinMs <= targets.detectWithinMs &&
    expected.mistakesPerNodeDay <= targets.mistakesPerNodeDay &&
    expected.bytesPerSecond <= targets.bytesPerSecond
  )
}

function nearestTo(targets: DetectionTargets, network: Network, terms: Terms): Partial<DetectionTargets> {
  const inTime = [...settingsWithin(targets.detectWithinMs, network, terms)]
  const accurate = inTime.filter((s) => s.expected.mistakesPerNodeDay <= targets.mistakesPerNodeDay)
  const cheap = inTime.filter((s) => s.expected.bytesPerSecond <= targets.bytesPerSecond)
  const bytesPerSecond = roundedMinimum(accurate.map((s) => s.expected.bytesPerSecond))
  const mistakesPerNodeDay = roundedMinimum(cheap.map((s) => s.expected.mistakesPerNodeDay))
  const detectWithinMs = minDetectionMs(targets, network, terms)
  return {
    ...(detectWithinMs !== undefined && { detectWithinMs }),
    ...(mistakesPerNodeDay !== undefined && { mistakesPerNodeDay }),
    ...(bytesPerSecond !== undefined && { bytesPerSecond }),
  }
}

/**
 * Returns the minimum, rounded up to two significant digits so that the displayed value is still feasible.
 */
function roundedMinimum(values: readonly number[]): number | undefined {
  const value = Math.min(...values)
  if (!Number.isFinite(value)) return undefined
  if (value === 0) return 0
  const unit = 10 ** (Math.floor(Math.log10(value)) - 1)
  return Number((Math.ceil(value / unit) * unit).toPrecision(2))
}

/** Finds the minimum feasible detection time by doubling and bisection. Feasibility is monotonic in time. */
function minDetectionMs(targets: DetectionTargets, network: Network, terms: Terms): number | undefined {
  const suffices = (detectWithinMs: number) =>
    cheapest({ ...targets, detectWithinMs }, network, terms) !== undefined
  let infeasibleMs = Math.max(1, Math.floor(targets.detectWithinMs))
  let feasibleMs = infeasibleMs
  do {
    if (!(feasibleMs < DETECT_WITHIN_MAX_MS)) return undefined
    infeasibleMs = feasibleMs
    feasibleMs = Math.min(2 * feasibleMs, DETECT_WITHIN_MAX_MS)
  } while (!suffices(feasibleMs))
  while (feasibleMs - infeasibleMs > Math.max(1, PRECISION * feasibleMs)) {
    const middle = Math.floor((infeasibleMs + feasibleMs) / 2)
    if (suffices(middle)) feasibleMs = middle
    else infeasibleMs = middle
  }
  return feasibleMs
}
