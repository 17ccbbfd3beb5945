import type { Detector } from '../../../detectors/definition.js'
import type { Beats } from './beats.js'
import type { ObserverClock } from './observer-clock.js'

/**
 * The freshness point that a detector sets at each accepted beat, on its own clock: all that its quality depends on. `freshMs` takes them, one a
 * beat; `readings` are the times that the detector is told. Detectors with a rule for pauses of the observer hear of `pausesMs`, which are on their clock
 * too, and may put off the freshness point that is standing.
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

/** What detectors are told for the time at which each beat is read. */
export function readingsOf({ readMs }: Beats, clock: ObserverClock | undefined): Float64Array {
  return clock === undefined ? readMs : readMs.map((ms) => clock.read(ms))
}
