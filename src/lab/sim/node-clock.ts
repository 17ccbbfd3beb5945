/**
 * The monotonic clock of one simulated host. It drifts against simulation time, and can jump ahead as after a
 * suspend.
 */
import type { Clock, Timer } from '../../base/time/virtual-clock.js'

class NodeTimer implements Timer {
  /** The underlying timer, in simulation time. */
  timer: Timer | undefined

  constructor(
    readonly dueMs: number,
    readonly run: () => void,
    private readonly pending: Set<NodeTimer>,
  ) {}

  cancel(): void {
    this.timer?.cancel()
    this.pending.delete(this)
  }
}

export class NodeClock implements Clock {
  /** The simulation time of the last jump. */
  jumpedAtMs = 0
  private readonly pending = new Set<NodeTimer>()
  /** This clock read `anchorLocalMs` when it was `anchorSimulationMs`. */
  private anchorLocalMs: number
  private anchorSimulationMs: number
  /** The due time of the last timer that fired. Keeps rounding from making a timer fire early. */
  private lastFiredDueMs = 0

  /** `rate` is the number of local seconds per simulation second. */
  constructor(
    private readonly truth: Clock,
    private readonly rate = 1,
  ) {
    this.anchorSimulationMs = truth.nowMs()
    this.anchorLocalMs = this.anchorSimulationMs
  }

  nowMs(): number {
    return Math.max(
      this.lastFiredDueMs,
      this.anchorLocalMs + (this.truth.nowMs() - this.anchorSimulationMs) * this.rate,
    )
  }

  schedule(delayMs: number, run: () => void): Timer {
    const timer = new NodeTimer(this.nowMs() + Math.max(0, delayMs), run, this.pending)
    this.pending.add(timer)
    this.arm(timer)
    return timer
  }

  /** Jumps ahead by `ms`. Timers that become due fire in order. */
  jump(ms: number): void {
    this.anchorLocalMs = this.nowMs() + Math.max(0, ms)
    this.jumpedAtMs = this.anchorSimulationMs = this.truth.nowMs()
    const moved = [...this.pending].sort((a, b) => a.dueMs - b.dueMs)
    for (const timer of moved) {
      timer.timer?.cancel()
      this.arm(timer)
    }
  }

  private arm(timer: NodeTimer): void {
    const delayMs = (timer.dueMs - this.nowMs()) / this.rate
    timer.timer = this.truth.schedule(delayMs, () => {
      this.pending.delete(timer)
      this.lastFiredDueMs = Math.max(this.lastFiredDueMs, timer.dueMs)
      timer.run()
    })
  }
}
