/**
 * Estimates the date from the most advanced wall clock among the members. Each uid contains its start time,
 * so one clock that is behind has no effect.
 */
import { startOf, type Uid } from '../../../core/model/address.js'

export class LatestDate {
  /** The offset from this process's monotonic clock to the date. */
  #aheadMs: number

  /** `sinceMs`: when this member started, on the monotonic clock. */
  constructor(self: Uid, sinceMs: number) {
    this.#aheadMs = startOf(self) - sinceMs
  }

  /** Records that this incarnation has started by `nowMs`. */
  see(uid: Uid, nowMs: number): void {
    this.#aheadMs = Math.max(this.#aheadMs, startOf(uid) - nowMs)
  }

  /** Milliseconds since 1970. */
  at(nowMs: number): number {
    return this.#aheadMs + nowMs
  }
}
