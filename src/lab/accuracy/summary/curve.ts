/**
 * A detector's settings as one curve: what it costs in mistakes to be faster. Detectors are compared on these, never at their defaults
 * alone, which only say how patient somebody meant them to be. `settings` are in order of their detection times.
 */
import type { AccuracyResult } from '../result.js'

type Settings = readonly AccuracyResult[]

/** Below it a detector is of no use, however few its mistakes. */
const QUERY_ACCURACY_MIN = 0.9

/** Where no mistake was seen the most that the observed time allows for: nobody has proven a zero. */
export function rateShown({ mistakesPerNodeDay, mistakesUpper95 }: AccuracyResult): number {
  return mistakesPerNodeDay > 0 ? mistakesPerNodeDay : mistakesUpper95
}

/** Mean time from a crash to its detection; NaN if nothing crashed. */
export function detectionMs({ tdMeanMs, tdP50Ms }: AccuracyResult): number {
  return tdMeanMs ?? tdP50Ms
}

/**
 * The mistakes a node and day at which detectors are compared: 1, which most can live with, or the first power of ten that half of them
 * reach, where the faults are too many for less, or the time was too short to show it.
 */
export function rateCompared(detectors: readonly Settings[], rateOf = rateShown): number {
  const lowest = detectors
    .map((settings) => Math.min(...trusting(settings).map(rateOf)))
    .filter(Number.isFinite)
    .sort((a, b) => a - b)
  const middle = lowest[Math.floor((lowest.length - 1) / 2)] ?? 1
  return 10 ** Math.max(0, Math.ceil(Math.log10(middle)))
}

/** The fastest setting that makes at most `rate` mistakes; the only one of a detector without a choice. */
export function settingAtRate(settings: Settings, rate: number): AccuracyResult | undefined {
  return settings.length === 1
    ? settings[0]
    : trusting(settings).find((setting) => rateShown(setting) <= rate)
}

/** The shortest mean detection time at which a detector makes at most so many mistakes. */
export interface TimeAtRate {
  /** Between two settings by the straight line of a logarithmic plot. NaN if no setting gets there. */
  readonly ms: number
  /** `fastest`: its fastest useful setting gets there already, so it may take less. `slowest`: none does. */
  readonly edge?: 'fastest' | 'slowest'
  /** Up to this time its settings surely make more mistakes: 0 if none does, Infinity if all do. */
  readonly lowerMs: number
  /** The first setting that surely makes no more; Infinity if there is none. */
  readonly upperMs: number
  /** Of all its settings. */
  readonly slowestMs: number
}

/** The interval ends at settings that were played: between two of them the curve may be a step, anywhere. */
export function timeAtRate(settings: Settings, rate: number): TimeAtRate {
  const usable = trusting(settings)
  const possible = settings.findIndex((one) => usable.includes(one) && (one.mistakesLower95 ?? 0) <= rate)
  const sure = usable.find(({ mistakesUpper95 }) => mistakesUpper95 <= rate)
  const interval = {
    lowerMs:
      possible < 0 ? Number.POSITIVE_INFINITY : possible === 0 ? 0 : detectionMs(settings[possible - 1]!),
    upperMs: sure === undefined ? Number.POSITIVE_INFINITY : detectionMs(sure),
    slowestMs: Math.max(...settings.map(detectionMs)),
  }
  const reached = usable.findIndex((setting) => rateShown(setting) <= rate)
  const [before, after] = [usable[reached - 1], usable[reached]]
  if (after === undefined) return { ...interval, ms: Number.NaN, edge: 'slowest' }
  if (before === undefined) return { ...interval, ms: detectionMs(after), edge: 'fastest' }
  const [high, low] = [Math.log(rateShown(before)), Math.log(rateShown(after))]
  const share = (high - Math.log(rate)) / (high - low)
  return { ...interval, ms: detectionMs(before) + share * (detectionMs(after) - detectionMs(before)) }
}

/** Who suspects everybody all the time makes one mistake, and is fast. */
function trusting(settings: Settings): Settings {
  return settings.filter(({ pA }) => !(pA < QUERY_ACCURACY_MIN))
}
