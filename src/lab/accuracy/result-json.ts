/** Results as they are written: first what every result has, in this order, then what only some have. */
import type { AccuracyResult } from './result.js'

/** Nobody measures more exactly. */
const DIGITS = 5
/** Beyond them a difference has the noise of binary fractions. */
const EXACT_DIGITS = 15

/** On one line; NaN becomes null. */
export function resultJson(result: AccuracyResult): string {
  return JSON.stringify(inOrder(result), (_, value) => (typeof value === 'number' ? rounded(value) : value))
}

function inOrder(result: AccuracyResult): AccuracyResult {
  const { scenario, engine, detector, threshold, level, mistakesPerNodeDay, mistakesUpper95 } = result
  const { tdP50Ms, tdP99Ms, tmMeanMs, pA, bytesPerNodeSecond, tdQuantilesMs, ...others } = result
  // Of no crashes there is no distribution.
  const hasQuantiles = tdQuantilesMs?.some((timeMs) => !Number.isNaN(timeMs)) === true
  return {
    ...{ scenario, engine, detector, threshold, level, mistakesPerNodeDay, mistakesUpper95 },
    ...{ tdP50Ms, tdP99Ms, tmMeanMs, pA, bytesPerNodeSecond },
    ...others,
    ...(hasQuantiles ? { tdQuantilesMs } : {}),
  }
}

/** Counts are whole, and a probability near 1 is told by what it lacks. */
function rounded(value: number): number {
  if (Number.isInteger(value)) return value
  return value > 0.9 && value < 1
    ? Number((1 - Number((1 - value).toPrecision(DIGITS))).toPrecision(EXACT_DIGITS))
    : Number(value.toPrecision(DIGITS))
}
