/** How much an event loop has fallen behind by turning late. Time in which it turns makes up for that. */

/** The first silence is found out within this time, however seldom the loop turns. */
const BEHIND_MS_MAX = 15_000

export class LoopBacklog {
  private forMs = 0
  private atMs = 0

  add(lateMs: number, nowMs: number): void {
    this.forMs = this.behindMs(nowMs - lateMs) + lateMs
    this.atMs = nowMs
  }

  behindMs(nowMs: number): number {
    return Math.max(0, Math.min(this.forMs, BEHIND_MS_MAX) - Math.max(0, nowMs - this.atMs))
  }
}
