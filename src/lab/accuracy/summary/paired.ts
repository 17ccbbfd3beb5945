/**
 * Compares two detectors or protocols by their differences on the same heartbeats or faults. An outage that
 * misleads both cancels out, whereas it widens both of their confidence intervals.
 *
 * For protocols, a pair is one run of each. For replayed detectors, it is one *part* of the trace. A *curve*
 * holds the results of one detector across its settings.
 */
import type { AccuracyResult } from '../result.js'
import type { Series } from './panel.js'
import { sum } from './pool.js'

/**
 * The mean detection times at which detectors are compared, in heartbeat intervals. At a whole number,
 * microseconds would decide whether a loss is noticed.
 */
export const EQUAL_TIMES = [1.5, 2.5, 3.5, 5.5, 9.5]
/** The two-sided 1% point of the normal distribution. Tests at five times then err in at most 5% of pairs. */
const Z99 = 2.576
/** Smaller ratios have no practical value. */
export const TIME_RATIO_MIN = 1.03
const COUNT_RATIO_MIN = 1.1

type Curve = readonly AccuracyResult[]

/**
 * A sign-flip test in its normal approximation. Between equals, each difference is as likely to be negative
 * as positive, so the variance of their sum is the sum of their squares.
 * A significant result needs at least seven pairs that differ.
 */
function isSignificantlyLower(own: readonly number[], other: readonly number[], ratioMin: number): boolean {
  if (own.length !== other.length) return false
  const differences = own.map((value, i) => other[i]! - value)
  return sum(other) > ratioMin * sum(own) && sum(differences) > Z99 * Math.hypot(...differences)
}

export function errsLessByRun(own: AccuracyResult, other: AccuracyResult): boolean {
  return isSignificantlyLower(own.mistakesByRun ?? [], other.mistakesByRun ?? [], COUNT_RATIO_MIN)
}

/** If a protocol left faults undetected, only the runs with such a fault count. */
export function isFasterByRun(
  { tdMeanMsByRun: own = [] }: AccuracyResult,
  { tdMeanMsByRun: other = [] }: AccuracyResult,
  ratioMin = TIME_RATIO_MIN,
): boolean {
  if ([...own, ...other].every(Number.isFinite)) return isSignificantlyLower(own, other, ratioMin)
  const misses = (timesMs: readonly number[]) => timesMs.map((ms) => Number(!Number.isFinite(ms)))
  return isSignificantlyLower(misses(own), misses(other), COUNT_RATIO_MIN)
}

/** True if one curve of a replayed detector has fewer false positives than every curve of the other. */
export function errsLessAtEqualTime(own: Series, other: Series): boolean {
  const curvesOf = ({ settings, variants }: Series) => [settings, ...variants]
  return curvesOf(own).some((curve) => curvesOf(other).every((rival) => liesBelow(curve, rival)))
}

/** True if at every common time, the false positives of two detectors differ by at most 10%, part by part. */
export function errsAlike(own: Series, other: Series): boolean {
  const otherCounts = new Map(countsOf(other.settings))
  const common = countsOf(own.settings).filter(([time]) => otherCounts.has(time))
  return (
    common.length > 0 &&
    common.every(([time, counts]) => {
      const distance = sum(counts.map((count, i) => Math.abs(count - otherCounts.get(time)![i]!)))
      return distance <= (COUNT_RATIO_MIN - 1) * sum(counts)
    })
  )
}

/** True if the curve extends to the longest of the equal times. */
export function hasFullRange(curve: Curve): boolean {
  return countsOf(curve).some(([time]) => Number(time) === EQUAL_TIMES.at(-1))
}

/** If the curves cross, the longest time with a difference decides, because users choose low rates. */
function liesBelow(own: Curve, other: Curve): boolean {
  const otherCounts = new Map(countsOf(other))
  for (const [time, counts] of countsOf(own).sort(([a], [b]) => Number(b) - Number(a))) {
    const rival = otherCounts.get(time) ?? []
    if (isSignificantlyLower(counts, rival, COUNT_RATIO_MIN)) return true
    if (isSignificantlyLower(rival, counts, COUNT_RATIO_MIN)) return false
  }
  return false
}

function countsOf(curve: Curve): [time: string, counts: readonly number[]][] {
  return curve.flatMap(({ mistakesAtEqualTime = {} }) => Object.entries(mistakesAtEqualTime))
}
