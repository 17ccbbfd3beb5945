/**
 * Accumulated event loop lag, as a leaky bucket: each late step adds its delay, and time without lag drains
 * it. It estimates how late this node may be in detecting a partition.
 */
import { ACCUMULATED_LAG_MS_MAX } from './timing.js'

export class AccumulatedLag {
  private forMs = 0
  private atMs = 0

  add(lateMs: number, nowMs: number): void {
    this.forMs = this.behindMs(nowMs - lateMs) + lateMs
    this.atMs = nowMs
  }

  behindMs(nowMs: number): number {
    return Math.max(0, Math.min(this.forMs, ACCUMULATED_LAG_MS_MAX) - Math.max(0, nowMs - this.atMs))
  }
}
