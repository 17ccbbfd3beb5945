/** The iterators at the two ends of a stream of values keep the rules of a generator, without its cost. */
import { createHook } from 'node:async_hooks'
import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { ValueChunks } from '../../../src/messaging/codecs/value-chunks.js'
import { ValueReader } from '../../../src/messaging/codecs/value-reader.js'
import { chunkOf } from '../../../src/messaging/streams/value-writing.js'
import { message } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'
import { all } from '../codecs/codec-support.js'

const FRAMING = { codecName: 'test', topic: 't', bytesMax: 100 }
const DONE = { done: true, value: undefined }
const step = (value: unknown) => ({ done: false, value })

/** Yields the items, and records its cleanup. */
function sourceOf<T>(items: readonly T[]) {
  const state = { isClosed: false }
  async function* values() {
    try {
      yield* items
    } finally {
      state.isClosed = true
    }
  }
  return Object.assign(state, { values: values() })
}

function readerOf(chunks: AsyncIterable<Uint8Array>, read: (text: string) => unknown) {
  const decode = (bytes: Uint8Array, from: number, to: number) =>
    read(Buffer.from(bytes.subarray(from, to)).toString())
  return new ValueReader(FRAMING, chunks, decode, 'atOnce')
}

const chunk = (...texts: string[]) => Buffer.concat(texts.map((text) => chunkOf(text)))

describe('a reader of values', () => {
  it('closes its stream at the end of `await using`', async () => {
    const source = sourceOf([chunk('a'), chunk('b')])
    {
      await using reader = readerOf(source.values, (text) => text)
      expect(await reader.next()).toEqual(step('a'))
    }
    expect(source.isClosed).toBe(true)
  })

  it('answers overlapping calls in order, also if some values are validated later', async () => {
    const { values } = sourceOf([chunk('a', 'late', 'b'), chunk('', 'c')])
    const reader = readerOf(values, (text) => (text === 'late' ? Promise.resolve().then(() => text) : text))
    const steps = [await reader.next(), ...(await Promise.all([1, 2, 3, 4, 5, 6].map(() => reader.next())))]
    expect(steps).toEqual([...['a', 'late', 'b', '', 'c'].map(step), DONE, DONE])
  })

  it.each([
    ['first', ['bad', 'a']],
    ['later', ['a', 'bad', 'b']],
  ])('closes the stream if a %s value is invalid, and then ends', async (_, texts) => {
    const source = sourceOf([chunk(...texts), chunk('c')])
    const reader = readerOf(source.values, (text) => JSON.parse(text === 'bad' ? '{' : '1'))
    await expect(all(reader)).rejects.toThrow(SyntaxError)
    expect([source.isClosed, await reader.next()]).toEqual([true, DONE])
  })

  it('yields no buffered value after return()', async () => {
    const source = sourceOf([chunk('a', 'b')])
    const reader = readerOf(source.values, (text) => text)
    await reader.next()
    expect(await Promise.all([reader.return(), reader.next()])).toEqual([DONE, DONE])
    expect(source.isClosed).toBe(true)
  })
})

describe('the chunks of values', () => {
  it('answer overlapping calls in order, and await the promises in an array', async () => {
    const chunks = new ValueChunks(FRAMING, String, [Promise.resolve('a'), 'b'], 'opener')
    const steps = await Promise.all([1, 2, 3, 4].map(() => chunks.next()))
    expect(steps).toEqual([step(chunk('a')), step(chunk('b')), DONE, DONE])
  })

  it('count bytes against the limit, and close their source at a value above it', async () => {
    const source = sourceOf(['x'.repeat(100), 'é'.repeat(51), 'x'])
    const chunks = new ValueChunks(FRAMING, String, source.values, 'handler')
    expect((await chunks.next()).value).toHaveLength(104)
    await expect(chunks.next()).rejects.toThrow('a value of 102 bytes exceeds')
    expect([source.isClosed, await chunks.next()]).toEqual([true, DONE])
  })
})

describe('a stream of values', () => {
  async function start() {
    const test = await testCluster(2, (at) => ({ roles: at === 1 ? ['service'] : [] }))
    onTestFinished(() => test.close())
    return { test, router: test.nodes[0]!.router('service'), service: test.nodes[1]! }
  }

  it('carries texts of any size and width in both directions, across frames and windows', async () => {
    const { test, router, service } = await start()
    const echo = message<string, string>('echo', { stream: 'bidi' })
    service.handleStream(echo, (texts) => texts)
    const lengths = [0, 1, 253, 254, 255, 1400, 4096, 21_844, 21_845, 65_530, 65_531]
    const texts = ['x', 'é', '€', '😀'].flatMap((sign) => lengths.map((length) => sign.repeat(length)))
    const echoed = await test.advanceUntil(all(router.stream(echo, texts)))
    expect(echoed.map((text, at) => text === texts[at])).toEqual(texts.map(() => true))
  })

  it.each([1, 3])(
    'keeps the order of short values in %i streams, through many windows, up to an error',
    async (count) => {
      const { test, router, service } = await start()
      const feed = message<number, string>('feed', { stream: 'server' })
      const VALUES = 12_000
      // Mostly ASCII, with a rare wide character and a rare long text.
      const textOf = (stream: number, at: number) =>
        `${stream} ${at} `.padEnd(at % 997 === 0 ? 300 : (at * 7) % 250, at % 211 === 0 ? '€' : 'x')
      service.handleStream(feed, async function* (stream) {
        for (let at = 0; at < VALUES; at++) yield textOf(stream, at)
        throw new Error('a deliberate failure')
      })
      const read = async (stream: number) => {
        let at = 0
        const reading = async () => {
          for await (const text of router.stream(feed, stream)) if (text === textOf(stream, at)) at++
        }
        await expect(reading()).rejects.toMatchObject({ code: 'ERR_SKEIN_REMOTE_ERROR' })
        return at
      }
      const streams = Array.from({ length: count }, (_, stream) => read(stream))
      expect(await test.advanceUntil(Promise.all(streams))).toEqual(streams.map(() => VALUES))
    },
  )

  it('sends its short values while the handler waits for the next', async () => {
    const { test, router, service } = await start()
    const feed = message<void, number>('feed', { stream: 'server' })
    service.handleStream(feed, async function* (_, { signal }) {
      yield* [1, 2, 3]
      await once(signal, 'abort')
    })
    const reading = async () => {
      for await (const value of router.stream(feed)) if (value === 3) return value
      return 0
    }
    expect(await test.advanceUntil(reading())).toBe(3)
  })

  it('creates few promises beyond those of the handler and the loop', async () => {
    const { test, router, service } = await start()
    const feed = message<number, number>('feed', { stream: 'server' })
    async function* numbers(count: number) {
      for (let at = 0; at < count; at++) yield at
    }
    service.handleStream(feed, numbers)
    const promisesPerValue = async (values: () => AsyncIterable<number>) => {
      let promises = 0
      const hook = createHook({ init: (_, type) => void (type === 'PROMISE' && promises++) }).enable()
      const { length } = await test.advanceUntil(all(values())).finally(() => hook.disable())
      return promises / length
    }
    const local = await promisesPerValue(() => numbers(10_000))
    // The sender's await and the reader's step are one promise each.
    expect(await promisesPerValue(() => router.stream(feed, 10_000))).toBeLessThan(local + 3)
  })
})
