/**
 * Counts false positives at detection times that are the same for all detectors, for paired comparisons.
 *
 * The thresholds of two detectors rarely give the same time, and interpolation would invent differences,
 * because the curves have steps. So the next faster threshold is replayed with its deadlines postponed.
 */
import type { AccuracyResult } from '../result.js'
import { detectionMs, usableSettings } from '../summary/curve.js'
import { groupBy } from '../summary/group.js'
import { EQUAL_TIMES } from '../summary/paired.js'
import type { Candidate } from './candidates.js'
import { BLOCKS, type PreparedTrace } from './prepared-trace.js'
import { qualityOf } from './sweep.js'

/** Few and long, so that the parts of a trace are nearly independent. */
const PARTS = 32

/** Adds `mistakesAtEqualTime` to a detector's sweep, for the times that lie between two of its thresholds. */
export function withEqualTimes(
  results: readonly AccuracyResult[],
  prepared: PreparedTrace,
  entry: Candidate,
): AccuracyResult[] {
  const counts = new Map<AccuracyResult, Record<string, number[]>>()
  for (const curve of groupBy(usableSettings(results), ({ settings }) => settings).values()) {
    curve.sort((a, b) => detectionMs(a) - detectionMs(b))
    for (const intervals of EQUAL_TIMES) {
      const timeMs = intervals * prepared.intervalMs
      const faster = curve[curve.findIndex((setting) => detectionMs(setting) > timeMs) - 1]
      if (faster === undefined) continue
      const { threshold, settings, mistakes } = faster
      const delayMs = timeMs - detectionMs(faster)
      const blocks = mistakes === 0 ? [] : qualityOf(prepared, entry, threshold, settings, delayMs).blocks
      const parts = new Array<number>(PARTS).fill(0)
      for (const [block, count] of blocks.entries()) parts[Math.floor((block * PARTS) / BLOCKS)]! += count
      counts.set(faster, { ...counts.get(faster), [intervals]: parts })
    }
  }
  return results.map((result) =>
    counts.has(result) ? { ...result, mistakesAtEqualTime: counts.get(result)! } : result,
  )
}
