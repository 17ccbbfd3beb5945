/** Stream failures, and the errors that each end sees. */
import { getEventListeners } from 'node:events'
import { describe, expect, it } from 'vitest'
import type { StreamHandler } from '../../../src/messaging/messaging.js'
import { errorOf } from '../../support/errors.js'
import { addEndpoint, bytesOf, eventsOf, textOf } from '../endpoint-world.js'
import { collect, handle, pair, Source, source } from './stream-support.js'

describe('a handler that fails', () => {
  const throwing: Record<string, StreamHandler> = {
    'at once': () => {
      throw new Error('no luck')
    },
    'as a promise': async () => {
      throw new Error('no luck')
    },
    // biome-ignore lint/correctness/useYield: it fails before.
    'as a generator': async function* () {
      throw new Error('no luck')
    },
    'by what is no iterator': () => ({
      [Symbol.asyncIterator]: () => {
        throw new Error('no luck')
      },
    }),
  }
  it.each(Object.keys(throwing))('%s fails both directions with its message', async (how) => {
    const { world, a, b } = pair()
    handle(b, 't', throwing[how]!)
    const given = new Source([bytesOf('a')], true)
    const stream = a.to(b).stream('t', given)
    const error = await errorOf(world.settle(collect(stream)))
    expect(error.code).toBe('ERR_SKEIN_REMOTE_ERROR')
    expect(error.message).toContain('no luck')
    expect(await errorOf(stream.sent)).toBe(error)
    expect(eventsOf(b, 'handlerFailed')).toMatchObject([{ topic: 't', error: { message: 'no luck' } }])
    expect(b.endpoint.counters.handlersFailed).toBe(1)
    // The source was closed.
    expect(given.returned).toBe(1)
  })

  it('with an unprintable value is still reported', async () => {
    const { world, a, b } = pair()
    handle(b, 't', async () => {
      throw Object.create(null)
    })
    const error = await errorOf(world.settle(collect(a.to(b).stream('t'))))
    expect(error.code).toBe('ERR_SKEIN_REMOTE_ERROR')
    expect(b.endpoint.counters.handlersFailed).toBe(1)
  })

  it('still delivers its earlier chunks', async () => {
    const { world, a, b } = pair()
    handle(b, 't', async function* () {
      yield bytesOf('half')
      throw new Error('no luck')
    })
    const stream = a.to(b).stream('t')
    await world.pass(100)
    const reader = stream[Symbol.asyncIterator]()
    expect(textOf((await reader.next()).value)).toBe('half')
    expect((await errorOf(reader.next())).code).toBe('ERR_SKEIN_REMOTE_ERROR')
    expect((await errorOf(reader.next())).code).toBe('ERR_SKEIN_REMOTE_ERROR')
  })

  it('is not reported if it only rethrows the stream error', async () => {
    const { world, a, b } = pair()
    handle(b, 'same', async (incoming) => void (await collect(incoming)))
    handle(b, 'other', async (incoming) => {
      await collect(incoming).catch(() => {
        throw new Error('a bug of its own')
      })
    })
    for (const topic of ['same', 'other']) {
      const stream = a.to(b).stream(topic, new Source([], true))
      await world.pass(10)
      stream.cancel()
    }
    await world.pass(10)
    expect(eventsOf(b, 'handlerFailed')).toMatchObject([{ topic: 'other' }])
  })
})

describe('data received before a stream failed', () => {
  it('remains readable', async () => {
    const { world, a, b } = pair()
    handle(b, 't', (incoming) => {
      void collect(incoming).catch(() => {})
      return source('all', ' of it')
    })
    const thrown = new Error('disk is gone')
    const stream = a.to(b).stream('t', {
      [Symbol.asyncIterator]: () => ({
        next: () => new Promise((_, reject) => world.clock.schedule(100, () => reject(thrown))),
      }),
    })
    expect(await errorOf(world.settle(stream.sent))).toBe(thrown)
    expect(await collect(stream)).toBe('all of it')
  })

  it('is discarded by a local cancel', async () => {
    const { world, a, b } = pair()
    handle(b, 't', () => new Source([bytesOf('waits')], true))
    const stream = a.to(b).stream('t')
    await world.pass(100)
    stream.cancel()
    const reader = stream[Symbol.asyncIterator]()
    expect((await errorOf(reader.next())).code).toBe('ERR_SKEIN_ABORTED')
  })
})

describe('a source that fails', () => {
  it('rejects `sent` with the same error and resets the other end', async () => {
    const { world, a, b } = pair()
    const handlerErrors: { code?: string; message: string }[] = []
    handle(b, 't', async (incoming, { signal }) => {
      await collect(incoming).catch((error) => handlerErrors.push(error))
      expect(signal.aborted).toBe(true)
    })
    const thrown = new Error('disk is gone')
    async function* broken() {
      yield bytesOf('a')
      throw thrown
    }
    const stream = a.to(b).stream('t', broken())
    expect(await errorOf(world.settle(stream.sent))).toBe(thrown)
    expect(await errorOf(collect(stream))).toBe(thrown)
    await world.pass(10)
    expect(handlerErrors).toMatchObject([{ code: 'ERR_SKEIN_STREAM_RESET' }])
    expect(handlerErrors[0]!.message).toContain('disk is gone')
    expect(a.endpoint.counters.handlersFailed + b.endpoint.counters.handlersFailed).toBe(0)
  })

  it.each([
    ['a number', 7],
    ['null', null],
    ['nothing', undefined],
  ])('by yielding %s gets an error that names the expected type', async (_, value) => {
    const { world, a, b } = pair()
    handle(b, 't', async (incoming) => void (await collect(incoming).catch(() => {})))
    const given = new Source([value as unknown as Uint8Array], true)
    const wrong = given[Symbol.asyncIterator]()
    const stream = a.to(b).stream('t', {
      [Symbol.asyncIterator]: () => ({
        ...wrong,
        next: async () => ({ done: false, value: value as unknown as Uint8Array }),
      }),
    })
    expect((await errorOf(world.settle(stream.sent))).code).toBe('ERR_SKEIN_INVALID_OPTION')
    expect(given.returned).toBe(1)
  })

  it('by returning nothing or throwing synchronously affects no other stream', async () => {
    const { world, a, b } = pair()
    handle(b, 't', async (incoming) => void (await collect(incoming).catch(() => {})))
    const nothing = { next: () => undefined as unknown as Promise<IteratorResult<Uint8Array>> }
    const throwing = {
      next: () => {
        throw new Error('at once')
      },
      return: () => {
        throw new Error('again')
      },
    }
    for (const iterator of [nothing, throwing]) {
      const stream = a.to(b).stream('t', { [Symbol.asyncIterator]: () => iterator })
      await errorOf(world.settle(stream.sent))
    }
    expect(await world.settle(a.to(b).stream('t').sent)).toBeUndefined()
  })

  it('by not being an AsyncIterable opens no stream', () => {
    const { a, b } = pair()
    const call = () => a.to(b).stream('t', [bytesOf('a')] as unknown as AsyncIterable<Uint8Array>)
    expect(call).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' }))
    expect(a.endpoint.counters.streamsOpened).toBe(0)
  })
})

describe('a stream is canceled', () => {
  it('by its signal', async () => {
    const { world, a, b } = pair()
    const handlerErrors: { code?: string }[] = []
    handle(
      b,
      't',
      async (incoming) => void (await collect(incoming).catch((error) => handlerErrors.push(error))),
    )
    const controller = new AbortController()
    const given = new Source([bytesOf('a')], true)
    const stream = a.to(b).stream('t', given, { signal: controller.signal })
    const all = collect(stream)
    await world.pass(10)
    controller.abort()
    expect((await errorOf(world.settle(all))).code).toBe('ERR_SKEIN_ABORTED')
    expect((await errorOf(stream.sent)).code).toBe('ERR_SKEIN_ABORTED')
    expect(given.returned).toBe(1)
    await world.pass(10)
    expect(handlerErrors).toMatchObject([{ code: 'ERR_SKEIN_STREAM_RESET' }])
  })

  it('by a signal that had fired before it was opened', () => {
    const { a, b } = pair()
    const given = source('a')
    const call = () => a.to(b).stream('t', given, { signal: AbortSignal.abort() })
    expect(call).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_ABORTED' }))
    expect(given.asked).toBe(0)
  })

  it('and its abort listener is removed when it ends', async () => {
    const { world, a, b } = pair()
    handle(b, 't', () => source('1'))
    const { signal } = new AbortController()
    const stream = a.to(b).stream('t', source('a'), { signal })
    expect(getEventListeners(signal, 'abort').length).toBe(1)
    await world.settle(collect(stream))
    await world.settle(stream.sent)
    expect(getEventListeners(signal, 'abort').length).toBe(0)
  })

  it('by `cancel`, whose reason reaches the other end', async () => {
    const { world, a, b } = pair()
    const handlerErrors: { code?: string; message: string }[] = []
    handle(
      b,
      't',
      async (incoming) => void (await collect(incoming).catch((error) => handlerErrors.push(error))),
    )
    const stream = a.to(b).stream('t', new Source([], true))
    const all = collect(stream)
    await world.pass(10)
    stream.cancel('enough is known')
    stream.cancel('twice')
    expect((await errorOf(world.settle(all))).code).toBe('ERR_SKEIN_ABORTED')
    await world.pass(10)
    expect(handlerErrors).toMatchObject([{ code: 'ERR_SKEIN_STREAM_RESET' }])
    expect(handlerErrors[0]!.message).toContain('enough is known')
    expect(a.endpoint.counters.streamsReset).toBe(1)
  })

  it('without effect if it has already ended', async () => {
    const { world, a, b } = pair()
    handle(b, 't', () => source('1'))
    const stream = a.to(b).stream('t', source('a'))
    await world.settle(stream.sent)
    await world.pass(10)
    stream.cancel()
    expect(await world.settle(collect(stream))).toBe('1')
    expect(a.endpoint.counters.streamsReset).toBe(0)
  })
})

describe('a stream with a peer that is', () => {
  /** Opens an active bidirectional stream and records the errors at both ends. */
  async function underWay() {
    const { world, a, b } = pair()
    const there: Promise<{ code?: string }>[] = []
    handle(b, 't', (incoming) => {
      there.push(errorOf(collect(incoming)))
      return new Source([bytesOf('1')], true)
    })
    const stream = a.to(b).stream('t', new Source([bytesOf('a')], true))
    const here = errorOf(collect(stream))
    await world.pass(100)
    return { world, a, b, stream, here, there }
  }

  it('quarantined fails at both ends', async () => {
    const { world, a, b, stream, here, there } = await underWay()
    a.endpoint.plane.end(a.to(b).association, 'quarantined')
    b.endpoint.plane.end(b.to(a).association, 'quarantined')
    expect((await world.settle(here)).code).toBe('ERR_SKEIN_QUARANTINED')
    expect((await errorOf(stream.sent)).code).toBe('ERR_SKEIN_QUARANTINED')
    expect((await world.settle(there[0]!)).code).toBe('ERR_SKEIN_QUARANTINED')
  })

  it('unreachable fails at both ends, even if idle', async () => {
    const { world, a, b, here, there } = await underWay()
    world.cut(a.node, b.node)
    expect((await world.settle(here)).code).toBe('ERR_SKEIN_UNREACHABLE')
    expect((await world.settle(there[0]!)).code).toBe('ERR_SKEIN_UNREACHABLE')
  })

  it('back before a dial fails continues without an error', async () => {
    const { world, a, b } = pair()
    const heard: string[] = []
    handle(b, 't', async (incoming) => {
      for await (const chunk of incoming) heard.push(textOf(chunk))
    })
    const given = new Source([bytesOf('a')], true)
    const stream = a.to(b).stream('t', given)
    await world.pass(100)
    world.cut(a.node, b.node)
    given.give(bytesOf('b'))
    world.heal(a.node, b.node)
    await world.pass(1000)
    given.finish()
    await world.settle(stream.sent)
    expect(heard).toEqual(['a', 'b'])
  })

  it('replaced by a new incarnation ends', async () => {
    const { world, b, here } = await underWay()
    world.crash(b.node)
    const next = addEndpoint(world, 1, {}, 1)
    handle(next, 't', () => source('new'))
    expect((await world.settle(here)).code).toBe('ERR_SKEIN_UNREACHABLE')
  })

  it('closed ends on both sides', async () => {
    const { world, a, b, here, there } = await underWay()
    let isClosed = false
    b.endpoint.plane.close(() => {
      isClosed = true
    })
    await world.pass(100)
    if (!isClosed) b.endpoint.plane.stop()
    expect((await world.settle(there[0]!)).code).toBe('ERR_SKEIN_CLOSED')
    world.crash(b.node)
    expect((await world.settle(here)).code).toBe('ERR_SKEIN_UNREACHABLE')
    expect(() => b.to(a).stream('t')).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_CLOSED' }))
  })

  it('reset before it learns of the stream runs, and is not kept there', async () => {
    const { world, a, b } = pair()
    handle(b, 't', async (incoming) => void (await collect(incoming)))
    a.endpoint.topics.handle('m', () => {})
    // This end has received something on the lane, and has sent nothing.
    b.to(a).send('m', bytesOf('x'), { lane: 'large' })
    await world.pass(200)
    world.cut(a.node, b.node)
    await world.pass(10)
    const stream = a.to(b).stream('t', new Source([], true))
    b.endpoint.plane.end(b.to(a).association, 'left')
    world.heal(a.node, b.node)
    await world.pass(1000)
    stream.cancel()
    await world.pass(1000)
    expect(b.endpoint.counters.streamsOpened).toBe(1)
    expect(b.to(a).association.large!.held).toBe(0)
  })

  it('reset ends on both sides and is not confused with new streams', async () => {
    const { world, a, b, here, there } = await underWay()
    // Only one end drops the association. The other notices on the next contact.
    a.endpoint.plane.end(a.to(b).association, 'left')
    expect((await world.settle(here)).code).toBe('ERR_SKEIN_UNREACHABLE')
    handle(b, 'u', () => source('new'))
    expect(await world.settle(collect(a.to(b).stream('u')))).toBe('new')
    expect((await world.settle(there[0]!)).code).toBe('ERR_SKEIN_UNREACHABLE')
    await world.pass(1000)
    expect(a.to(b).association.large!.held).toBe(0)
    expect(b.to(a).association.large!.held).toBe(0)
  })
})
