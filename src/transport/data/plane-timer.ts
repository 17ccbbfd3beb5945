/** Multiplexes the data plane's deadlines onto one timer, and measures that timer's lag. */
import { type Deadline, DeadlineHeap } from '../../base/time/deadlines.js'
import { DATA_LIMITS } from '../limits.js'

export class PlaneTimer {
  /**
   * The sum of all lags of at least `DATA_LIMITS.lateMs`. Only the unreachable timeout is extended by it
   * (`lane-dials.ts`).
   */
  totalLagMs = 0
  /** When the latest such lag ended. */
  laggedAtMs = Number.NEGATIVE_INFINITY
  private readonly deadlines = new DeadlineHeap()
  private armedMs: number | undefined
  private isStopped = false

  constructor(private readonly arm: (atMs: number | undefined) => void) {}

  set(deadline: Deadline, atMs: number): void {
    this.deadlines.set(deadline, atMs)
    if (this.armedMs === undefined || atMs < this.armedMs) this.rearm()
  }

  /** Leaves the timer armed. If it fires with nothing due, it only rearms. */
  clear(deadline: Deadline): void {
    this.deadlines.clear(deadline)
  }

  /** Runs the deadlines that are due. */
  fire(nowMs: number): void {
    const lagMs = nowMs - (this.armedMs ?? nowMs)
    if (lagMs >= DATA_LIMITS.lateMs) {
      this.totalLagMs += lagMs
      this.laggedAtMs = nowMs
    }
    // The timer is armed once, after all callbacks.
    this.armedMs = Number.NEGATIVE_INFINITY
    try {
      // Bound the loop, because a callback may set another deadline that is already due.
      for (let left = this.deadlines.size; left > 0; left -= 1) {
        const due = this.deadlines.popDue(nowMs)
        if (due === undefined) break
        due.run()
      }
    } finally {
      this.armedMs = undefined
      this.rearm()
    }
  }

  /** Cancels the timer for good. */
  stop(): void {
    this.isStopped = true
    this.arm(undefined)
  }

  private rearm(): void {
    const firstMs = this.deadlines.firstMs
    const wanted = firstMs === Number.POSITIVE_INFINITY ? undefined : firstMs
    if (wanted === this.armedMs || this.isStopped) return
    this.armedMs = wanted
    this.arm(wanted)
  }
}
