/**
 * Turns a source of values into a source of chunks, one for each value. It behaves like a generator around a
 * `for await` loop, but `return()` reaches the source at once. Speed: a generator would cost several promises per value.
 */
import type { NowOrLater } from '../../base/platform/now-or-later.js'
import { isThenable, type Payload } from '../bytes.js'
import { isUnsent, unsentResult } from '../dispatch/results.js'
import { DONE, type LazySource, type OpenSource, SourceOnDemand } from '../dispatch/sources.js'
import { chunkOf, VALUE_STEPS } from '../streams/value-writing.js'
import { type Framing, withinLimit } from './value-framing.js'
import { StepQueue } from './value-reader.js'

/** Whose values they are. A `lazyHandler` starts only when its first value is wanted. */
export type Origin = 'opener' | 'handler' | 'lazyHandler'

export class ValueChunks implements AsyncIterableIterator<Uint8Array> {
  readonly #framing: Framing
  readonly #encodeValue: (value: unknown) => NowOrLater<Payload>
  readonly #origin: Origin
  readonly #allocate: ((size: number) => Uint8Array) | undefined
  readonly #onDemand: SourceOnDemand<unknown>
  readonly #queue = new StepQueue()
  #source: OpenSource<unknown> | undefined
  /** The latest step of the source, for which `return()` waits. */
  #step: unknown
  #isOver = false

  /** For `allocate`, see `chunkOf`. */
  constructor(
    framing: Framing,
    encode: (value: unknown) => NowOrLater<Payload>,
    values: LazySource,
    origin: Origin,
    allocate?: (size: number) => Uint8Array,
  ) {
    this.#framing = framing
    this.#encodeValue = encode
    this.#origin = origin
    this.#allocate = allocate
    this.#onDemand = new SourceOnDemand(values, origin === 'handler')
    VALUE_STEPS.set(this, { next: () => this.#nextStep(), encode: (step) => this.#encode(step) })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<Uint8Array>> {
    return this.#queue.add(this.#nextChunk)
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    this.#isOver = true
    await Promise.all([this.#onDemand.close(), Promise.allSettled([this.#step])])
    return DONE
  }

  readonly #nextChunk = async (): Promise<IteratorResult<Uint8Array>> => {
    try {
      const encoded = this.#encode(await this.#nextStep())
      const payload = encoded instanceof Promise ? await encoded : encoded
      return payload === undefined ? DONE : { done: false, value: chunkOf(payload, this.#allocate) }
    } catch (error) {
      this.#isOver = true
      throw error
    } finally {
      this.#queue.finish()
    }
  }

  #nextStep(): NowOrLater<IteratorResult<unknown>> {
    if (this.#isOver) return DONE
    const step = this.#source === undefined ? this.#firstStep() : this.#source.next()
    this.#step = step
    return step
  }

  async #firstStep(): Promise<IteratorResult<unknown>> {
    this.#source = await this.#onDemand.open()
    return this.#source.next()
  }

  #encode(step: IteratorResult<unknown>): NowOrLater<Payload | undefined> {
    if (typeof step !== 'object') throw new TypeError(`Iterator result ${String(step)} is not an object`)
    if (step.done) return this.#end()
    const { value } = step
    try {
      // As in `for await`, a synchronous source may contain promises.
      const payload =
        !this.#source!.isAsync && isThenable(value)
          ? Promise.resolve(value).then(this.#encodeValue)
          : this.#encodeValue(value)
      return payload instanceof Promise ? this.#encodeLater(payload) : withinLimit(this.#framing, payload)
    } catch (error) {
      return this.#fail(error)
    }
  }

  async #encodeLater(payload: Promise<Payload>): Promise<Payload> {
    try {
      return withinLimit(this.#framing, await payload)
    } catch (error) {
      return this.#fail(error)
    }
  }

  async #end(): Promise<undefined> {
    if (this.#isOver) return
    this.#isOver = true
    if (this.#origin !== 'opener' && isUnsent(await this.#source!.returned()))
      throw unsentResult(this.#framing.topic)
  }

  /** A value cannot be sent. That error hides one from the cleanup of the source. */
  async #fail(error: unknown): Promise<never> {
    await this.#source!.close().catch(() => {})
    throw error
  }
}
