/** Chooses `heartbeat.acceptablePauseMs` for a recorded trace by replaying skein's detector on it. */

import { HEARTBEAT_DEFAULTS } from '../../../transport/defaults.js'
import { detectorNamed } from '../../detectors/catalogue.js'
import type { AccuracyResult, Recommendation } from '../result.js'
import type { LinkTrace } from '../trace/trace.js'
import type { PreparedTrace } from './prepared-trace.js'
import { sweep } from './sweep.js'

/** False positives per link and day. */
const TARGET_PER_DAY = 1
const PAUSES_MS = [300, 500, 750, 1000, 1500, 2000, 3000, 4000, 5000, 7500, 10_000, 15_000, 20_000, 30_000]
const DEFAULT_SILENCE_MS = HEARTBEAT_DEFAULTS.intervalMs + HEARTBEAT_DEFAULTS.acceptablePauseMs
/** A measured interval includes the sender's timer error, which is about this share at most. */
const INTERVAL_ERROR = 0.05

/**
 * Recommends the defaults, unless the trace shows with 95% confidence that a faster setting meets the target,
 * or that the defaults miss it.
 */
export function recommend(prepared: PreparedTrace, links: readonly LinkTrace[]): Recommendation {
  const detector = detectorNamed('skein')!
  const intervalMs = nominalMs(prepared.intervalMs)
  const counts = { intervalMs, beats: 0, lost: 0, inferred: 0 }
  for (const { arrivedMs, inferredLosses = 0 } of links) {
    counts.inferred += inferredLosses
    counts.beats += arrivedMs.length
    for (const ms of arrivedMs) if (!Number.isFinite(ms)) counts.lost += 1
  }
  const labels = { scenario: 'trace', parameters: { intervalMs: prepared.intervalMs } }
  const replay = (pausesMs: readonly number[]) => sweep(labels, prepared, detector, pausesMs)
  // This pause tolerates the same silence as the defaults. In a sparser trace, it tolerates as many losses.
  const defaultPauseMs = Math.max(DEFAULT_SILENCE_MS - intervalMs, detector.defaultThreshold(intervalMs))
  const recommendationOf = (result: AccuracyResult): Recommendation => ({
    ...counts,
    keepsDefaults: result.threshold === defaultPauseMs,
    target: evidenceOf(result),
    result,
  })
  for (const result of replay(PAUSES_MS.filter((ms) => intervalMs + ms < DEFAULT_SILENCE_MS)))
    if (evidenceOf(result) === 'proven') return recommendationOf(result)
  let best: AccuracyResult | undefined
  for (const result of replay([defaultPauseMs, ...PAUSES_MS.filter((ms) => ms > defaultPauseMs)])) {
    if (evidenceOf(result) !== 'missed') return recommendationOf(result)
    if (best === undefined || result.mistakesPerNodeDay < best.mistakesPerNodeDay) best = result
  }
  return recommendationOf(best!)
}

function evidenceOf({ mistakesLower95 = 0, mistakesUpper95 }: AccuracyResult): Recommendation['target'] {
  if (mistakesUpper95 <= TARGET_PER_DAY) return 'proven'
  return mistakesLower95 > TARGET_PER_DAY ? 'missed' : 'open'
}

/** Returns the round interval that the sender probably intended, such as 1000 for 1001. */
function nominalMs(measuredMs: number): number {
  const roundMs = Number(measuredMs.toPrecision(1))
  const isNear = Math.abs(roundMs - measuredMs) <= INTERVAL_ERROR * measuredMs
  return Math.round(isNear ? roundMs : Number(measuredMs.toPrecision(2)))
}
