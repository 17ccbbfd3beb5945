/** The rules that keep a call from ending well without the result of its handler. */
import { types } from 'node:util'
import { SkeinError } from '../../errors.js'
import { isBytes, isThenable } from '../bytes.js'

export type Source<Value = unknown> = AsyncIterable<Value> | (Iterable<Value> & object)

/** Bytes are iterable, but are one value. */
export function isSource(value: unknown): value is Source {
  if (typeof value !== 'object' || value === null || isBytes(value)) return false
  return Symbol.asyncIterator in value || Symbol.iterator in value
}

/** Returns the responses in the awaited result of a stream handler. Throws for any other value. */
export function responsesOf(topic: string, result: unknown): Source {
  if (isSource(result)) return result
  if (isUnsent(result)) throw unsentResult(topic)
  return []
}

/** Whether a stream handler or its iterator has ended with a value, as a generator does after `return total`. */
export function isUnsent(returned: unknown): boolean {
  return returned !== undefined && returned !== null
}

export function unsentResult(topic: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `the stream handler of ${JSON.stringify(topic)} returned a value, which was not sent. Write it as async function*, and yield each response`,
  )
}

/** Keeps the value with which an iterator ends, which `for await` discards. It adds no promise to a step. */
export function watchEnd<Value>(source: Source<Value>): {
  values: Source<Value>
  returned(): Promise<unknown>
} {
  const key = Symbol.asyncIterator in source ? Symbol.asyncIterator : Symbol.iterator
  const iterator: Iterator<Value> | AsyncIterator<Value> = Object(source)[key]()
  let step: ReturnType<typeof iterator.next> | undefined
  const next = () => {
    step = iterator.next()
    return step
  }
  const values = { [key]: () => ({ next, return: iterator.return?.bind(iterator) }) }
  return { values: values as unknown as Source<Value>, returned: async () => (await step)?.value }
}

/** Yields the responses in the result of a stream handler, which may be a promise. */
export async function* yieldResponses(topic: string, result: unknown): AsyncGenerator<unknown> {
  if (isUnsent(yield* responsesOf(topic, await result))) throw unsentResult(topic)
}

/** Makes a handler's generator throw if it ends with a value, which an interceptor's own generator would discard. */
export function withCheckedEnd(topic: string, result: unknown): unknown {
  if (types.isGeneratorObject(result)) return yieldResponses(topic, result)
  if (isSource(result) || !isThenable(result)) return result
  return Promise.resolve(result).then((late) => withCheckedEnd(topic, late))
}

/** Closes a source that nobody will read. A `Readable` ignores `return()` before its first step. */
export async function discard(source: Source): Promise<void> {
  for await (const _ of source) break
}
