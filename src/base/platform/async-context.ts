/**
 * Controls the `AsyncLocalStorage` context of deferred work. A shared timer, socket or queue inherits the
 * context of whichever caller created it, so application code that it later runs would see that caller's
 * tenant or trace. Work for one caller uses `bindContext`; shared work uses `inCleanContext`.
 */
import { AsyncResource } from 'node:async_hooks'

const TYPE = 'skein'

/**
 * The context in which this module was loaded. That is normally empty, but not if the application loads skein
 * lazily inside a request. Node.js has no API for an empty context, so the captured stores are cleared here:
 * `kResourceStore` up to Node.js 22, and `context_frame` from 24 on.
 */
const ROOT = new AsyncResource(TYPE)
for (const key of Object.getOwnPropertySymbols(ROOT))
  if (key.description === 'kResourceStore' || key.description === 'context_frame')
    Reflect.set(ROOT, key, undefined)

/** Runs `task` in a copy of the current context, so that an `enterWith` inside it ends when it returns. */
export function inOwnContext<T>(task: () => T): T {
  return new AsyncResource(TYPE).runInAsyncScope(task)
}

/** Runs `task` with no `AsyncLocalStorage` store set. */
export function inCleanContext<T>(task: () => T): T {
  return ROOT.runInAsyncScope(inOwnContext<T>, undefined, task)
}

export type SavedContext = Pick<AsyncResource, 'runInAsyncScope'>

/** Like `bindContext`, for work that will probably never run. */
export function currentContext(): SavedContext {
  return new AsyncResource(TYPE)
}

/** Binds `task` to the current context. It is much cheaper than `AsyncResource.bind` on Node.js 20. */
export function bindContext<Args extends unknown[], T>(task: (...args: Args) => T): (...args: Args) => T {
  const resource = new AsyncResource(TYPE)
  return (...args) => resource.runInAsyncScope(task, undefined, ...args)
}

const CONTEXT_NEUTRAL = new WeakSet<object>()

/** Marks a listener that cannot change the context, so that frequent calls need no context of their own. */
export function contextNeutral<T extends object>(listener: T): T {
  CONTEXT_NEUTRAL.add(listener)
  return listener
}

export function isContextNeutral(listener: object): boolean {
  return CONTEXT_NEUTRAL.has(listener)
}
