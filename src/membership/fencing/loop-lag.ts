/**
 * Accumulated event loop lag, as a leaky bucket: each late step adds its delay, and time without lag drains
 * it. It estimates how late this node may be in detecting a partition.
 *
 * `minority-timer.ts` and `roll-call-wall-timer.ts` fence this node earlier by that time.
 */
import { ACCUMULATED_LAG_MS_MAX } from './timing.js'

export class AccumulatedLag {
  private levelMs = 0
  private updatedMs = 0

  add(lateMs: number, nowMs: number): void {
    // The bucket drains only until the delay began.
    this.levelMs = this.behindMs(nowMs - lateMs) + lateMs
    this.updatedMs = nowMs
  }

  behindMs(nowMs: number): number {
    return Math.max(0, Math.min(this.levelMs, ACCUMULATED_LAG_MS_MAX) - Math.max(0, nowMs - this.updatedMs))
  }
}
