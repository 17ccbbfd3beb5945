/**
 * Keeps a stream handler in the async context of its interceptors. A generator runs in the context of its
 * consumer, which is outside every `AsyncLocalStorage.run` that was around its creation.
 */
import { currentContext, type SavedContext } from '../../base/platform/async-context.js'
import { isThenable } from '../bytes.js'

/** The results that already have a context. The innermost one contains the stores of the others. */
const bound = new WeakSet<object>()

/** Binds each step of an async iterable to the current context. Other values pass unchanged. */
export function inCurrentContext<T>(result: T): T {
  return bindIterable(result, currentContext())
}

/** Like `inCurrentContext`, but also for the promise of an async iterable. */
export function laterInCurrentContext(result: unknown): unknown {
  const context = currentContext()
  if (!isThenable(result)) return bindIterable(result, context)
  return Promise.resolve(result).then((late) => bindIterable(late, context))
}

function bindIterable<T>(value: T, context: SavedContext): T {
  if (typeof value !== 'object' || value === null || bound.has(value)) return value
  return Symbol.asyncIterator in value ? bindMethods(value, context) : value
}

/** Returns a proxy, because an interceptor may use other members of the result, such as those of a `Readable`. */
function bindMethods<T extends object>(object: T, context: SavedContext): T {
  // The target has no properties of its own, so a frozen object breaks no invariant of proxies.
  const proxy: T = new Proxy(Object.create(object), {
    set: (_, key, value) => Reflect.set(object, key, value),
    get(_, key) {
      const member: unknown = Reflect.get(object, key)
      if (typeof member !== 'function' || key === 'constructor') return member
      return (...args: unknown[]) => {
        const result = context.runInAsyncScope(member as (...args: unknown[]) => object, object, ...args)
        if (result === object) return proxy
        return key === Symbol.asyncIterator ? bindMethods(result, context) : result
      }
    },
  })
  bound.add(proxy)
  return proxy
}
