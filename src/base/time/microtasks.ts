/** Runs tasks once all promise continuations have run, without a turn of the event loop. */
import { nextTick } from './unfaked.js'

const RESOLVED = Promise.resolve()

/** Speed: a tick costs far more than a microtask. So `task` runs at once if `isDone` holds after two microtasks. */
export function afterMicrotasks(task: () => void, isDone?: () => boolean): void {
  if (isDone === undefined) void RESOLVED.then(() => nextTick(task))
  else void RESOLVED.then().then(() => (isDone() ? task() : nextTick(task)))
}

/** Runs `task` when the current synchronous code ends. Unlike `queueMicrotask`, it creates no async resource. */
export function inMicrotask(task: () => void): void {
  void RESOLVED.then(task)
}
