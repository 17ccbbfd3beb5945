/** A router's stream. It can move to another member after a refusal, because only an accepted stream reads its source. */
import type { Payload } from '../bytes.js'
import { iteratorOf } from '../dispatch/sources.js'
import { isAsyncIterable } from '../streams/stream.js'
import type { MessageStream } from '../types.js'

type Source = AsyncIterable<Payload> | undefined

export class RoutedStream implements MessageStream {
  readonly sent: Promise<void>
  #stream: MessageStream
  /** Resolves once it is known whether another attempt follows the current one. */
  #isRetried!: Promise<boolean>
  #reader: AsyncIterator<Uint8Array> | undefined
  #chunks: AsyncIterator<Payload> | undefined
  #hasReadSource = false
  #isCanceled = false

  /** `reopen` returns the next attempt after an error, if there is to be one. */
  constructor(
    source: Source,
    open: (source: Source) => MessageStream,
    reopen: (error: unknown, source: Source) => MessageStream | undefined,
  ) {
    const shared = isAsyncIterable(source) ? { [Symbol.asyncIterator]: () => this.#share(source) } : source
    this.#stream = open(shared)
    this.sent = this.#follow((error) => reopen(error, shared))
    // Awaiting `sent` is optional, and a stream that is over ignores errors in its source's cleanup.
    this.sent.finally(() => this.#hasReadSource || this.#chunks?.return?.()).catch(() => {})
  }

  cancel(reason?: string): void {
    this.#isCanceled = true
    this.#stream.cancel(reason)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<Uint8Array>> {
    const isRetried = this.#isRetried
    return this.#currentReader()
      .next()
      .catch(async (error) => {
        if (await isRetried) return this.next()
        throw error
      })
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    this.#isCanceled = true
    await this.#currentReader().return?.()
    return { done: true, value: undefined }
  }

  #currentReader(): AsyncIterator<Uint8Array> {
    this.#reader ??= this.#stream[Symbol.asyncIterator]()
    return this.#reader
  }

  #follow(reopen: (error: unknown) => MessageStream | undefined): Promise<void> {
    let { sent } = this.#stream
    this.#isRetried = sent.then(
      () => false,
      (error) => {
        const next = this.#isCanceled || this.#hasReadSource ? undefined : reopen(error)
        if (next === undefined) return false
        this.#stream = next
        this.#reader = undefined
        sent = this.#follow(reopen)
        return true
      },
    )
    return this.#isRetried.then(() => sent)
  }

  /** An attempt cannot close a source that it has not read. */
  #share(source: AsyncIterable<Payload>): AsyncIterator<Payload> {
    this.#chunks ??= iteratorOf(source, false)
    const chunks = this.#chunks
    return {
      next: () => {
        this.#hasReadSource = true
        return chunks.next()
      },
      return: async () => {
        if (this.#hasReadSource) await chunks.return?.()
        return { done: true, value: undefined }
      },
    }
  }
}
