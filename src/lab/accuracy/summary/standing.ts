/**
 * Ranks detectors and protocols, and decides when a difference is significant. Replayed detectors (engine A)
 * are compared at an equal false-positive rate. Protocols are compared "at budget", which means at skein's
 * idle message rate.
 */
import type { AccuracyResult } from '../result.js'
import {
  detectionMs,
  rateCompared,
  settingAtRate,
  shownRangeMs,
  type TimeAtRate,
  timeAtRate,
} from './curve.js'
import { errsLessAtEqualTime, errsLessByRun, hasFullRange, isFasterByRun, TIME_RATIO_MIN } from './paired.js'
import type { Panel, Series } from './panel.js'

/** Intervals must differ by this factor. A smaller difference has no practical value. */
const SEPARATION_RATIO = TIME_RATIO_MIN
/** With three faults each, one protocol is faster in all pairs by chance once in 20. Fewer prove nothing. */
const FAULTS_MIN = 3
const NEVER = Number.POSITIVE_INFINITY

/** One replayed detector at the rate of its panel. */
export interface Standing {
  readonly series: Series
  /** The time with default settings other than the threshold. */
  readonly usual: TimeAtRate
  /** The time on the fastest curve, with the interval of the minimum over all curves. */
  readonly best: TimeAtRate
  readonly bestCurve: readonly AccuracyResult[]
  /** The detectors that are significantly better. */
  readonly beatenBy: readonly string[]
  /** True if this detector is significantly better than every other. */
  readonly isWinner: boolean
}

export function rateOf({ series }: Panel): number {
  return rateCompared(series.map(({ settings }) => settings))
}

/**
 * Ranks replayed detectors by their paired differences. Those exist only at detection times that both reach, so
 * a detector also wins if its whole interval is below the other's. The comparison rate depends on the sample, so
 * that must hold at the lowest and highest plausible rate too. A detector whose mean in the table is the
 * higher one never wins, and neither does any on a trace with unknown losses.
 */
export function standingsOf(panel: Panel): Standing[] {
  const { series } = panel
  const byRate = [rateOf(panel), ...plausibleRates(panel)].map((rate) => timesAt(panel, rate))
  const times = byRate[0]!
  const isIntervalBelow = (at: typeof times, own: number, other: number) =>
    SEPARATION_RATIO * at[own]!.best.upperMs < at[other]!.best.lowerMs
  const isBetter = (own: number, other: number) =>
    own !== other &&
    isRanked(panel) &&
    shownRangeMs(times[own]!.best)[0] <= shownRangeMs(times[other]!.best)[1] &&
    (byRate.every((at) => isIntervalBelow(at, own, other)) ||
      (!isIntervalBelow(times, other, own) && errsLessAtEqualTime(series[own]!, series[other]!)))
  return times.map((time, own) => ({
    ...time,
    beatenBy: series.filter((_, other) => isBetter(other, own)).map(({ detector }) => detector),
    isWinner: series.length > 1 && series.every((_, other) => other === own || isBetter(own, other)),
  }))
}

function isRanked({ series }: Panel): boolean {
  return series[0]?.standard.hasUnknownLosses !== true
}

/** The lowest and highest comparison rate that another sample could have chosen. */
function plausibleRates({ series }: Panel): number[] {
  const curves = series.map(({ settings }) => settings)
  return [
    rateCompared(curves, (one) =>
      one.mistakesPerNodeDay > 0 ? (one.mistakesLower95 ?? 0) : one.mistakesUpper95,
    ),
    rateCompared(curves, ({ mistakesUpper95 }) => mistakesUpper95),
  ]
}

function timesAt(panel: Panel, rate: number): Omit<Standing, 'beatenBy' | 'isWinner'>[] {
  return panel.series.map((series) => {
    const curves = [series.settings, ...series.variants]
    const times = curves.map((curve) => timeAtRate(curve, rate))
    const msOf = ({ ms }: TimeAtRate): number => (Number.isNaN(ms) ? NEVER : ms)
    const fastest = times.reduce((a, b) => (msOf(b) < msOf(a) ? b : a))
    // A curve with the full range ends because the sweep does. A higher threshold might reach the rate.
    const lowerMs = Math.min(
      ...times.map((time, i) => Math.min(time.lowerMs, hasFullRange(curves[i]!) ? time.slowestMs : NEVER)),
    )
    const upperMs = Math.min(...times.map((time) => time.upperMs))
    const best = { ...fastest, lowerMs, upperMs }
    return { series, usual: times[0]!, best, bestCurve: curves[times.indexOf(fastest)]! }
  })
}

/** Returns the run with default constants at skein's message rate, if there is one. */
export function atBudget({ settings }: Series): AccuracyResult | undefined {
  return settings.find(({ isAtBudget }) => isAtBudget === true)
}

/**
 * Picks a protocol's best run at skein's message rate (the budget): by fewest undetected faults, then
 * significantly fewer false positives, then speed. Without faults, the observed false-positive rate replaces
 * speed.
 */
export function bestAtBudget(series: Series): AccuracyResult | undefined {
  const [first, ...others] = allAtBudget(series)
  if (first === undefined) return undefined
  return others.reduce((best, other) => (isPreferred(other, best) ? other : best), first)
}

/**
 * Returns the run at the budget that dominates all runs of all other protocols. There is none if the results
 * are statistically tied or trade speed for accuracy.
 */
export function winnerOf({ series }: Panel): AccuracyResult | undefined {
  const entries = series.map(allAtBudget).filter(({ length }) => length > 0)
  if (entries.length < 2) return undefined
  const all = entries.flat()
  return all.find((own) => all.every((other) => other.detector === own.detector || beats(own, other)))
}

/**
 * Maps each entrant to those that beat it significantly. A protocol enters if it ran at the budget, and beats
 * another if it beats each of the other's runs.
 */
export function beatenByOf(panel: Panel): Map<string, readonly string[]> {
  if (!isRanked(panel)) return new Map()
  if (panel.engine === 'A')
    return new Map(standingsOf(panel).map(({ series, beatenBy }) => [series.detector, beatenBy]))
  const entrants = panel.series.filter((series) => allAtBudget(series).length > 0)
  const beatsAll = (own: Series, other: Series) =>
    allAtBudget(other).every((rival) => allAtBudget(own).some((run) => beats(run, rival)))
  return new Map(
    entrants.map((own) => [
      own.detector,
      entrants
        .filter((other) => beatsAll(other, own) && !beatsAll(own, other))
        .map(({ detector }) => detector),
    ]),
  )
}

/** The setting whose distribution of detection times is drawn. */
export function settingShown(panel: Panel, series: Series): AccuracyResult | undefined {
  return panel.engine === 'A'
    ? settingAtRate(series.settings, rateOf(panel))
    : (atBudget(series) ?? series.standard)
}

/** Returns the confidence interval of the mean detection time, unbounded if there are too few faults. */
function detectionInterval(result: AccuracyResult): readonly [lowerMs: number, upperMs: number] {
  const { faults = 0, undetected = 0, tdMeanLowerMs = 0, tdMeanUpperMs = NEVER } = result
  if (faults < FAULTS_MIN) return [0, NEVER]
  return undetected === faults ? [NEVER, NEVER] : [tdMeanLowerMs, tdMeanUpperMs]
}

function allAtBudget({ settings, variants }: Series): AccuracyResult[] {
  return [...settings, ...variants.flat()].filter(({ isAtBudget }) => isAtBudget === true)
}

/** True if `own` is significantly better in speed or accuracy, and not observed to be worse in the other. */
function beats(own: AccuracyResult, other: AccuracyResult): boolean {
  const isFaster =
    isFasterByRun(own, other) || SEPARATION_RATIO * detectionInterval(own)[1] < detectionInterval(other)[0]
  const isSlower = meanMs(own) > meanMs(other)
  return (
    (isFaster && own.mistakesPerNodeDay <= other.mistakesPerNodeDay) ||
    (hasFewerFalsePositives(own, other) && !isSlower)
  )
}

function isPreferred(own: AccuracyResult, other: AccuracyResult): boolean {
  const [missed, otherMissed] = [own.undetected ?? 0, other.undetected ?? 0]
  if (missed !== otherMissed) return missed < otherMissed
  if (hasFewerFalsePositives(own, other) || hasFewerFalsePositives(other, own))
    return hasFewerFalsePositives(own, other)
  return own.faults === undefined
    ? own.mistakesPerNodeDay < other.mistakesPerNodeDay
    : meanMs(own) < meanMs(other)
}

function hasFewerFalsePositives(own: AccuracyResult, other: AccuracyResult): boolean {
  return errsLessByRun(own, other) || SEPARATION_RATIO * own.mistakesUpper95 < (other.mistakesLower95 ?? 0)
}

/** Restores Infinity for undetected faults, which JSON cannot represent. */
function meanMs(result: AccuracyResult): number {
  return (result.undetected ?? 0) > 0 ? NEVER : detectionMs(result)
}
