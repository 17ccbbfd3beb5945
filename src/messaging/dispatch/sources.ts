/**
 * Reads and closes the sources of streams. A generator passes `return()` on only between its steps, so a source behind
 * one would stay open while it is quiet. These functions close it at once.
 */
import type { Readable } from 'node:stream'

export type Source<Value = unknown> = AsyncIterable<Value> | (Iterable<Value> & object)

/** A function runs when the source is needed. A source is never awaited, because it may also be a thenable. */
export type LazySource<Value = unknown> = Source<Value> | (() => Promise<Source<Value>>)

export interface OpenSource<Value> {
  readonly isAsync: boolean
  /** For `for await`. It calls `next`. */
  readonly values: Source<Value>
  next(): IteratorResult<Value> | Promise<IteratorResult<Value>>
  /** The value with which the iterator has ended, which `for await` discards. */
  returned(): Promise<unknown>
  /** Idempotent. */
  close(): Promise<unknown>
}

export const DONE = { done: true, value: undefined } as const

/**
 * Returns an iterator whose `return()` also interrupts a step of a Node.js or web stream. Unless the stream `isOwned`,
 * it stays open if nothing has read it.
 */
export function iteratorOf<Value>(source: AsyncIterable<Value>, isOwned: boolean): AsyncIterator<Value> {
  const { getReader, destroy, pipe } = source as Partial<ReadableStream & Readable>
  if (typeof getReader === 'function') return ofWebStream(source as ReadableStream<Value>)
  const iterator = source[Symbol.asyncIterator]()
  if (typeof destroy !== 'function' || typeof pipe !== 'function') return iterator
  let mustDestroy = isOwned
  let isClosed = false
  // Destroying the stream fails the pending step.
  const onError = (error: unknown) => (isClosed ? DONE : Promise.reject(error))
  return {
    next: () => {
      mustDestroy = true
      return iterator.next().catch(onError)
    },
    return: async () => {
      isClosed = true
      // Before its first step, a stream has no listener for an error, such as that of a file which fails to open.
      if (mustDestroy) (source as Readable).on('error', () => {}).destroy()
      await iterator.return?.()
      return DONE
    },
  }
}

function ofWebStream<Value>(stream: ReadableStream<Value>): AsyncIterator<Value> {
  const reader = stream.getReader()
  return {
    next: () => reader.read() as Promise<IteratorResult<Value>>,
    return: () => reader.cancel().then(() => DONE),
  }
}

/** Speed: it adds no promise to a step. */
function openSource<Value>(source: Source<Value>): OpenSource<Value> {
  const isAsync = Symbol.asyncIterator in source
  const iterator = isAsync ? iteratorOf(source, true) : source[Symbol.iterator]()
  let step: ReturnType<typeof iterator.next> | undefined
  let closing: Promise<unknown> | undefined
  const next = () => {
    if (closing !== undefined) return DONE
    step = iterator.next()
    return step
  }
  const close = () => {
    closing ??= (async () => iterator.return?.())().then(() => DONE)
    return closing
  }
  const values = isAsync
    ? { [Symbol.asyncIterator]: () => ({ next, return: close }) }
    : { [Symbol.iterator]: () => ({ next, return: () => (closing ? DONE : (iterator.return?.() ?? DONE)) }) }
  return {
    isAsync,
    values: values as Source<Value>,
    next,
    returned: async () => (closing === undefined ? (await step)?.value : undefined),
    close,
  }
}

/** Closes a handler's source that nobody will read. */
export async function discard(source: Source): Promise<void> {
  await openSource(source).close()
}

/** Opens a source when it is first needed. */
export class SourceOnDemand<Value> {
  readonly #given: LazySource<Value>
  readonly #isOwned: boolean
  #opened: Promise<OpenSource<Value>> | undefined

  constructor(given: LazySource<Value>, isOwned: boolean) {
    this.#given = given
    this.#isOwned = isOwned
  }

  open(): Promise<OpenSource<Value>> {
    const given = this.#given
    this.#opened ??= (async () => openSource(typeof given === 'function' ? await given() : given))()
    return this.#opened
  }

  /** Ends once the source has closed. One that nothing has opened stays as it is, unless it `isOwned`. */
  close(): Promise<unknown> | undefined {
    const close = (source: OpenSource<Value>) => source.close()
    // The first step reports a source that has failed to open.
    if (this.#opened !== undefined) return this.#opened.then(close, () => {})
    return this.#isOwned ? this.open().then(close) : undefined
  }
}
