/** Evaluates one detector on prepared links at each of its thresholds and settings. */

import { DEVIATION_MIN_MS, HEARTBEAT_DEFAULTS } from '../../../transport/defaults.js'
import type { NativePhi } from '../../../transport/native/addon.js'
import { loadAddon, nativeAvailable } from '../../../transport/native/load.js'
import { encodeHeartbeat } from '../../../wire/frame.js'
import type { DetectorSettings } from '../../detectors/catalogue.js'
import type { OwnSettings } from '../../detectors/definition.js'
import { falsePositiveFigures } from '../figures.js'
import type { AccuracyResult } from '../result.js'
import { type Candidate, combinationsOf, moduleError } from './candidates.js'
import { freshnessPoints } from './freshness.js'
import { BLOCKS, type PreparedTrace } from './prepared-trace.js'
import { addQuality, Quality } from './quality.js'

const DAY_MS = 86_400_000
const BEAT_BYTES = encodeHeartbeat({ sentUs: 0, loopAgeMs: 0, intervalMs: 0 }, 0, false).length
const PERCENT = Array.from({ length: 101 }, (_, percent) => percent / 100)

/**
 * Evaluates one setting, with every deadline postponed by `delayMs`. Throws `ERR_SKEIN_INVALID_OPTION` if a
 * custom detector fails.
 */
export function qualityOf(
  prepared: PreparedTrace,
  candidate: Candidate,
  threshold: number,
  otherSettings: OwnSettings = {},
  delayMs = 0,
): Quality {
  const { intervalMs, blockMs, freshMs } = prepared
  const quality = new Quality(BLOCKS)
  const settings = { ...otherSettings, intervalMs, threshold }
  for (const { beats, warmUpBeats, clock, readings, originMs } of prepared.links) {
    const native = candidate.name === 'skein' ? nativeDetector(settings) : undefined
    try {
      if (native === undefined)
        freshnessPoints(candidate.create(settings), beats, readings, freshMs, clock?.chargedMs)
      else native.replay(readings, beats.stampMs, freshMs)
      if (candidate.module !== undefined) assertValidDeadlines(freshMs.subarray(0, beats.count), warmUpBeats)
    } catch (cause) {
      if (candidate.module === undefined) throw cause
      throw moduleError(candidate.module, cause, `${candidate.name} with ${JSON.stringify(settings)}: `)
    }
    if (delayMs > 0) for (let beat = 0; beat < beats.count; beat += 1) freshMs[beat]! += delayMs
    addQuality(quality, beats, readings, freshMs, clock, { warmUpBeats, blockMs, originMs })
  }
  return quality
}

/** Rejects NaN, which would never count as a false positive. `Infinity` is allowed only during warm-up. */
function assertValidDeadlines(freshMs: Float64Array, warmUpBeats: number): void {
  const beat = freshMs.findIndex((ms, at) => (at < warmUpBeats ? Number.isNaN(ms) : !Number.isFinite(ms)))
  if (beat >= 0)
    throw new Error(
      `suspectAtMs() is ${freshMs[beat]} after ${beat + 1} heartbeat(s): expected a finite time`,
    )
}

/** The fields that all results of a sweep share. */
export type ResultLabels = Pick<
  AccuracyResult,
  'scenario' | 'parameters' | 'replicates' | 'timing' | 'hasUnknownLosses'
>

/** One result for each threshold, with each combination of the other settings. */
export function* sweep(
  labels: ResultLabels,
  prepared: PreparedTrace,
  candidate: Candidate,
  thresholds: readonly number[],
): Generator<AccuracyResult> {
  const defaultThreshold = candidate.defaultThreshold(prepared.intervalMs)
  for (const [curve, settings] of combinationsOf(candidate).entries())
    for (const threshold of thresholds) {
      const quality = qualityOf(prepared, candidate, threshold, settings)
      const quantilesMs = quality.detection.quantilesMs(PERCENT)
      yield {
        engine: 'A',
        detector: candidate.name,
        threshold,
        level: 'link',
        ...falsePositiveFigures(quality.blocks, prepared.together, quality.watchedMs / DAY_MS),
        tdP50Ms: quantilesMs[50]!,
        tdP99Ms: quantilesMs[99]!,
        tmMeanMs: quality.mistakeMeanMs,
        pA: quality.queryAccuracy,
        bytesPerNodeSecond: (BEAT_BYTES * 1000) / prepared.intervalMs,
        tdMeanMs: quality.detection.meanMs,
        tdQuantilesMs: quantilesMs,
        isDefault: curve === 0 && threshold === defaultThreshold,
        ...(Object.keys(settings).length === 0 ? {} : { settings }),
        ...labels,
      }
    }
}

// Gives the replay engine access to skein's C++ detector.

/**
 * Returns the detector that live nodes run, or undefined without the addon. The TypeScript version computes
 * the same freshness points more slowly.
 */
export function nativeDetector({ intervalMs, threshold }: DetectorSettings): NativePhi | undefined {
  if (!nativeAvailable()) return undefined
  return new (loadAddon().core.PhiAccrual)({
    ...HEARTBEAT_DEFAULTS,
    intervalMs,
    acceptablePauseMs: threshold,
    // Follows the default that `readHeartbeat` derives for a live node.
    minStdDeviationMs: Math.max(DEVIATION_MIN_MS, intervalMs / 50),
  })
}
