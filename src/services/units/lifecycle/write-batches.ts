/**
 * Begins the writes of all units on a node in one loop, at the end of an event loop turn, so that the store gets
 * them as a batch. Under load, the next batch grows while the previous one is in flight.
 */
import { inCleanContext } from '../../../base/platform/async-context.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { turnEnds } from '../../snapshots/changes/slices.js'
import { UNIT_LIMITS } from '../limits.js'

/** Returns true if a write is now in flight. It must then call `onEnd` when that write has ended. */
export type BeginWrite = (onEnd: () => void) => boolean

export class WriteBatches {
  readonly #due: BeginWrite[] = []
  /** Set while the next batch waits for the previous one. */
  #timer: { cancel(): void } | undefined
  /** A moving average of the writes in flight and due, at the end of a batch that starts a gathering. */
  #load = 0

  constructor(private readonly clock: ShellClock) {}

  add(begin: BeginWrite): void {
    if (this.#due.push(begin) === 1 && this.#timer === undefined) this.#beginSoon()
  }

  #beginSoon(): void {
    void turnEnds(this.clock.loop).then(() => this.#beginAll())
  }

  readonly #endWait = (): void => {
    this.#timer = undefined
    if (this.#due.length > 0) this.#beginSoon()
  }

  /** Speed: a small batch costs each disk as many syncs as a large one. */
  #gather(waitedMs: number): void {
    const { gatherMs, gatherMaxMs, gatherShare } = UNIT_LIMITS
    this.#timer = this.clock.schedule(gatherMs, () => {
      const isSmall = this.#due.length < gatherShare * this.#load
      if (isSmall && waitedMs + gatherMs < gatherMaxMs) this.#gather(waitedMs + gatherMs)
      else this.#endWait()
    })
  }

  #beginAll(): void {
    const { busyBatchWrites, batchWaitMs, gatherWrites, loadWeight } = UNIT_LIMITS
    let timer: { cancel(): void } | undefined
    // Liveness: the first write that ends releases the next batch, so a slow unit delays no other.
    const release = () => {
      if (timer === undefined || timer !== this.#timer) return
      timer.cancel()
      const load = inFlight.length + this.#due.length
      if (load < gatherWrites) return this.#endWait()
      this.#load += loadWeight * (load - this.#load)
      this.#gather(0)
    }
    // One write serves several callers, so the store must not see the async context of the first.
    const inFlight = this.#due.splice(0).filter((begin) => inCleanContext(() => begin(release)))
    if (inFlight.length < busyBatchWrites || this.#due.length > 0) return
    timer = this.#timer = this.clock.schedule(batchWaitMs, this.#endWait)
  }
}
