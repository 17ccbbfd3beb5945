/** Who is best, where that can be told: the figures that are ranked, each with its interval, and the one rule for a star. */
import type { AccuracyResult } from '../result.js'
import { detectionMs, rateCompared, settingAtRate, type TimeAtRate, timeAtRate } from './curve.js'
import type { Panel, Series } from './panel.js'

/** Intervals must be so far apart: a smaller difference is of no use to anybody, however sure it is. */
const APART = 1.03
/** That each of three times is longer than each of three others happens by chance once in 20. Fewer faults tell nothing. */
const FAULTS_MIN = 3
const NEVER = Number.POSITIVE_INFINITY

/** One replayed detector at the rate of its panel. */
export interface Standing {
  readonly series: Series
  /** With its other settings at their defaults. */
  readonly usual: TimeAtRate
  /** On the fastest of its curves, with the interval of the least time that any of them takes. */
  readonly best: TimeAtRate
  readonly bestCurve: readonly AccuracyResult[]
  readonly isWinner: boolean
}

export function rateOf({ series }: Panel): number {
  return rateCompared(series.map(({ settings }) => settings))
}

/**
 * Of replayed detectors. One wins if it is surely faster than each of the others can be, on any of their curves. The rate of a panel is
 * chosen by its mistakes, so another seed may choose another: a winner wins at each that their intervals allow for.
 */
export function standingsOf(panel: Panel): Standing[] {
  const curves = panel.series.map(({ settings }) => settings)
  const least = rateCompared(curves, (one) =>
    one.mistakesPerNodeDay > 0 ? (one.mistakesLower95 ?? 0) : one.mistakesUpper95,
  )
  const most = rateCompared(curves, ({ mistakesUpper95 }) => mistakesUpper95)
  const others = [least, most].map((rate) => standingsAt(panel, rate))
  return standingsAt(panel, rateOf(panel)).map((own, i) => ({
    ...own,
    isWinner: own.isWinner && others.every((standings) => standings[i]!.isWinner),
  }))
}

function standingsAt(panel: Panel, rate: number): Standing[] {
  const all = panel.series.map((series) => {
    const curves = [series.settings, ...series.variants]
    const times = curves.map((curve) => timeAtRate(curve, rate))
    const msOf = ({ ms }: TimeAtRate): number => (Number.isNaN(ms) ? NEVER : ms)
    const fastest = times.reduce((a, b) => (msOf(b) < msOf(a) ? b : a))
    const lowerMs = Math.min(...times.map((time) => time.lowerMs))
    const upperMs = Math.min(...times.map((time) => time.upperMs))
    const best = { ...fastest, lowerMs, upperMs }
    return { series, usual: times[0]!, best, bestCurve: curves[times.indexOf(fastest)]! }
  })
  return all.map((own) => ({
    ...own,
    isWinner:
      all.length > 1 && all.every((other) => other === own || APART * own.best.upperMs < other.best.lowerMs),
  }))
}

/** With its default constants, sending as many messages as skein; undefined if it was not played so. */
export function atBudget({ settings }: Series): AccuracyResult | undefined {
  return settings.find(({ isAtBudget }) => isAtBudget === true)
}

/** Of a protocol's settings at the budget the first, unless another detects more, is surely wrong less often, or is faster at no cost. */
export function bestAtBudget(series: Series): AccuracyResult | undefined {
  const [first, ...others] = allAtBudget(series)
  if (first === undefined) return undefined
  return others.reduce((best, other) => (isPreferred(other, best) ? other : best), first)
}

/**
 * Of whole protocols, at equal messages: the setting that beats all settings of all others. There is none where speed is paid for
 * with mistakes, or where the figures cannot be told apart.
 */
export function winnerOf({ series }: Panel): AccuracyResult | undefined {
  const entries = series.map(allAtBudget).filter(({ length }) => length > 0)
  if (entries.length < 2) return undefined
  const all = entries.flat()
  return all.find((own) => all.every((other) => other.detector === own.detector || beats(own, other)))
}

/** The setting whose distribution of detection times is drawn. */
export function settingShown(panel: Panel, series: Series): AccuracyResult | undefined {
  return panel.engine === 'A'
    ? settingAtRate(series.settings, rateOf(panel))
    : (atBudget(series) ?? series.standard)
}

/** Of the mean detection time of a protocol; as wide as can be where nothing is known. */
function detectionInterval(result: AccuracyResult): readonly [lowerMs: number, upperMs: number] {
  const { faults = 0, undetected = 0, tdMeanLowerMs = 0, tdMeanUpperMs = NEVER } = result
  if (faults < FAULTS_MIN) return [0, NEVER]
  return undetected === faults ? [NEVER, NEVER] : [tdMeanLowerMs, tdMeanUpperMs]
}

function allAtBudget({ settings, variants }: Series): AccuracyResult[] {
  return [...settings, ...variants.flat()].filter(({ isAtBudget }) => isAtBudget === true)
}

/** Surely better in speed or in mistakes, and not seen to be worse in the other. */
function beats(own: AccuracyResult, other: AccuracyResult): boolean {
  const isFaster = APART * detectionInterval(own)[1] < detectionInterval(other)[0]
  const isSlower = meanMs(own) > meanMs(other)
  return (
    (isFaster && own.mistakesPerNodeDay <= other.mistakesPerNodeDay) || (errsLess(own, other) && !isSlower)
  )
}

function isPreferred(own: AccuracyResult, other: AccuracyResult): boolean {
  const [missed, otherMissed] = [own.undetected ?? 0, other.undetected ?? 0]
  if (missed !== otherMissed) return missed < otherMissed
  if (errsLess(own, other) || errsLess(other, own)) return errsLess(own, other)
  return own.faults === undefined
    ? own.mistakesPerNodeDay < other.mistakesPerNodeDay
    : meanMs(own) < meanMs(other)
}

function errsLess(own: AccuracyResult, other: AccuracyResult): boolean {
  return APART * own.mistakesUpper95 < (other.mistakesLower95 ?? 0)
}

/** JSON has no word for never. */
function meanMs(result: AccuracyResult): number {
  return (result.undetected ?? 0) > 0 ? NEVER : detectionMs(result)
}
