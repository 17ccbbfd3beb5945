/** Declared streams between transports, in virtual time. The contract of callers has the common cases. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { sleep } from '../../../src/base/time/delays.js'
import { type MessageContext, message } from '../../../src/node/index.js'
import { codeOf, errorOf } from '../../support/errors.js'
import { addressOf, Directory, World } from '../instances/world.js'

const count = message('count', { input: z.object({ to: z.number() }), output: z.number(), stream: 'server' })
const chat = message<string, string>('chat', { stream: 'bidi' })
const forever = new Promise<never>(() => {})

async function start() {
  const world = new World()
  const [server, caller] = [await world.start({ listen: addressOf('a') }), await world.start()]
  const contexts: MessageContext[] = []
  server.handleStream(count, async function* ({ to }, context) {
    contexts.push(context)
    for (let at = 1; at <= to; at++) yield at
    if (to === 0) await forever
  })
  const list = <T>(values: AsyncIterable<T>) => world.settle(collect(values), 120_000)
  return { world, server, caller, peer: caller.peer(server.address), contexts, list }
}

async function collect<T>(values: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const value of values) all.push(value)
  return all
}

describe('the values of a stream', () => {
  it('keep characters of every width, in small and large values', async () => {
    const { server, peer, list } = await start()
    const texts = ['', 'aé€😀', '\ud800', 'é€😀'.repeat(20_000)]
    server.handleStream(chat, (incoming) => incoming)
    expect(await list(peer.stream(chat, texts))).toEqual(texts)
  })

  it('come from iterating a source that is also a thenable, such as a database query', async () => {
    const { server, peer, list } = await start()
    const query = <T>(values: AsyncIterable<T> | T[]) =>
      Object.assign(Promise.resolve('the result of awaiting it'), {
        async *[Symbol.asyncIterator]() {
          yield* values
        },
      })
    server.handleStream(chat, (incoming) => query(incoming))
    expect(await list(peer.stream(chat, query(['a', 'b'])))).toEqual(['a', 'b'])
  })
})

describe('a server stream', () => {
  it('sends the request as it was at the call', async () => {
    const { peer, list } = await start()
    const request = { to: 2 }
    const stream = peer.stream(count, request)
    request.to = 5
    expect(await list(stream)).toEqual([1, 2])
  })

  it('takes no request, or an array as one request', async () => {
    const { server, peer, list } = await start()
    const echo = message<number[] | void, unknown>('echo', { stream: 'server' })
    server.handleStream(echo, async (request) => [request ?? 'nothing'])
    expect(await list(peer.stream(echo))).toEqual(['nothing'])
    expect(await list(peer.stream(echo, [1, 2]))).toEqual([[1, 2]])
  })

  it('keeps an invalid request from its handler', async () => {
    const { peer, list, contexts } = await start()
    expect(await errorOf(list(peer.stream(count, { to: 'two' } as never)))).toMatchObject({
      code: 'ERR_SKEIN_INVALID_MESSAGE',
      maybeHandled: false,
      issues: [{ path: ['to'] }],
    })
    expect(contexts).toEqual([])
  })

  it('refuses a generator as its request', async () => {
    const { peer } = await start()
    for (const requests of [(function* () {})(), (async function* () {})()])
      expect((await errorOf(() => peer.stream(count, requests as never))).message).toMatch(/stream: 'bidi'/)
  })

  it('serves a caller with an undeclared type, if that sends exactly one value', async () => {
    const { peer, list } = await start()
    const undeclared = message('count')
    expect(await list(peer.stream(undeclared, [{ to: 2 }]))).toEqual([1, 2])
    for (const requests of [[], [{ to: 1 }, { to: 2 }]])
      expect((await errorOf(list(peer.stream(undeclared, requests)))).message).toMatch(/takes one request/)
  })
})

describe('a bidirectional stream', () => {
  it('ends with its handler, even if that has abandoned its iterator', async () => {
    const { world, server, peer, list } = await start()
    server.handleStream(chat, async function* (lines) {
      yield (await lines[Symbol.asyncIterator]().next()).value
    })
    const stream = peer.stream(
      chat,
      (async function* () {
        yield 'a'
        await forever
      })(),
    )
    expect(await list(stream)).toEqual(['a'])
    await world.settle(stream.sent)
  })

  it('fails if its handler returns a response instead of yielding it', async () => {
    const { server, peer, list } = await start()
    server.handleStream(chat, (async () => 'total') as never)
    expect((await errorOf(list(peer.stream(chat, ['a'])))).message).toMatch(/yield each response/)
  })
})

describe('a declared stream', () => {
  it('has no timeout by default', async () => {
    const { world, server, peer, list } = await start()
    server.handleStream(chat, async function* () {
      await sleep(world.time, 60_000)
      yield 'late'
    })
    expect(await list(peer.stream(chat))).toEqual(['late'])
  })

  it('times out at both ends, even if no cancellation arrives', async () => {
    const { world, server, caller, peer, contexts } = await start()
    const code = codeOf(collect(peer.stream(count, { to: 0 }, { timeoutMs: 1000 })))
    await world.until(() => contexts.length > 0)
    world.network.cut(caller.address, server.address)
    await world.run(900)
    expect([contexts[0]!.signal.aborted, await Promise.race([code, 'open'])]).toEqual([false, 'open'])
    await world.run(200)
    expect([contexts[0]!.signal.aborted, await Promise.race([code, 'open'])]).toEqual([
      true,
      'ERR_SKEIN_TIMEOUT',
    ])
  })

  it('times out for a slow reader, without its backlog of values', async () => {
    const { world, peer } = await start()
    let reads = 0
    const read = async () => {
      for await (const _ of peer.stream(count, { to: 1e9 }, { timeoutMs: 1000 })) {
        reads += 1
        await sleep(world.time, 300)
      }
    }
    expect(await world.settle(codeOf(read()))).toBe('ERR_SKEIN_TIMEOUT')
    expect(reads).toBe(4)
  })

  it('keeps a complete response past its timeout', async () => {
    const { world, peer, list } = await start()
    const stream = peer.stream(count, { to: 2 }, { timeoutMs: 1000 })
    await world.run(2000)
    expect(await list(stream)).toEqual([1, 2])
  })

  it('is canceled by a reader that leaves while it waits', async () => {
    const { world, peer, contexts } = await start()
    const reader = peer.stream(count, { to: 0 })[Symbol.asyncIterator]()
    const pending = reader.next()
    await world.until(() => contexts.length > 0)
    await world.settle(reader.return!())
    await world.until(() => contexts[0]!.signal.aborted)
    expect((await pending).done).toBe(true)
  })

  it('aborts the signal of its handler after `unreachableTimeoutMs` without its caller', async () => {
    const { world, server, contexts } = await start()
    const caller = await world.start({ listen: addressOf('b') })
    caller.stream(server.address, count, { to: 0 })
    await world.until(() => contexts.length > 0)
    world.network.crash(caller.address)
    await world.until(() => contexts[0]!.signal.aborted, 11_000)
  })

  it('sends nothing after the deadline of its parent', async () => {
    const { peer } = await start()
    const parent = { signal: new AbortController().signal, remainingMs: () => 0 }
    expect(await errorOf(() => peer.stream(count, { to: 1 }, { parent }))).toMatchObject({
      code: 'ERR_SKEIN_TIMEOUT',
      maybeHandled: false,
    })
  })

  it('keeps its options while it waits for an instance, and when it moves to another', async () => {
    const { world, caller, contexts, list } = await start()
    await world.start({ listen: addressOf('0-without-handler') })
    const router = caller.router(new Directory('0-without-handler', 'a'), { strategy: 'roundRobin' })
    const options = { headers: { user: '' } }
    for (const round of ['waits', 'moves']) {
      const streams = ['anna', 'dan'].map((user) => {
        options.headers.user = user
        return router.stream(count, { to: 1 }, options)
      })
      options.headers.user = 'nobody'
      for (const stream of streams) await list(stream)
      const users = contexts.splice(0).map(({ headers }) => headers['user'])
      expect(users.sort(), round).toEqual(['anna', 'dan'])
    }
  })

  it('waits for an instance within its timeout', async () => {
    const { world, caller, list } = await start()
    const directory = Object.assign(new Directory(), { fault: () => forever })
    const startedMs = world.time.nowMs()
    const error = await errorOf(list(caller.router(directory).stream(count, { to: 1 }, { timeoutMs: 300 })))
    expect([error.maybeHandled, Math.round(world.time.nowMs() - startedMs)]).toEqual([false, 300])
  })
})
