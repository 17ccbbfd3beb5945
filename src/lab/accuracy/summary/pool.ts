/** Several results of one detector taken together: the cells of a grid, or the cases of a scenario. */
import type { AccuracyResult } from '../result.js'

/** At 95 %: no event in a time allows for this many. */
const EVENTS_UNSEEN = 3

/**
 * Mistakes and time are added up; detection times are those of all crashes, as many from each result; all else is averaged, weighted by
 * time. The interval of the mistakes is that of independent parts. `parameters` are gone, since they differ.
 */
export function pool(results: readonly [AccuracyResult, ...AccuracyResult[]]): AccuracyResult {
  const [first] = results
  if (results.length === 1) return first
  const days = results.map(({ nodeDays = 1 }) => nodeDays)
  const nodeDays = sum(days)
  const counts = results.map((result, i) => result.mistakes ?? result.mistakesPerNodeDay * days[i]!)
  const mistakes = sum(counts)
  const spreads = results.map((result, i) =>
    result.mistakesPerNodeDay > 0 ? (result.mistakesUpper95 - result.mistakesPerNodeDay) * days[i]! : 0,
  )
  const shortfalls = results.map(
    ({ mistakesPerNodeDay, mistakesLower95 = 0 }, i) => (mistakesPerNodeDay - mistakesLower95) * days[i]!,
  )
  const mean = (value: (result: AccuracyResult) => number | undefined): number =>
    weightedMean(results.map(value), days)
  const quantiles = mergedQuantiles(results.flatMap(({ tdQuantilesMs }) => tdQuantilesMs ?? []))
  const { parameters: _, tdQuantilesMs: _q, tdMeanLowerMs: _l, tdMeanUpperMs: _u, ...same } = first
  return {
    ...same,
    nodeDays,
    mistakes,
    mistakesPerNodeDay: mistakes / nodeDays,
    mistakesLower95: (mistakes - Math.hypot(...shortfalls)) / nodeDays,
    mistakesUpper95: Math.max(mistakes + Math.hypot(...spreads), unseen(first)) / nodeDays,
    mistakesAtHealthy: sum(results.map(({ mistakesAtHealthy = Number.NaN }) => mistakesAtHealthy)),
    tdP50Ms: quantiles?.[50] ?? mean(({ tdP50Ms }) => tdP50Ms),
    tdP99Ms: quantiles?.[99] ?? mean(({ tdP99Ms }) => tdP99Ms),
    tdMeanMs: mean(({ tdMeanMs, tdP50Ms }) => tdMeanMs ?? tdP50Ms),
    tmMeanMs: weightedMean(
      results.map(({ tmMeanMs }) => tmMeanMs),
      counts,
    ),
    pA: mean(({ pA }) => pA),
    bytesPerNodeSecond: mean(({ bytesPerNodeSecond }) => bytesPerNodeSecond),
    ...(quantiles === undefined ? {} : { tdQuantilesMs: quantiles }),
  }
}

/** 0, 1, .. 100 % of them all. */
function mergedQuantiles(timesMs: readonly number[]): readonly number[] | undefined {
  const sorted = timesMs.filter((timeMs) => !Number.isNaN(timeMs)).sort((a, b) => a - b)
  if (sorted.length === 0) return undefined
  return Array.from(
    { length: 101 },
    (_, percent) => sorted[Math.round((percent / 100) * (sorted.length - 1))]!,
  )
}

/** Only the mistakes of healthy observers about healthy subjects; without an interval, since only their number is known. */
export function atHealthy(result: AccuracyResult): AccuracyResult {
  const { mistakesAtHealthy: mistakes = Number.NaN, nodeDays = Number.NaN } = result
  const mistakesPerNodeDay = mistakes / nodeDays
  return {
    ...result,
    mistakes,
    mistakesPerNodeDay,
    mistakesLower95: mistakesPerNodeDay,
    mistakesUpper95: mistakes > 0 ? mistakesPerNodeDay : unseen(result) / nodeDays,
  }
}

function unseen({ mistakesPerCause = 1 }: AccuracyResult): number {
  return EVENTS_UNSEEN * mistakesPerCause
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** Of the values that there are; NaN if there are none. */
function weightedMean(values: readonly (number | undefined)[], weights: readonly number[]): number {
  let total = 0
  let weight = 0
  for (const [i, value = Number.NaN] of values.entries()) {
    if (Number.isNaN(value) || weights[i] === 0) continue
    total += value * weights[i]!
    weight += weights[i]!
  }
  return total / weight
}
