/**
 * Runs the virtual clock for code that uses promises. After an event that called `notePromises`, it drains
 * the microtasks before it runs the next event.
 */
import type { VirtualClock } from '../../base/time/virtual-clock.js'

export class AsyncRunner {
  private needsMicrotaskDrain = false

  constructor(private readonly clock: VirtualClock) {}

  /** Notes that the current event may have settled a promise. */
  notePromises(): void {
    this.needsMicrotaskDrain = true
  }

  /** Fails the run from inside a promise, where the code under test would catch an exception. */
  fail(error: unknown): void {
    this.clock.schedule(0, () => {
      throw error
    })
  }

  async runFor(ms: number): Promise<void> {
    await this.runUntil(() => false, ms)
  }

  /** Like `VirtualClock.runUntil`. */
  async runUntil(predicate: () => boolean, maxMs: number): Promise<boolean> {
    const { clock } = this
    const untilMs = clock.nowMs() + maxMs
    for (;;) {
      const holds = clock.runUntil(() => this.needsMicrotaskDrain || predicate(), untilMs - clock.nowMs())
      if (!this.needsMicrotaskDrain) return holds
      await new Promise((resolve) => void setImmediate(resolve))
      this.needsMicrotaskDrain = false
    }
  }
}
