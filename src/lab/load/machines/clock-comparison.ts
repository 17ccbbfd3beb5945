/**
 * Estimates the offset between two clocks from request and reply times, like NTP. The error is at most half
 * the round trip, and grows with the age of the sample because clocks drift.
 */

/** Maximum drift of an uncorrected quartz clock. */
const DRIFT = 50e-6

export class ClockComparison {
  /** How far this clock is ahead of the other one. */
  offsetMs = 0
  roundTripMs = Number.POSITIVE_INFINITY
  private errorMs = Number.POSITIVE_INFINITY
  private takenMs = 0

  /**
   * Adds a sample. `thereMs` is on the remote clock, and the other times are local. It replaces the estimate
   * only if its error is below that of the aged estimate.
   */
  add(askedMs: number, thereMs: number, answeredMs: number): void {
    const roundTripMs = answeredMs - askedMs
    this.roundTripMs = Math.min(this.roundTripMs, roundTripMs)
    if (roundTripMs / 2 >= this.errorAt(answeredMs)) return
    this.offsetMs = (askedMs + answeredMs) / 2 - thereMs
    this.errorMs = roundTripMs / 2
    this.takenMs = answeredMs
  }

  /** Returns the maximum error of `offsetMs` at `nowMs`. */
  errorAt(nowMs: number): number {
    return this.errorMs + DRIFT * (nowMs - this.takenMs)
  }
}
