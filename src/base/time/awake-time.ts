/**
 * Measures the time for which this process was running. A pause or clock jump counts as at most one tick. It
 * counts timer ticks instead of reading the clock. Snapshot replication times its waits for other members
 * with it, so that a local pause does not use them up.
 */
import type { ShellClock } from './clock.js'

const TICK_MS = 500

export class AwakeTime {
  /** Infinity while no measurement is running. */
  elapsedMs = Number.POSITIVE_INFINITY
  private timer: { cancel(): void } | undefined

  constructor(private readonly clock: ShellClock) {}

  /** Counts from 0, and ends after `forMs`. */
  start(forMs: number): void {
    this.stop()
    this.elapsedMs = 0
    this.tick(forMs)
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = undefined
    this.elapsedMs = Number.POSITIVE_INFINITY
  }

  private tick(forMs: number): void {
    if (this.elapsedMs >= forMs) return this.stop()
    this.timer = this.clock.schedule(TICK_MS, () => {
      this.elapsedMs += TICK_MS
      this.tick(forMs)
    })
  }
}
