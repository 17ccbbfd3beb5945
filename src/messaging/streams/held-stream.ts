/** A stream that opens after a wait, as for an instance of a router or for the save of a unit. */
import { SkeinError } from '../../base/errors.js'
import { Deferred } from '../../base/time/deferred.js'
import { about } from '../failures.js'
import type { MessageStream } from '../types.js'

export class HeldStream implements MessageStream {
  readonly sent: Promise<void>
  readonly #reader: Promise<AsyncIterator<Uint8Array>>

  /** `stopWaiting` makes `opened` reject, unless the stream has opened. */
  constructor(
    private readonly opened: Promise<MessageStream>,
    private readonly stopWaiting: () => void,
  ) {
    this.sent = opened.then(({ sent }) => sent)
    this.#reader = opened.then((stream) => stream[Symbol.asyncIterator]())
    // Awaiting `sent` and reading are both optional.
    for (const promise of [this.sent, this.#reader]) promise.catch(() => {})
  }

  cancel(reason?: string): void {
    this.stopWaiting()
    this.opened.then(
      (stream) => stream.cancel(reason),
      () => {},
    )
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    return (await this.#reader).next()
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    this.stopWaiting()
    await (await this.#reader.catch(() => undefined))?.return?.()
    return { done: true, value: undefined }
  }
}

/** Calls `reopen` after `wait`. The stream fails with `refusal` if it has no further attempt. */
export function reopenAfter(
  wait: Promise<unknown>,
  topic: string,
  signal: AbortSignal | undefined,
  refusal: unknown,
  reopen: () => MessageStream | undefined,
): MessageStream {
  const canceled = new Deferred<void>()
  const isCanceled = Promise.race([canceled.promise.then(() => true), wait.then(() => false)])
  const opened = isCanceled.then((isOver) => {
    if (isOver || signal?.aborted === true) throw abortedError(topic)
    return reopen() ?? Promise.reject(refusal)
  })
  return new HeldStream(opened, () => canceled.resolve())
}

export function abortedError(topic: string): SkeinError {
  const text = `${JSON.stringify(topic)} was aborted while it waited for an instance; nothing was sent`
  return about(new SkeinError('ERR_SKEIN_ABORTED', text), undefined, topic, false)
}
