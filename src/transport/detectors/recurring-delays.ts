/**
 * Detects the end of a period of repeatedly delayed heartbeats. An optimisation of detection time: a detector
 * should wait longer while a switch flaps, but not for a whole window afterwards.
 *
 * The period ends when no delay has occurred for twice the longest gap between delays, and at least 10 s, so
 * periodic delays never end it. Keep in sync with `native/core/recurring_delays.h`.
 */
/** Fewer delays show no pattern and hardly affect the deviation. */
const COUNT_MIN = 3
const CALM_GAP_FACTOR = 2
const CALM_MS_MIN = 10_000

export class RecurringDelays {
  private delayCount = 0
  private lastDelayMs = 0
  private longestGapMs = 0
  private timelyBeats = 0
  /** Updated on each heartbeat. */
  areOver = false

  /** Earlier delays are forgotten after `windowSize` timely heartbeats. */
  constructor(private readonly windowSize: number) {}

  note(nowMs: number, isDelayed: boolean): void {
    if (isDelayed) {
      if (this.timelyBeats >= this.windowSize) this.delayCount = 0
      this.longestGapMs = this.delayCount === 0 ? 0 : Math.max(this.longestGapMs, nowMs - this.lastDelayMs)
      this.delayCount += 1
      this.lastDelayMs = nowMs
      this.timelyBeats = 0
    } else this.timelyBeats += 1
    const calmMs = Math.max(CALM_MS_MIN, CALM_GAP_FACTOR * this.longestGapMs)
    this.areOver = this.delayCount >= COUNT_MIN && nowMs - this.lastDelayMs >= calmMs
  }
}
