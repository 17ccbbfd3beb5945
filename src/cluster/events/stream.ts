/**
 * An event iterator with a bounded buffer. On overflow it delivers the buffered events and then throws, so a
 * slow reader never misses events silently.
 */
import { SkeinError } from '../../base/errors.js'
import type { StreamItem } from './events.js'

interface Waiter {
  resolve(result: IteratorResult<StreamItem, undefined>): void
  reject(error: SkeinError): void
}

export class EventStream implements AsyncIterableIterator<StreamItem, undefined> {
  readonly #bufferMax: number
  readonly #onEnd: (stream: EventStream) => void
  /** Unread items, at most `bufferMax`. Empty while a call to `next` is pending. */
  #items: StreamItem[] = []
  /** Pending calls to `next`. */
  #waiters: Waiter[] = []
  #ended = false
  /** Thrown to the reader once the buffer is empty. */
  #failure: SkeinError | undefined

  /** `onEnd` is called once, when the stream stops accepting items. */
  constructor(bufferMax: number, onEnd: (stream: EventStream) => void) {
    this.#bufferMax = bufferMax
    this.#onEnd = onEnd
  }

  /** True once the stream accepts no more items. Some may still be unread. */
  get ended(): boolean {
    return this.#ended
  }

  /** Adds an item. Returns true if the buffer overflowed, which ends the stream. */
  push(item: StreamItem): boolean {
    if (this.#ended) return false
    const waiter = this.#waiters.shift()
    if (waiter !== undefined) {
      waiter.resolve({ done: false, value: item })
      return false
    }
    if (this.#items.length < this.#bufferMax) {
      this.#items.push(item)
      return false
    }
    this.#failure = new SkeinError(
      'ERR_SKEIN_EVENTS_OVERFLOW',
      `an event iterator held ${this.#bufferMax} unread events and was ended at the next (${item.type}). The cluster ` +
        'is unaffected: read faster, or call events() again, which starts from a fresh snapshot',
      { retryable: true },
    )
    this.end()
    return true
  }

  /** Stops accepting items. Buffered items can still be read. */
  end(): void {
    if (this.#ended) return
    this.#ended = true
    // Waiters exist only while the buffer is empty, so none of them misses an item.
    for (const waiter of this.#waiters) this.#settle(waiter)
    this.#waiters = []
    this.#onEnd(this)
  }

  /** Concurrent calls are answered in order. */
  next(): Promise<IteratorResult<StreamItem, undefined>> {
    return new Promise((resolve, reject) => {
      const item = this.#items.shift()
      if (item !== undefined) resolve({ done: false, value: item })
      else if (this.#ended) this.#settle({ resolve, reject })
      else this.#waiters.push({ resolve, reject })
    })
  }

  /** Unsubscribes and discards the buffer. `for await` calls this on `break`. */
  return(): Promise<IteratorResult<StreamItem, undefined>> {
    this.#items = []
    this.#failure = undefined
    this.end()
    return Promise.resolve({ done: true, value: undefined })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  [Symbol.dispose](): void {
    void this.return()
  }

  /** Rejects the first waiter after a failure. All other waiters see a normal end. */
  #settle(waiter: Waiter): void {
    const failure = this.#failure
    this.#failure = undefined
    if (failure === undefined) waiter.resolve({ done: true, value: undefined })
    else waiter.reject(failure)
  }
}
