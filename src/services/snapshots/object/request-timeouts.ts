/**
 * Bounds every request to a shared store. The clients of Redis and S3 wait forever on a silent server by
 * default. A write that has timed out may still take effect. That is safe, because a snapshot is committed
 * only by a compare-and-swap of its unit's record.
 */

import { SkeinError } from '../../../base/errors.js'
import { requireAnswer } from '../../../base/options/predicate.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { ObjectStore } from './object-store.js'

type Request<T> = (signal: AbortSignal) => Promise<T>

/**
 * The timeouts of one store. Uploads in flight extend those of later requests, which may queue behind them.
 */
export class RequestTimer {
  #uploadingBytes = 0

  constructor(private readonly timeoutMs: number) {}

  read<T>(key: string, isLarge: boolean, request: Request<T>): Promise<T> {
    return this.run(`a read of ${key}`, request, isLarge ? SNAPSHOT_LIMITS.storeDownloadFactor : 1)
  }

  async write<T>(key: string, bytes: number, request: Request<T>): Promise<T> {
    this.#uploadingBytes += bytes
    try {
      return await this.run(`a write of ${key}`, request)
    } finally {
      this.#uploadingBytes -= bytes
    }
  }

  run<T>(what: string, request: Request<T>, factor = 1): Promise<T> {
    const uploadMs = Math.floor(this.#uploadingBytes / SNAPSHOT_LIMITS.storeBytesPerMs)
    return timedRequest(what, factor * this.timeoutMs + uploadMs, request)
  }
}

export function withTimeouts(store: ObjectStore, timer: RequestTimer): ObjectStore {
  const checked = (isWritten: boolean) => requireAnswer(isWritten, 'put() of the object store')
  return {
    get: (key) => timer.read(key, key.endsWith('.snapshot'), (signal) => store.get(key, signal)),
    put: (key, bytes, condition) =>
      timer.write(key, bytes.length, (signal) => store.put(key, bytes, condition, signal)).then(checked),
    delete: (key) => timer.run(`a deletion of ${key}`, (signal) => store.delete(key, signal)),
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
