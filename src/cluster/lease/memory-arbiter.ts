/** An in-memory arbiter for tests. */
import { refuseOptions } from '../../base/options/argument.js'
import type { Arbiter } from './arbiter.js'

/** Creates an arbiter for nodes that run in one process. Pass the same object to every node. */
export function memoryArbiter(): Arbiter
export function memoryArbiter(extra?: unknown): Arbiter {
  refuseOptions(extra)
  let stored: { readonly value: string; readonly revision: string } | undefined
  let writes = 0
  return {
    description: 'the in-memory arbiter',
    async read(signal) {
      signal?.throwIfAborted()
      return stored
    },
    async compareAndSwap(revision, value, signal) {
      signal?.throwIfAborted()
      if (revision !== stored?.revision) return undefined
      stored = Object.freeze({ value, revision: String(++writes) })
      return stored.revision
    },
  }
}
