/** Spreads long computations over turns of the event loop. */
import type { EventLoop } from './clock.js'

/** A computation that yields wherever it can pause. */
export type Sliced<T> = Generator<void, T, void>

/** Resolves after the current event loop turn and its microtasks. */
export function turnEnds(loop: EventLoop | undefined): Promise<void> {
  return new Promise((resolve) => void (loop === undefined ? setImmediate(resolve) : loop.nextTurn(resolve)))
}

/** Runs the first slice at once, and each further one in its own turn. */
export async function inSlices<T>(work: Sliced<T>, loop: EventLoop | undefined): Promise<T> {
  for (;;) {
    const step = work.next()
    if (step.done) return step.value
    await turnEnds(loop)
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
