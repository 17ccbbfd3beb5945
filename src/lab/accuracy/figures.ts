/**
 * Computes the statistics of a result from detection times and false-positive counts. A `mistake` is a false
 * positive, and `td` is the detection time. `result.ts` defines the fields.
 */
import { meanInterval, mistakesInterval } from './replay/confidence.js'
import type { AccuracyResult, Level } from './result.js'

/** Block length for confidence intervals. False positives from one stall should fall into one block. */
const BLOCK_MS = 10_000
/** Default number of observers per member. */
const OBSERVERS = 10

type DetectionFigures = Pick<
  AccuracyResult,
  | 'tdP50Ms'
  | 'tdP99Ms'
  | 'tdMeanMs'
  | 'tdQuantilesMs'
  | 'tdMeanLowerMs'
  | 'tdMeanUpperMs'
  | 'tdMeanMsByRun'
  | 'faults'
  | 'undetected'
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
    ...(intervals.length === 0
      ? {}
      : {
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
