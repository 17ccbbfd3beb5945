/**
 * Extends timeouts while this node shows signs of being unhealthy itself, to avoid false positives. The
 * evidence accumulates and decays exponentially.
 *
 * This is a continuous form of the local health multiplier in Dadgar, Phillips and Currey, "Lifeguard: Local
 * Health Awareness for More Accurate Failure Detection" (2018), section IV. Keep in sync with
 * `native/core/local_health.h`.
 */
const DECAY_TIME_MS = 30_000
/** A process that is late half of the time approaches `STRAIN_MAX`. */
const LATE_WEIGHT = 4
/**
 * Caps the effect of one long pause, which is discounted separately. Many short pauses indicate lasting
 * trouble.
 */
const LATE_MS_MAX = 2000
const DELAYED_WEIGHT = 0.5
const STRAIN_MAX = 2

export class LocalHealth {
  /** The accumulated evidence as of `updatedMs`. Up to `STRAIN_MAX` of it is added to the multiplier. */
  private strain = 0
  /** The part of `strain` caused by this process's own lateness. */
  private ownStrain = 0
  private updatedMs = 0
  private lastDelayedPeer: string | undefined

  /** Records that this process ran `lateMs` late. */
  noteLate(lateMs: number, nowMs: number): void {
    const strain = (LATE_WEIGHT * Math.min(lateMs, LATE_MS_MAX)) / DECAY_TIME_MS
    this.add(strain, strain, nowMs)
  }

  /**
   * Records a suspicion of a peer whose heartbeats were sent on time. Delays from different peers indicate a
   * local problem. Repeated delays from one peer indicate a bad link and add no strain.
   */
  noteDelayed(uid: string, nowMs: number): void {
    if (this.lastDelayedPeer !== undefined && this.lastDelayedPeer !== uid) this.add(DELAYED_WEIGHT, 0, nowMs)
    this.lastDelayedPeer = uid
  }

  /**
   * Returns the multiplier of the acceptable pause, from 1 to 3. For a link whose repeated delays have ended
   * (`hasCalmed`, see `phi-sent.ts`), only this process's own lateness counts.
   */
  multiplier(nowMs: number, hasCalmed = false): number {
    return 1 + Math.min(this.decayed(hasCalmed ? this.ownStrain : this.strain, nowMs), STRAIN_MAX)
  }

  private decayed(strain: number, nowMs: number): number {
    return strain === 0 ? 0 : strain * Math.exp(-Math.max(0, nowMs - this.updatedMs) / DECAY_TIME_MS)
  }

  private add(strain: number, own: number, nowMs: number): void {
    this.strain = Math.min(this.decayed(this.strain, nowMs) + strain, 2 * STRAIN_MAX)
    this.ownStrain = Math.min(this.decayed(this.ownStrain, nowMs) + own, 2 * STRAIN_MAX)
    this.updatedMs = nowMs
  }
}
