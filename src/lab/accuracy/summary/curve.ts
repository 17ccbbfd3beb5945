/**
 * Compares detectors on their curves of false-positive rate against detection time. Comparing defaults alone
 * would only show which default is more conservative. All `settings` are sorted by detection time.
 */
import type { AccuracyResult } from '../result.js'

type Settings = readonly AccuracyResult[]

/** A setting with a lower query accuracy is unusable, whatever its false-positive count. */
const QUERY_ACCURACY_MIN = 0.9

/** Returns the observed false-positive rate, or its upper bound if none was observed. */
export function rateShown({ mistakesPerNodeDay, mistakesUpper95 }: AccuracyResult): number {
  return mistakesPerNodeDay > 0 ? mistakesPerNodeDay : mistakesUpper95
}

/** Mean time from a crash to its detection; NaN if nothing crashed. */
export function detectionMs({ tdMeanMs, tdP50Ms }: AccuracyResult): number {
  return tdMeanMs ?? tdP50Ms
}

/**
 * Chooses the false-positive rate per node-day for a comparison: 1, or the lowest power of ten that half of
 * the detectors reach.
 */
export function rateCompared(detectors: readonly Settings[], rateOf = rateShown): number {
  const lowest = detectors
    .map((settings) => Math.min(...usableSettings(settings).map(rateOf)))
    .filter(Number.isFinite)
    .sort((a, b) => a - b)
  const middle = lowest[Math.floor((lowest.length - 1) / 2)] ?? 1
  return 10 ** Math.max(0, Math.ceil(Math.log10(middle)))
}

/** Returns the fastest setting within `rate`, or the only setting if there is just one. */
export function settingAtRate(settings: Settings, rate: number): AccuracyResult | undefined {
  return settings.length === 1
    ? settings[0]
    : usableSettings(settings).find((setting) => rateShown(setting) <= rate)
}

/** The shortest mean detection time at which a detector stays within a false-positive rate. */
export interface TimeAtRate {
  /** Interpolated between two settings on a logarithmic rate scale. NaN if no setting reaches the rate. */
  readonly ms: number
  /** `fastest` if even the fastest usable setting reaches the rate; `slowest` if no setting does. */
  readonly edge?: 'fastest' | 'slowest'
  /** Settings up to this time significantly exceed the rate. 0 if none does; Infinity if all do. */
  readonly lowerMs: number
  /** The time of the first setting whose upper bound is within the rate, or Infinity. */
  readonly upperMs: number
  /** The detection time of the slowest setting. */
  readonly slowestMs: number
}

/** The interval ends at tested settings, because the curve may have a step anywhere between two of them. */
export function timeAtRate(settings: Settings, rate: number): TimeAtRate {
  const usable = usableSettings(settings)
  const firstPlausibleIndex = settings.findIndex(
    (one) => usable.includes(one) && (one.mistakesLower95 ?? 0) <= rate,
  )
  const firstProven = usable.find(({ mistakesUpper95 }) => mistakesUpper95 <= rate)
  const interval = {
    lowerMs:
      firstPlausibleIndex < 0
        ? Number.POSITIVE_INFINITY
        : firstPlausibleIndex === 0
          ? 0
          : detectionMs(settings[firstPlausibleIndex - 1]!),
    upperMs: firstProven === undefined ? Number.POSITIVE_INFINITY : detectionMs(firstProven),
    slowestMs: Math.max(...settings.map(detectionMs)),
  }
  const firstReachedIndex = usable.findIndex((setting) => rateShown(setting) <= rate)
  const [before, after] = [usable[firstReachedIndex - 1], usable[firstReachedIndex]]
  if (after === undefined) return { ...interval, ms: Number.NaN, edge: 'slowest' }
  if (before === undefined) return { ...interval, ms: detectionMs(after), edge: 'fastest' }
  const [high, low] = [Math.log(rateShown(before)), Math.log(rateShown(after))]
  const share = (high - Math.log(rate)) / (high - low)
  return { ...interval, ms: detectionMs(before) + share * (detectionMs(after) - detectionMs(before)) }
}

/** What a table states about the time, to its three digits: a value, or a range if it has only a bound. */
export function shownRangeMs({ ms, edge, lowerMs, slowestMs }: TimeAtRate): readonly [number, number] {
  const shown = (value: number): number => Number(value.toPrecision(3))
  if (edge === 'slowest') return [shown(Math.min(lowerMs, slowestMs)), Number.POSITIVE_INFINITY]
  return [edge === 'fastest' ? 0 : shown(ms), shown(ms)]
}

/**
 * Excludes settings that suspect almost constantly: they look fast and count only one long false positive.
 */
export function usableSettings(settings: Settings): Settings {
  // The negation keeps a setting whose `pA` is NaN (not measured).
  return settings.filter(({ pA }) => !(pA < QUERY_ACCURACY_MIN))
}
