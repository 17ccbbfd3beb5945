/**
 * Reads the values in a stream of chunks. It behaves like a generator around a `for await` loop, so a value that cannot
 * be read closes the stream. Speed: a generator would cost several promises per value.
 */
import { isThenable } from '../bytes.js'
import type { LoopPace } from '../dispatch/loop-pace.js'
import { DONE } from '../dispatch/sources.js'
import { IncomingHalf } from '../streams/incoming.js'
import { type Framing, type ReadValue, ValueFinder } from './value-framing.js'

/** What `return()` does: close the stream at once, even while a step waits, or only after the earlier steps. */
type Leaving = 'atOnce' | 'inOrder'

export class ValueReader<T> implements AsyncIterableIterator<T> {
  readonly #stream: AsyncIterable<Uint8Array>
  readonly #read: ReadValue<T | PromiseLike<T>>
  readonly #leaving: Leaving
  readonly #queue = new StepQueue()
  /** Undefined once the iteration is over. */
  #values: ValueFinder | undefined
  #chunks: AsyncIterator<Uint8Array> | undefined
  /** One chunk can hold thousands of values, so the reader also yields to the event loop between values. */
  #pace: LoopPace | undefined
  /** `return()` has closed the stream, perhaps within a value. */
  #hasLeft = false

  /** `read` throws its own errors. Those of the framing are `CodecError`s. */
  constructor(
    framing: Framing,
    stream: AsyncIterable<Uint8Array>,
    read: ReadValue<T | PromiseLike<T>>,
    leaving: Leaving,
  ) {
    this.#values = new ValueFinder(framing)
    this.#stream = stream
    this.#read = read
    this.#leaving = leaving
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<T>> {
    if (this.#queue.size > 0 || this.#values?.find() !== true || this.#pace?.pause() !== undefined)
      return this.#queue.add(this.#step)
    const value = this.#take()
    return isThenable(value) ? this.#stepWith(value) : Promise.resolve({ done: false, value: value as T })
  }

  async return(): Promise<IteratorResult<T>> {
    this.#hasLeft = this.#leaving === 'atOnce'
    const closed = this.#hasLeft ? this.#open().return?.() : undefined
    const leave = () => this.#close().finally(() => this.#queue.finish())
    await Promise.all([closed, this.#queue.add(leave)])
    return DONE
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  /** A step that must wait: for earlier steps, for a chunk, or for its turn. */
  readonly #step = async (): Promise<IteratorResult<T>> => {
    const values = this.#values
    try {
      if (values === undefined) return DONE
      while (!values.find()) {
        const chunk = await this.#open().next()
        if (chunk.done) return this.#end(values)
        values.add(chunk.value)
      }
      const pause = this.#pace?.pause()
      if (pause !== undefined) await pause
      const value = this.#take()
      return isThenable(value) ? await this.#settle(value) : { done: false, value: value as T }
    } catch (error) {
      this.#values = undefined
      throw error
    } finally {
      this.#queue.finish()
    }
  }

  /** A step that must wait for an asynchronous schema, or that has failed. */
  #stepWith(value: T | PromiseLike<T>): Promise<IteratorResult<T>> {
    return this.#queue.add(() => this.#settle(value).finally(() => this.#queue.finish()))
  }

  #take(): T | PromiseLike<T> {
    try {
      return this.#values!.take(this.#read)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async #settle(value: T | PromiseLike<T>): Promise<IteratorResult<T>> {
    try {
      return { done: false, value: await value }
    } catch (error) {
      await this.#close().catch(() => {})
      throw error
    }
  }

  #open(): AsyncIterator<Uint8Array> {
    this.#chunks ??= this.#stream[Symbol.asyncIterator]()
    if (this.#chunks instanceof IncomingHalf) this.#pace = this.#chunks.pace
    return this.#chunks
  }

  #end(values: ValueFinder): IteratorResult<T> {
    this.#values = undefined
    if (!this.#hasLeft) values.end()
    return DONE
  }

  async #close(): Promise<void> {
    if (this.#values === undefined) return
    this.#values = undefined
    if (!this.#hasLeft) await this.#chunks?.return?.()
  }
}

/** Runs the steps of an async iterator one after another, as a generator does with calls that overlap. */
export class StepQueue {
  /** The steps that run or wait. */
  size = 0
  #last: Promise<unknown> | undefined

  /** Starts `step` at once if no other is unfinished. It must call `finish` as its last action. */
  add<T>(step: () => Promise<T>): Promise<T> {
    const result = this.size++ === 0 ? step() : this.#last!.then(step, step)
    this.#last = this.size === 0 ? undefined : result
    return result
  }

  finish(): void {
    if (--this.size === 0) this.#last = undefined
  }
}
