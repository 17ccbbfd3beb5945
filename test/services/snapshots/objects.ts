import { setImmediate } from 'node:timers/promises'
import type { ObjectStore } from '../../../src/services/snapshots/object/object-store.js'

/** Checks conditions as S3 does, and lets others in between any two calls. */
export function makeObjects(
  objects = new Map<string, { bytes: Uint8Array; etag: string }>(),
  pause: () => Promise<unknown> = setImmediate,
): ObjectStore {
  let writes = 0
  return {
    get: async (key) => {
      await pause()
      return objects.get(key)
    },
    put: async (key, bytes, { ifMatch, ifNoneMatch }) => {
      await pause()
      const current = objects.get(key)
      if (ifMatch !== undefined && current?.etag !== ifMatch) return false
      if (ifNoneMatch !== undefined && current !== undefined) return false
      writes += 1
      objects.set(key, { bytes: bytes.slice(), etag: `"${writes}"` })
      return true
    },
    delete: async (key) => {
      await pause()
      objects.delete(key)
    },
  }
}
