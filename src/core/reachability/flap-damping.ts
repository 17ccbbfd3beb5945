/**
 * Reachability with a memory, after route flap damping (RFC 2439): each time a peer falls silent its penalty grows by one, and the
 * penalty halves every minute. Who falls again while it stands must be heard for longer each time before it counts as reachable.
 * So a node behind a link that comes and goes is unreachable for good soon, and is decided upon once, instead of changing the
 * view of everybody with each turn.
 */
const HALF_LIFE_MS = 60_000
const HOLD_MS = 5000
const HOLD_MS_MAX = 30_000
/** A verdict after so long without one is a first one. */
const VERDICT_COUNTS_MS = 2 * HALF_LIFE_MS

export class FlapDamping {
  private penalty = 0
  private atMs = 0
  private isUnreachable = false
  /** When a verdict has last stood. */
  private convictedMs = Number.NEGATIVE_INFINITY

  fall(nowMs: number): void {
    this.penalty = this.penaltyAt(nowMs) + 1
    this.atMs = nowMs
  }

  /**
   * Notes what users are told of the peer; true where that is a first verdict. The falls before it were about a link, and are forgiven: a hold
   * for them could outlast the quiet time, and have a member downed that was missed for a second.
   */
  told(isUnreachable: boolean, nowMs: number): boolean {
    const isNew = isUnreachable && !this.isUnreachable
    const isFirst = isNew && nowMs >= this.convictedMs + VERDICT_COUNTS_MS
    if (isUnreachable || this.isUnreachable) this.convictedMs = nowMs
    this.isUnreachable = isUnreachable
    if (!isFirst) return false
    this.penalty = Math.min(1, this.penaltyAt(nowMs))
    this.atMs = nowMs
    return true
  }

  /** How long it must be heard without a break before it counts as reachable: 0 after a single fall. */
  holdMs(nowMs: number): number {
    const repeated = this.penaltyAt(nowMs) - 1
    return repeated <= 0 ? 0 : Math.min(HOLD_MS_MAX, Math.round(HOLD_MS * (2 ** repeated - 1)))
  }

  private penaltyAt(nowMs: number): number {
    return this.penalty * 2 ** ((this.atMs - nowMs) / HALF_LIFE_MS)
  }
}
