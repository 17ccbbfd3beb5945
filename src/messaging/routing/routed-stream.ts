/**
 * The attempts of one routed stream. It can move to another member after a refusal, because only an accepted stream
 * reads its source.
 */
import { isSkeinError } from '../../base/errors.js'
import type { Payload } from '../bytes.js'
import { iteratorOf } from '../dispatch/sources.js'
import { reopenAfter } from '../streams/held-stream.js'
import { isAsyncIterable, type OpenOptions } from '../streams/stream.js'
import { VALUE_STEPS } from '../streams/value-writing.js'
import type { MessageStream } from '../types.js'
import type { Attempt } from './attempts.js'
import {
  mayRetry,
  newerList,
  nextForRequest,
  type Routing,
  recordFailure,
  startsOver,
  withOneMember,
} from './retries.js'
import type { Routee } from './routee.js'
import { type Outcome, outcomeOf, type TypeHealth } from './type-health.js'

type Source = AsyncIterable<Payload> | undefined

/** What all attempts have in common. */
interface StreamCall {
  readonly topic: string
  readonly options: OpenOptions
  readonly key: string | undefined
  /** Undefined without a timeout. */
  readonly endMs: number | undefined
}

export class RoutedStream implements MessageStream {
  readonly sent: Promise<void>
  readonly #routing: Routing
  readonly #call: StreamCall
  /** The caller's source, as each attempt gets it. */
  readonly #source: Source
  readonly #startedMs: number
  readonly #health: TypeHealth
  readonly #failed: Attempt[] = []
  /** The member of the attempt under way. A failure without one is the outcome of a wait, and is final. */
  #routee: Routee | undefined
  #stream: MessageStream
  /** Resolves once it is known whether another attempt follows the current one. */
  #isRetried!: Promise<boolean>
  #reader: AsyncIterator<Uint8Array> | undefined
  #chunks: AsyncIterator<Payload> | undefined
  #hasReadSource = false
  #isCanceled = false

  /** Opens the first attempt, or throws. */
  constructor(routing: Routing, call: StreamCall, source: Source) {
    const { topic, key } = call
    this.#routing = routing
    this.#call = call
    this.#source = isAsyncIterable(source) ? { [Symbol.asyncIterator]: () => this.#share(source) } : source
    this.#startedMs = routing.ports.nowMs()
    this.#health = routing.pool.streams.use(topic, this.#startedMs)
    this.#stream = withOneMember(routing, topic, key, this.#health, this.#startedMs, (to) => this.#open(to))
    this.sent = this.#follow()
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

  #open(routee: Routee): MessageStream {
    const { ports } = this.#routing
    const { topic, options, endMs } = this.#call
    const timeoutMs = endMs === undefined ? undefined : Math.max(1, endMs - ports.nowMs())
    const stream = ports.linkTo(routee.member, topic).stream(topic, this.#source, { ...options, timeoutMs })
    const note = (outcome: Outcome) => this.#health.note(routee, outcome, this.#startedMs, ports.nowMs())
    this.#routee = routee
    stream.sent.then(
      () => note('success'),
      (error) => note(outcomeOf(error)),
    )
    return stream
  }

  /** Returns the outcome of the current attempt, or of those that replace it. */
  #follow(): Promise<void> {
    let { sent } = this.#stream
    this.#isRetried = sent.then(
      () => false,
      (error) => {
        const next = this.#isCanceled || this.#hasReadSource ? undefined : this.#afterFailure(error)
        if (next === undefined) return false
        this.#stream = next
        this.#reader = undefined
        sent = this.#follow()
        return true
      },
    )
    return this.#isRetried.then(() => sent)
  }

  /** Records a failed attempt, and returns the next one if there is to be one. */
  #afterFailure(error: unknown): MessageStream | undefined {
    const routee = this.#routee
    if (routee === undefined) return undefined
    const attempt = { routee, member: routee.member, error }
    this.#failed.push(attempt)
    this.#routee = undefined
    if (!isRefused(error)) return this.#reopen(error)
    recordFailure(this.#routing, attempt)
    const { topic, options, endMs = Number.POSITIVE_INFINITY } = this.#call
    const listed = newerList(this.#routing, this.#failed, endMs, options.signal)
    if (listed === undefined) return this.#reopen(error)
    return reopenAfter(listed, topic, options.signal, error, () => this.#reopen(error))
  }

  #reopen(error: unknown): MessageStream | undefined {
    const routing = this.#routing
    const { topic, options, endMs } = this.#call
    const hold = (open: () => MessageStream) => routing.gate!.held.stream(topic, options, open, endMs)
    if (startsOver(routing, error)) return hold(() => new RoutedStream(routing, this.#call, this.#source))
    if (!isRefused(error)) return undefined
    if (routing.gate?.isPending !== true || !mayRetry(routing, this.#failed, options, this.#health))
      return this.#retry()
    // Like a request, it waits for an instance that is being found.
    return hold(() => {
      const stream = this.#retry()
      if (stream === undefined) throw error
      return stream
    })
  }

  #retry(): MessageStream | undefined {
    const { options, key } = this.#call
    const next = nextForRequest(this.#routing, this.#failed, options, key, this.#health)
    return next && this.#open(next)
  }

  /** An attempt cannot close a source that it has not read. */
  #share(source: AsyncIterable<Payload>): AsyncIterator<Payload> {
    this.#chunks ??= iteratorOf(source, false)
    const chunks = this.#chunks
    const shared: AsyncIterator<Payload> = {
      next: () => {
        this.#hasReadSource = true
        return chunks.next()
      },
      return: async () => {
        if (this.#hasReadSource) await chunks.return?.()
        return { done: true, value: undefined }
      },
    }
    const steps = VALUE_STEPS.get(chunks)
    if (steps === undefined) return shared
    const next = () => {
      this.#hasReadSource = true
      return steps.next()
    }
    VALUE_STEPS.set(shared, { next, encode: steps.encode })
    return shared
  }
}

/** Whether another member may get the stream, because this one has refused it or has never seen it. */
function isRefused(error: unknown): boolean {
  if (!isSkeinError(error) || error.maybeHandled !== false) return false
  return error.code === 'ERR_SKEIN_NO_HANDLER' || error.code === 'ERR_SKEIN_UNREACHABLE'
}
