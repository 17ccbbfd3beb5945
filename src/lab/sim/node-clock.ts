/**
 * The monotonic clock of one simulated host. It drifts against simulation time, and can jump ahead as after a
 * suspend.
 */
import type { Clock, Timer } from '../../time/virtual-clock.js'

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
  /** This clock read `ownMs` when it was `trueMs`. */
  private ownMs: number
  private trueMs: number
  /** The due time of the last timer that fired. Keeps rounding from making a timer fire early. */
  private reachedMs = 0

  /** `rate` is the number of local seconds per simulation second. */
  constructor(
    private readonly truth: Clock,
    private readonly rate = 1,
  ) {
    this.trueMs = truth.nowMs()
    this.ownMs = this.trueMs
  }

  nowMs(): number {
    return Math.max(this.reachedMs, this.ownMs + (this.truth.nowMs() - this.trueMs) * this.rate)
  }

  schedule(delayMs: number, run: () => void): Timer {
    const timer = new NodeTimer(this.nowMs() + Math.max(0, delayMs), run, this.pending)
    this.pending.add(timer)
    this.arm(timer)
    return timer
  }

  /** Jumps ahead by `ms`. Timers that become due fire in order. */
  jump(ms: number): void {
    this.ownMs = this.nowMs() + Math.max(0, ms)
    this.jumpedAtMs = this.trueMs = this.truth.nowMs()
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
      this.reachedMs = Math.max(this.reachedMs, timer.dueMs)
      timer.run()
    })
  }
}
