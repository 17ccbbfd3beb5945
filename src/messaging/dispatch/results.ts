/** The rules that keep a call from ending well without the result of its handler. */
import { types } from 'node:util'
import { SkeinError } from '../../base/errors.js'
import { isBytes, isThenable } from '../bytes.js'
import { DONE, type Source, SourceOnDemand } from './sources.js'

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

/** Yields the responses in the result of a stream handler, which may be a promise. */
export function yieldResponses(topic: string, result: unknown): AsyncIterableIterator<unknown> {
  const given =
    isSource(result) && !isThenable(result) ? result : async () => responsesOf(topic, await result)
  const source = new SourceOnDemand(given, true)
  const generator = (async function* () {
    const { values, returned } = await source.open()
    yield* values
    if (isUnsent(await returned())) throw unsentResult(topic)
  })()
  const iterator: AsyncIterableIterator<unknown> = {
    [Symbol.asyncIterator]: () => iterator,
    next: () => generator.next(),
    return: () => Promise.all([source.close(), generator.return()]).then(() => DONE),
  }
  return iterator
}

/** Makes a handler's generator throw if it ends with a value, which an interceptor's own generator would discard. */
export function withCheckedEnd(topic: string, result: unknown): unknown {
  if (types.isGeneratorObject(result)) return yieldResponses(topic, result)
  if (isSource(result) || !isThenable(result)) return result
  return Promise.resolve(result).then((late) => withCheckedEnd(topic, late))
}
