/** The stream that the application gets. Its state refers to the whole node, which a log of it must not show. */
import type { MessageStream } from '../types.js'

export class StreamHandle implements MessageStream {
  readonly #stream: MessageStream

  constructor(stream: MessageStream) {
    this.#stream = stream
  }

  get sent(): Promise<void> {
    return this.#stream.sent
  }

  cancel(reason?: string): void {
    this.#stream.cancel(reason)
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return this.#stream[Symbol.asyncIterator]()
  }
}
