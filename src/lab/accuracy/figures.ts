/**
 * Computes the statistics of a result from detection times and false-positive counts. A `mistake` is a false
 * positive, and `td` is the detection time. `result.ts` defines the fields.
 */
import type { AccuracyResult, Level } from './result.js'

/** Block length for confidence intervals. False positives from one stall should fall into one block. */
const BLOCK_MS = 10_000
/** Default number of observers per member. */
const OBSERVERS = 10

type DetectionFigures = Pick<
  AccuracyResult,
  Extract<keyof AccuracyResult, `td${string}` | 'faults' | 'undetected'>
>

/**
 * Summarises the detection times of each run (`Infinity` if undetected; NaN results without faults). Faults
 * within a run may be correlated, so the interval covers both the per-fault and the per-run estimate.
 */
export function detectionFigures(runs: readonly (readonly number[])[]): DetectionFigures {
  const sorted = runs.flat().sort((a, b) => a - b)
  const figures = { tdP50Ms: quantile(sorted, 0.5), tdP99Ms: quantile(sorted, 0.99), tdMeanMs: mean(sorted) }
  if (sorted.length === 0) return figures
  const undetected = sorted.filter((ms) => !Number.isFinite(ms)).length
  const means = runs.filter(({ length }) => length > 0).map(mean)
  const intervals = undetected > 0 ? [] : [sorted, means].flatMap((values) => meanInterval(values) ?? [])
  return {
    ...figures,
    ...(intervals.length > 0 && {
      tdMeanLowerMs: Math.min(...intervals.map(({ lower }) => lower)),
      tdMeanUpperMs: Math.max(...intervals.map(({ upper }) => upper)),
    }),
    ...(undetected > 0 && undetected < sorted.length ? { tdMeanLowerMs: sorted[0]! } : {}),
    tdMeanMsByRun: means,
    faults: sorted.length,
    undetected,
    tdQuantilesMs: Array.from({ length: 101 }, (_, i) => quantile(sorted, i / 100)),
  }
}

/** Computes the false-positive rate and its bounds. See `mistakesInterval` for the arguments. */
export function falsePositiveFigures(
  blocks: readonly number[],
  falsePositivesPerCause: number,
  nodeDays: number,
) {
  const mistakes = blocks.reduce((sum, count) => sum + count, 0)
  const { lower, upper } = mistakesInterval(blocks, falsePositivesPerCause)
  return {
    mistakesPerNodeDay: mistakes / nodeDays,
    mistakesLower95: lower / nodeDays,
    mistakesUpper95: upper / nodeDays,
    mistakesPerCause: falsePositivesPerCause,
    mistakes,
    nodeDays,
  }
}

/** Counts events in equal time blocks between `fromMs` and `fromMs + forMs`. */
export function blocksOf(atMs: readonly number[], fromMs: number, forMs: number): number[] {
  const blocks = new Array<number>(Math.max(1, Math.round(forMs / BLOCK_MS))).fill(0)
  for (const ms of atMs) {
    const block = Math.floor(((ms - fromMs) / forMs) * blocks.length)
    blocks[Math.max(0, Math.min(blocks.length - 1, block))]! += 1
  }
  return blocks
}

/** The number of false positives that one wrongly suspected member causes at this level. */
export function mistakesOfOneCause(level: Level, size: number): number {
  return { link: Math.min(OBSERVERS, size - 1), node: size - 1, cluster: 1 }[level]
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** Uses the nearest-rank method. */
function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN
}

// Confidence intervals for false-positive counts and means. Each end is a one-sided 95% bound.

/** One-sided 95 % point of the normal distribution. */
const Z95 = 1.645
/** Rule of three: the 95% upper bound on the expected count if no event was observed. */
export const EVENTS_UNSEEN = 3
/** Minimum number of samples for estimating a variance. */
const SAMPLES_MIN = 3

interface Interval {
  readonly lower: number
  readonly upper: number
}

/**
 * Bounds the expected number of false positives. `blocks` has the counts of all links in consecutive, equal
 * time blocks, including empty ones.
 *
 * False positives with a common cause are correlated. The total is therefore treated as `total / size`
 * independent events, with `size` fitted to the variance of the blocks (after Fay and Feuer 1997). The bounds
 * are those of a Poisson mean. The upper one is Jeffreys', because the exact one is too wide for few events.
 * `perCause` is the number of false positives that one unobserved event could cause.
 */
export function mistakesInterval(blocks: readonly number[], perCause = 1): Interval {
  const total = blocks.reduce((sum, mistakes) => sum + mistakes, 0)
  const upperIfNoneSeen = EVENTS_UNSEEN * perCause
  if (total === 0) return { lower: 0, upper: upperIfNoneSeen }
  const { variance, freedom } = varianceOfSum(blocks, total)
  const size = Math.max(1, variance / total)
  const z = student95(freedom)
  return {
    lower: size * gammaQuantile(total / size, -z),
    upper: Math.max(upperIfNoneSeen, size * gammaQuantile(total / size + 0.5, z)),
  }
}

/** Returns Student's t interval for the mean of independent values, or undefined if there are too few. */
export function meanInterval(values: readonly number[]): Interval | undefined {
  const { length } = values
  if (length < SAMPLES_MIN) return undefined
  const centre = mean(values)
  const squares = values.reduce((sum, value) => sum + (value - centre) ** 2, 0)
  const margin = student95(length - 1) * Math.sqrt(squares / (length - 1) / length)
  return { lower: Math.max(0, centre - margin), upper: centre + margin }
}

/**
 * Estimates the variance of the total. One episode can span several blocks, so autocovariances are added
 * while they exceed the noise level (after Geyer 1992).
 */
function varianceOfSum(blocks: readonly number[], total: number): { variance: number; freedom: number } {
  const { length } = blocks
  if (length < SAMPLES_MIN) return { variance: total ** 2, freedom: Number.POSITIVE_INFINITY }
  const deviations = blocks.map((mistakes) => mistakes - total / length)
  const covariance = (lag: number): number => {
    let sum = 0
    for (let block = lag; block < length; block += 1) sum += deviations[block]! * deviations[block - lag]!
    return sum
  }
  let [variance, span] = [covariance(0), 1]
  const noiseLevel = variance / Math.sqrt(length)
  for (let lag = 1; lag < length / 4; lag += 1) {
    const next = covariance(lag)
    if (next <= noiseLevel) break
    variance += 2 * next
    span += 2
  }
  // Correct the bias from measuring deviations against the sample mean.
  return { variance: variance / (1 - span / length), freedom: Math.max(2, length / span - 1) }
}

/** Approximates the gamma quantile for the normal quantile `z` (Wilson-Hilferty). */
function gammaQuantile(shape: number, z: number): number {
  return shape * Math.max(0, 1 - 1 / (9 * shape) + z / (3 * Math.sqrt(shape))) ** 3
}

/** The one-sided 95% t quantile by Fisher's expansion. Accurate to 1% from two degrees of freedom. */
function student95(freedom: number): number {
  return Z95 + 1.524 / freedom + 1.42 / freedom ** 2 + 0.983 / freedom ** 3
}
