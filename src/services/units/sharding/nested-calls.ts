/**
 * Attributes a request to the shard whose handler makes it, for `handoff-drain.ts`. A shard is known by its
 * `context.signal`. Following every `await` would slow all promises of the process. So this sees only the requests
 * that a handler makes before its first `await`.
 */

export interface CallingShard {
  /** Returns the function to call when the request has settled. */
  requestStarted(): () => void
}

const shards = new WeakMap<AbortSignal, CallingShard>()
let running: AbortSignal | undefined

export function registerShard(signal: AbortSignal, shard: CallingShard): void {
  shards.set(signal, shard)
}

/** Calls the handler of an entity in the shard with that signal. */
export function callInShard<This, Message, Result>(
  signal: AbortSignal,
  handler: (this: This, message: Message) => Result,
  entity: This,
  message: Message,
): Result {
  const outer = running
  running = signal
  try {
    return handler.call(entity, message)
  } finally {
    running = outer
  }
}

/** The shard whose handler is running now, if any. */
export function callingShard(): CallingShard | undefined {
  return running && shards.get(running)
}
