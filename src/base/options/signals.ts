/**
 * Multiplexes abort callbacks onto one listener per `AbortSignal`. Users may share a signal between many
 * calls, and Node warns about a leak above ten listeners. The signal's listener limit is left unchanged.
 */
import { setMaxListeners } from 'node:events'
import { nextTick } from '../time/unfaked.js'

type Task = () => void

/** Speed: most signals have one task, which needs no set. */
const waiting = new WeakMap<AbortSignal, Task | Set<Task>>()

/** Calls `task` once when `signal` aborts. It is not called if the signal has already aborted. */
export function whenAborted(signal: AbortSignal | undefined, task: () => void): void {
  if (signal === undefined) return
  const tasks = waiting.get(signal)
  if (typeof tasks === 'object') return void tasks.add(task)
  waiting.set(signal, tasks === undefined ? task : new Set([tasks, task]))
  if (tasks === undefined) signal.addEventListener('abort', fire)
}

/** Removes a task that `whenAborted` registered. */
export function forgetAbort(signal: AbortSignal | undefined, task: () => void): void {
  const tasks = signal && waiting.get(signal)
  const isLast = typeof tasks === 'object' ? tasks.delete(task) && tasks.size === 0 : tasks === task
  if (signal === undefined || !isLast) return
  waiting.delete(signal)
  signal.removeEventListener('abort', fire)
}

/** Creates a controller without a listener limit, for a signal that is passed to user code. */
export function sharedController(): AbortController {
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)
  return controller
}

/**
 * Cancels the requests that skein makes for one call. An `AbortController` would be a large share of the
 * call's cost. Its signal has only what a request uses, so it must not reach the application.
 */
export class Cancellation {
  aborted = false
  #listeners: readonly Task[] = []

  get signal(): AbortSignal {
    return this as unknown as AbortSignal
  }

  addEventListener(_type: 'abort', listener: Task): void {
    this.#listeners = [...this.#listeners, listener]
  }

  removeEventListener(_type: 'abort', listener: Task): void {
    this.#listeners = this.#listeners.filter((other) => other !== listener)
  }

  abort(): void {
    if (this.aborted) return
    this.aborted = true
    for (const listener of this.#listeners) listener.call(this)
  }
}

function fire(this: AbortSignal): void {
  const given = waiting.get(this)
  const tasks = typeof given === 'function' ? new Set([given]) : (given ?? new Set<Task>())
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
