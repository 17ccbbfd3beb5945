/**
 * Flap damping for one peer, modelled on RFC 2439. Each new suspicion adds one to a penalty that halves every
 * minute. The higher the penalty, the longer the peer must be heard before the suspicion is withdrawn. A node
 * behind a flapping link thus stays unreachable, and the downing strategy can decide on it once.
 */
import { FLAP_HALF_LIFE_MS, FLAP_HOLD_MS, FLAP_HOLD_MS_MAX, FLAP_VERDICT_MEMORY_MS } from './timing.js'

export class FlapDamping {
  private penalty = 0
  private penaltyUpdatedMs = 0
  private isUnreachable = false
  /** When the peer was last published as unreachable. */
  private lastUnreachableMs = Number.NEGATIVE_INFINITY

  recordFlap(nowMs: number): void {
    this.penalty = this.penaltyAt(nowMs) + 1
    this.penaltyUpdatedMs = nowMs
  }

  /** Removes what remains of the penalty for the flap at `flapMs`. */
  retractFlap(flapMs: number): void {
    this.penalty = Math.max(0, this.penalty - 2 ** ((flapMs - this.penaltyUpdatedMs) / FLAP_HALF_LIFE_MS))
  }

  /**
   * Records the peer's published reachability, and returns true on a first verdict. Earlier flaps concerned
   * only a link and are forgiven. A hold for them could outlast `stableAfterMs`, and get a member downed that
   * was unreachable for a second.
   */
  recordVerdict(isUnreachable: boolean, nowMs: number): boolean {
    const isNew = isUnreachable && !this.isUnreachable
    const isFirst = isNew && nowMs >= this.lastUnreachableMs + FLAP_VERDICT_MEMORY_MS
    if (isUnreachable || this.isUnreachable) this.lastUnreachableMs = nowMs
    this.isUnreachable = isUnreachable
    if (!isFirst) return false
    this.penalty = Math.min(1, this.penaltyAt(nowMs))
    this.penaltyUpdatedMs = nowMs
    return true
  }

  /** Returns how long the peer must be heard continuously to count as reachable: 0 after a single flap. */
  holdMs(nowMs: number): number {
    const repeated = this.penaltyAt(nowMs) - 1
    return repeated <= 0 ? 0 : Math.min(FLAP_HOLD_MS_MAX, Math.round(FLAP_HOLD_MS * (2 ** repeated - 1)))
  }

  private penaltyAt(nowMs: number): number {
    return this.penalty * 2 ** ((this.penaltyUpdatedMs - nowMs) / FLAP_HALF_LIFE_MS)
  }
}
