/** Serialises results as JSON, with the required fields first and in a fixed order. */
import type { Answer, Conclusion } from './conclusion/answer.js'
import type { AccuracyResult } from './result.js'

/** Significant digits of a measurement. */
const DIGITS = 5
/** Further digits of a difference are floating-point noise. */
const EXACT_DIGITS = 15

/** Returns a single line. NaN becomes null. */
export function resultJson(result: AccuracyResult, conclusion?: Conclusion): string {
  const line = {
    ...inOrder(result),
    conclusion: conclusion && { ...wordsOf(conclusion), further: conclusion.further.map(wordsOf) },
  }
  return JSON.stringify(line, (_, value) => (typeof value === 'number' ? rounded(value) : value))
}

/** Omits the tables and the plot, whose figures are in the results. */
function wordsOf({ question, best, sentences, options }: Answer): object {
  return { question, best, sentences, options }
}

function inOrder(result: AccuracyResult): AccuracyResult {
  const { scenario, engine, detector, threshold, level, mistakesPerNodeDay, mistakesUpper95 } = result
  const { tdP50Ms, tdP99Ms, tmMeanMs, pA, bytesPerNodeSecond, tdQuantilesMs, ...others } = result
  // A scenario without crashes has no distribution.
  const hasQuantiles = tdQuantilesMs?.some((timeMs) => !Number.isNaN(timeMs)) === true
  return {
    ...{ scenario, engine, detector, threshold, level, mistakesPerNodeDay, mistakesUpper95 },
    ...{ tdP50Ms, tdP99Ms, tmMeanMs, pA, bytesPerNodeSecond },
    ...others,
    ...(hasQuantiles ? { tdQuantilesMs } : {}),
  }
}

/** Keeps integers exact. For a probability near 1, rounds the complement. */
function rounded(value: number): number {
  if (Number.isInteger(value)) return value
  return value > 0.9 && value < 1
    ? Number((1 - Number((1 - value).toPrecision(DIGITS))).toPrecision(EXACT_DIGITS))
    : Number(value.toPrecision(DIGITS))
}
