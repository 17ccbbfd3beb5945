/** Lets virtual time pass where some of what runs has promises: all that follows from one event happens before the next one, as on a real loop. */
import type { VirtualClock } from '../../time/virtual-clock.js'

export class Pace {
  private hasPromises = false

  constructor(private readonly clock: VirtualClock) {}

  /** The event under way may have settled a promise. */
  notePromises(): void {
    this.hasPromises = true
  }

  /** Ends the run from within a promise, where what is thrown would be caught by the code under test. */
  fail(error: unknown): void {
    this.clock.schedule(0, () => {
      throw error
    })
  }

  async runFor(ms: number): Promise<void> {
    await this.runUntil(() => false, ms)
  }

  /** As that of the clock. */
  async runUntil(predicate: () => boolean, maxMs: number): Promise<boolean> {
    const { clock } = this
    const untilMs = clock.nowMs() + maxMs
    for (;;) {
      const holds = clock.runUntil(() => this.hasPromises || predicate(), untilMs - clock.nowMs())
      if (!this.hasPromises) return holds
      await new Promise((resolve) => void setImmediate(resolve))
      this.hasPromises = false
    }
  }
}
