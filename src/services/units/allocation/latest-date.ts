/**
 * Estimates the date from the most advanced wall clock among the members. Each uid contains its start time,
 * so one clock that is behind has no effect.
 *
 * The allocation machine derives terms from this date. A date that is behind could give fencing tokens below
 * those of an earlier cluster.
 */
import { startOf, type Uid } from '../../../base/address.js'

export class LatestDate {
  /** The offset from this process's monotonic clock to the date. */
  #offsetMs: number

  /** `sinceMs`: when this member started, on the monotonic clock. */
  constructor(self: Uid, sinceMs: number) {
    this.#offsetMs = startOf(self) - sinceMs
  }

  /** Records that this incarnation has started by `nowMs`. */
  see(uid: Uid, nowMs: number): void {
    this.#offsetMs = Math.max(this.#offsetMs, startOf(uid) - nowMs)
  }

  /** Milliseconds since 1970. */
  at(nowMs: number): number {
    return this.#offsetMs + nowMs
  }
}
