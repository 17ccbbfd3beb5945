/** Pools several results of one detector, such as the cells of a grid. */
import { EVENTS_UNSEEN } from '../figures.js'
import type { AccuracyResult } from '../result.js'

/**
 * Sums false positives, faults and observed time, merges detection quantiles with equal weight, and averages
 * the other main metrics. Remaining fields come from the first result. The confidence interval
 * assumes independent results. Drops `parameters`.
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
    mistakesByRun: results.flatMap(({ mistakesByRun = [] }) => mistakesByRun),
    tdMeanMsByRun: results.flatMap(({ tdMeanMsByRun = [] }) => tdMeanMsByRun),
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
    ...(first.messagesPerNodeSecond !== undefined && {
      messagesPerNodeSecond: mean(({ messagesPerNodeSecond }) => messagesPerNodeSecond),
    }),
    ...(results.some(({ faults }) => faults !== undefined) && {
      faults: sum(results.map(({ faults = 0 }) => faults)),
      undetected: sum(results.map(({ undetected = 0 }) => undetected)),
    }),
    ...(quantiles === undefined ? {} : { tdQuantilesMs: quantiles }),
  }
}

/** Returns percentiles 0 to 100. */
function mergedQuantiles(timesMs: readonly number[]): readonly number[] | undefined {
  const sorted = timesMs.filter((timeMs) => !Number.isNaN(timeMs)).sort((a, b) => a - b)
  if (sorted.length === 0) return undefined
  return Array.from(
    { length: 101 },
    (_, percent) => sorted[Math.round((percent / 100) * (sorted.length - 1))]!,
  )
}

/**
 * Keeps only the false positives of healthy observers. Only their count is known, so there is no interval.
 */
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

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** Skips missing values. Returns NaN if all are missing. */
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
