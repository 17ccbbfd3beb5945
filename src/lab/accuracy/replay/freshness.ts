/** Feeds heartbeats to a detector and records its suspicion deadlines (freshness points). */
import type { Detector } from '../../detectors/definition.js'
import type { Beats } from './beats.js'
import type { ObserverClock } from './observer-clock.js'

/**
 * Writes one freshness point per heartbeat to `freshMs`. All times are on the detector's clock. A detector
 * that implements `observerPaused` also receives `pausesMs` and may postpone its current deadline.
 */
export function freshnessPoints(
  detector: Detector,
  { turn, stampMs }: Beats,
  readings: Float64Array,
  freshMs: Float64Array,
  pausesMs?: Float64Array,
): void {
  let pause = 0
  let pauseEndsMs = detector.observerPaused === undefined ? undefined : pausesMs?.[1]
  for (let beat = 0; beat < turn.length; beat += 1) {
    while (pauseEndsMs !== undefined && pauseEndsMs <= readings[beat]!) {
      detector.observerPaused?.(pausesMs![pause]!, pauseEndsMs)
      if (beat > 0) freshMs[beat - 1] = detector.suspectAtMs()
      pause += 2
      pauseEndsMs = pausesMs![pause + 1]
    }
    detector.heartbeat(readings[beat]!, turn[beat]!, stampMs[beat]!)
    freshMs[beat] = detector.suspectAtMs()
  }
}

/** Converts read times to the detector's clock. */
export function readingsOf({ readMs }: Beats, clock: ObserverClock | undefined): Float64Array {
  return clock === undefined ? readMs : readMs.map((ms) => clock.read(ms))
}
