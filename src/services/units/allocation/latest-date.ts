/**
 * The date as the latest clock has it that this member knows of. An incarnation's uid tells when it was started, by its own host's clock: so one clock that is
 * behind does not matter beside others that are right.
 */
import { startOf, type Uid } from '../../../core/model/address.js'

export class LatestDate {
  /** From this process's own time to it. */
  #aheadMs: number

  /** `sinceMs`: when this member itself was started. */
  constructor(self: Uid, sinceMs: number) {
    this.#aheadMs = startOf(self) - sinceMs
  }

  /** Somebody is there by now. */
  see(uid: Uid, nowMs: number): void {
    this.#aheadMs = Math.max(this.#aheadMs, startOf(uid) - nowMs)
  }

  /** Milliseconds since 1970. */
  at(nowMs: number): number {
    return this.#aheadMs + nowMs
  }
}
