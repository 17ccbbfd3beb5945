/**
 * Multiplexes abort callbacks onto one listener per `AbortSignal`. Users may share a signal between many
 * calls, and Node warns about a leak above ten listeners. The signal's listener limit is left unchanged.
 */
import { setMaxListeners } from 'node:events'
import { nextTick } from '../time/unfaked.js'

const waiting = new WeakMap<AbortSignal, Set<() => void>>()

/** Calls `task` once when `signal` aborts. It is not called if the signal has already aborted. */
export function whenAborted(signal: AbortSignal | undefined, task: () => void): void {
  if (signal === undefined) return
  const tasks = waiting.get(signal)
  if (tasks !== undefined) return void tasks.add(task)
  waiting.set(signal, new Set([task]))
  signal.addEventListener('abort', fire)
}

/** Removes a task that `whenAborted` registered. */
export function forgetAbort(signal: AbortSignal | undefined, task: () => void): void {
  const tasks = signal && waiting.get(signal)
  if (signal === undefined || tasks?.delete(task) !== true || tasks.size > 0) return
  waiting.delete(signal)
  signal.removeEventListener('abort', fire)
}

/** Creates a controller without a listener limit, for a signal that is passed to user code. */
export function sharedController(): AbortController {
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)
  return controller
}

function fire(this: AbortSignal): void {
  const tasks = waiting.get(this) ?? new Set()
  for (const task of [...tasks]) {
    // An earlier task may have removed this one.
    if (!tasks.has(task)) continue
    forgetAbort(this, task)
    try {
      task()
    } catch (error) {
      // Rethrow later, as `EventTarget` does, so that the remaining tasks run.
      nextTick(() => {
        throw error
      })
    }
  }
}
