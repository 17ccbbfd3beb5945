/**
 * The event loop's queues, even if a test runner has installed fake timers before or after this module loads.
 * A test cluster has its own clock, so nothing would run a task that it left in a fake queue.
 */
import { scheduler } from 'node:timers/promises'

type Enqueue = (task: () => void) => void

/** Jest and Vitest use `@sinonjs/fake-timers`, whose clock keeps the functions that it has replaced. */
type MaybeFake = Enqueue & { readonly clock?: Record<string, Enqueue | undefined> }

function original<Name extends string>(owner: Record<Name, MaybeFake>, name: Name): Enqueue {
  const found = owner[name]
  const unwrapped = found.clock?.[`_${name}`] ?? (found.name === name ? found : undefined)
  // Never keep an unknown replacement, because it may stop working when its test ends.
  return unwrapped ?? ((task) => owner[name](task))
}

export const nextTick = original(process, 'nextTick')
export const queueMicrotask = original(globalThis, 'queueMicrotask')

/** Resolves after the next poll for I/O. Fake timers replace `setImmediate` in every module, but not `yield`. */
export function nextTurn(): Promise<void> {
  return scheduler.yield()
}

/** Like `setImmediate`. The task runs outside any promise, so its error is an uncaught exception. */
export function inNextTurn(task: () => void): void {
  void nextTurn().then(() => nextTick(task))
}

/** Reports `error` as an uncaught exception, without interrupting the caller. */
export function throwLater(error: unknown): void {
  inNextTurn(() => {
    throw error
  })
}

/** Waits in real time. `node:test` shadows this method on the instance, and leaves the prototype alone. */
export function realDelay(ms: number): Promise<void> {
  const { wait = scheduler.wait } = Object.getPrototypeOf(scheduler) as Partial<typeof scheduler>
  return wait.call(scheduler, ms)
}
