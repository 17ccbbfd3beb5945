/**
 * How far two clocks differ, from questions and their answers, as NTP has it: the other clock was read somewhere between the two, so half the
 * round trip is the most that one can be wrong by. Clocks drift, so an older comparison counts for less.
 */

/** What quartz that nobody corrects may drift by. */
const DRIFT = 50e-6

export class ClockComparison {
  /** How far this clock is ahead of the other one. */
  offsetMs = 0
  roundTripMs = Number.POSITIVE_INFINITY
  private errorMs = Number.POSITIVE_INFINITY
  private takenMs = 0

  /** `askedMs` and `answeredMs` by this clock, `thereMs` by the other one. */
  add(askedMs: number, thereMs: number, answeredMs: number): void {
    const roundTripMs = answeredMs - askedMs
    this.roundTripMs = Math.min(this.roundTripMs, roundTripMs)
    if (roundTripMs / 2 >= this.errorAt(answeredMs)) return
    this.offsetMs = (askedMs + answeredMs) / 2 - thereMs
    this.errorMs = roundTripMs / 2
    this.takenMs = answeredMs
  }

  /** By how much `offsetMs` may be wrong at that time. */
  errorAt(nowMs: number): number {
    return this.errorMs + DRIFT * (nowMs - this.takenMs)
  }
}
