/** Decides whether a gap between two probes comes from rounding, from losses or from a break in the recording. */
import { BadText } from '../../../options/text-file.js'

/** A gap above both limits is a break. As an outage, it would add hours with only one false positive. */
const BREAK_MIN = { ms: 60_000, intervals: 10 }
/** Timestamps are coarse if their resolution is at least this share of the interval. */
const COARSE_SHARE = 0.1

const BREAK_ASSUMPTION =
  'Skipped gaps of over a minute as breaks in the recording. For an outage, add a row per lost probe.'
const ROUNDING_ASSUMPTION =
  'Read gaps within the resolution of the timestamps as rounding, not as losses. Record finer times.'

/**
 * Yields the sequence number of each probe, and the shift of its times that closes breaks and evens out
 * rounding. `sentMs` must be sorted. Adds to `assumptions`, and throws `BadText`.
 */
export function* placeProbes(
  sentMs: Float64Array,
  medianGapMs: number,
  resolutionMs: number,
  assumptions: Set<string>,
): Generator<[index: number, sequence: number, shiftMs: number]> {
  const gapsMs = sentMs.subarray(1).map((ms, i) => ms - sentMs[i]!)
  if (gapsMs.includes(0))
    throw new BadText(
      'two probes have the same timestamp. Record fractions of a second, or tell targets apart by a column named subject',
    )
  const errorMaxMs = resolutionMs >= COARSE_SHARE * medianGapMs ? resolutionMs : 0
  const regularMs = gapsMs.filter((ms) => Math.abs(ms - medianGapMs) <= errorMaxMs)
  const intervalMs = regularMs.reduce((sum, ms) => sum + ms, 0) / regularMs.length
  if (regularMs.some((ms) => ms !== medianGapMs)) assumptions.add(ROUNDING_ASSUMPTION)
  let [sequence, skippedMs, errorMs] = [1, 0, 0]
  yield [0, sequence, 0]
  for (const [i, gapMs] of gapsMs.entries()) {
    if (gapMs > Math.max(BREAK_MIN.ms, BREAK_MIN.intervals * intervalMs)) {
      assumptions.add(BREAK_ASSUMPTION)
      sequence += 1
      skippedMs += gapMs - intervalMs
    } else {
      const steps = gapMs < intervalMs + errorMaxMs ? 1 : Math.round(gapMs / intervalMs)
      sequence += steps
      // The true time is presumably the one nearest to the schedule that the timestamp allows.
      errorMs = Math.max(-errorMaxMs, Math.min(errorMaxMs, errorMs + steps * intervalMs - gapMs))
    }
    yield [i + 1, sequence, errorMs - skippedMs]
  }
}
