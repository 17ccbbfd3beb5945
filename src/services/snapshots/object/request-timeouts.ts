/**
 * Bounds every request to a shared store. The clients of Redis and S3 wait forever on a silent server by
 * default. A write that has timed out may still take effect. That is safe, because a snapshot is committed
 * only by a compare-and-swap of its unit's record.
 */
import { SkeinError } from '../../../errors.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { ObjectStore } from './object-store.js'

export function withTimeouts(store: ObjectStore, timeoutMs: number): ObjectStore {
  const { storeBytesPerMs, storeDownloadFactor } = SNAPSHOT_LIMITS
  // Uploads extend all timeouts, because other requests may queue behind them on one connection.
  let uploadingBytes = 0
  const limitMs = (factor = 1) => factor * timeoutMs + Math.floor(uploadingBytes / storeBytesPerMs)
  return {
    get: (key) => {
      const factor = key.endsWith('.snapshot') ? storeDownloadFactor : 1
      return timedRequest(`a read of ${key}`, limitMs(factor), (signal) => store.get(key, signal))
    },
    put: async (key, bytes, condition) => {
      const { length } = bytes
      uploadingBytes += length
      try {
        return await timedRequest(`a write of ${key}`, limitMs(), (signal) =>
          store.put(key, bytes, condition, signal),
        )
      } finally {
        uploadingBytes -= length
      }
    },
    delete: (key) => timedRequest(`a deletion of ${key}`, limitMs(), (signal) => store.delete(key, signal)),
  }
}

/** After `timeoutMs`, rejects with `ERR_SKEIN_STORAGE` and aborts the signal. */
export async function timedRequest<T>(
  what: string,
  timeoutMs: number,
  request: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const control = new AbortController()
  let timer: NodeJS.Timeout | undefined
  const timedOut = new Promise<never>((_resolve, reject) => {
    const fail = () => {
      const error = new SkeinError(
        'ERR_SKEIN_STORAGE',
        `the snapshot store did not answer ${what} within ${timeoutMs} ms. Check the server and the network, or raise the store's timeoutMs`,
        { retryable: true },
      )
      reject(error)
      control.abort(error)
    }
    // The second timer lets Node read a reply that arrived while the event loop was blocked.
    timer = setTimeout(() => {
      timer = setTimeout(fail, 1)
    }, timeoutMs - 1)
  })
  try {
    return await Promise.race([request(control.signal), timedOut])
  } finally {
    clearTimeout(timer)
  }
}
