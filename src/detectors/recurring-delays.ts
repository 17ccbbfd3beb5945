/**
 * Detects the end of a period of repeatedly delayed heartbeats. An optimisation of detection time: a detector
 * should wait longer while a switch flaps, but not for a whole window afterwards.
 *
 * The period ends when no delay has occurred for twice the longest gap between delays, and at least 10 s, so
 * periodic delays never end it. Keep in sync with `native/core/recurring_delays.h`.
 */
/** Fewer delays show no pattern and hardly affect the deviation. */
const COUNT_MIN = 3
const CALM_PAUSES = 2
const CALM_MS_MIN = 10_000

export class RecurringDelays {
  private count = 0
  private lastMs = 0
  private pauseMsMax = 0
  private beatsSince = 0
  /** Updated on each heartbeat. */
  areOver = false

  /** Earlier delays are forgotten after `windowSize` timely heartbeats. */
  constructor(private readonly windowSize: number) {}

  note(nowMs: number, isDelayed: boolean): void {
    if (isDelayed) {
      if (this.beatsSince >= this.windowSize) this.count = 0
      this.pauseMsMax = this.count === 0 ? 0 : Math.max(this.pauseMsMax, nowMs - this.lastMs)
      this.count += 1
      this.lastMs = nowMs
      this.beatsSince = 0
    } else this.beatsSince += 1
    const calmMs = Math.max(CALM_MS_MIN, CALM_PAUSES * this.pauseMsMax)
    this.areOver = this.count >= COUNT_MIN && nowMs - this.lastMs >= calmMs
  }
}
