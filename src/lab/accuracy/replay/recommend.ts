/** Chooses `heartbeat.acceptablePauseMs` for a recorded trace by replaying skein's detector on it. */
import { detectorNamed } from '../../../detectors/catalogue.js'
import type { AccuracyResult, Recommendation } from '../result.js'
import type { LinkTrace } from '../trace/trace.js'
import type { PreparedTrace } from './prepared-trace.js'
import { sweep } from './sweep.js'

/** False positives per link and day. */
const TARGET_PER_DAY = 1
const PAUSES_MS = [300, 500, 750, 1000, 1500, 2000, 3000, 4000, 5000, 7500, 10_000, 15_000, 20_000, 30_000]

/**
 * Returns the shortest pause that meets the target, or else the one with the fewest false positives. A pause
 * below the default must meet it with 95% confidence, because a short trace misses the rare stalls.
 */
export function recommend(prepared: PreparedTrace, links: readonly LinkTrace[]): Recommendation {
  const detector = detectorNamed('skein')!
  const intervalMs = Math.round(prepared.intervalMs)
  const defaultMs = detector.defaultThreshold(intervalMs)
  const pausesMs = [...new Set([...PAUSES_MS, defaultMs])].sort((a, b) => a - b)
  const counts = { intervalMs, beats: 0, lost: 0 }
  for (const { arrivedMs } of links) {
    counts.beats += arrivedMs.length
    for (const ms of arrivedMs) if (!Number.isFinite(ms)) counts.lost += 1
  }
  let best: AccuracyResult | undefined
  for (const result of sweep({ scenario: 'trace' }, prepared, detector, pausesMs)) {
    if (result.mistakesUpper95 <= TARGET_PER_DAY) return { ...counts, target: 'proven', result }
    if (result.threshold < defaultMs) continue
    if (result.mistakesPerNodeDay <= TARGET_PER_DAY) return { ...counts, target: 'observed', result }
    if (best === undefined || result.mistakesPerNodeDay < best.mistakesPerNodeDay) best = result
  }
  return { ...counts, target: 'missed', result: best! }
}
