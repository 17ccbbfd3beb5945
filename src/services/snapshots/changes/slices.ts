/** Spreads long computations over turns of the event loop. */

import { inCleanContext } from '../../../base/platform/async-context.js'
import type { EventLoop, ShellClock } from '../../../base/time/clock.js'
import { inNextTurn } from '../../../base/time/unfaked.js'

/** In each turn, slices get half the time that other work has taken, within these bounds. */
const SHARE_MIN_MS = 2
const SHARE_MAX_MS = 20

/** A computation that yields wherever it can pause. */
export type Sliced<T> = Generator<void, T, void>

/** Resolves after the current event loop turn and its microtasks. */
export function turnEnds(loop: EventLoop | undefined): Promise<void> {
  return new Promise((resolve) => void (loop === undefined ? inNextTurn(resolve) : loop.nextTurn(resolve)))
}

/**
 * Runs the first slice at once. The others share one time budget per turn with all work on this clock, so
 * many computations delay I/O no more than one. `background` computations run one at a time, and mostly after
 * others.
 */
export async function inSlices<T>(
  work: Sliced<T>,
  clock: ShellClock,
  priority: Priority = 'awaited',
): Promise<T> {
  const first = work.next()
  if (first.done) return first.value
  const scheduler = schedulers.get(clock) ?? new Scheduler(clock)
  schedulers.set(clock, scheduler)
  return new Promise((resolve, reject) =>
    scheduler.add(priority, () => {
      try {
        const step = work.next()
        if (!step.done) return false
        resolve(step.value)
      } catch (error) {
        reject(error)
      }
      return true
    }),
  )
}

export type Priority = 'awaited' | 'background'

/** Runs one slice, and returns true if it was the last. */
type Step = () => boolean

const schedulers = new WeakMap<ShellClock, Scheduler>()

class Scheduler {
  readonly #queues: Record<Priority, Step[]> = { awaited: [], background: [] }
  #isRunning = false

  constructor(private readonly clock: ShellClock) {}

  add(priority: Priority, step: Step): void {
    this.#queues[priority].push(step)
    if (!this.#isRunning) void inCleanContext(() => this.#run())
  }

  async #run(): Promise<void> {
    const clock = this.clock
    const { awaited, background } = this.#queues
    this.#isRunning = true
    while (awaited.length + background.length > 0) {
      const pausedAtMs = clock.nowMs()
      await turnEnds(clock.loop)
      const nowMs = clock.nowMs()
      const endMs = nowMs + Math.min(SHARE_MAX_MS, Math.max(SHARE_MIN_MS, (nowMs - pausedAtMs) / 2))
      // Liveness: both queues advance in every turn.
      if (awaited.length > 0 && background[0]?.()) background.shift()
      do {
        const step = awaited.shift()
        if (step === undefined && background[0]?.()) background.shift()
        if (step?.() === false) awaited.push(step)
      } while (awaited.length + background.length > 0 && clock.nowMs() < endMs)
    }
    this.#isRunning = false
  }
}

/** Runs all slices without a pause. */
export function atOnce<T>(work: Sliced<T>): T {
  for (;;) {
    const step = work.next()
    if (step.done) return step.value
  }
}

/** Visits `perSlice` items in each slice. */
export function* visitAll<T>(items: Iterable<T>, perSlice: number, visit: (item: T) => void): Sliced<void> {
  let count = 0
  for (const item of items) {
    visit(item)
    if (++count % perSlice === 0) yield
  }
}
