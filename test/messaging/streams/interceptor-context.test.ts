/** An interceptor's async context covers the whole stream handler. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { sleep } from '../../../src/base/time/delays.js'
import { type Interceptor, message } from '../../../src/node/index.js'
import { addressOf, World } from '../instances/world.js'

const storage = new AsyncLocalStorage<string>()
const current = () => storage.getStore() ?? 'nobody'

const INTERCEPTORS: Record<string, Interceptor> = {
  'returns next()': (call, next) => storage.run(call.headers['tenant']!, next),
  'returns nothing': (call, next) => void storage.run(call.headers['tenant']!, next),
  'awaits first': async (call, next) => storage.run(await Promise.resolve(call.headers['tenant']!), next),
  'is a generator': async function* (call, next) {
    yield* storage.run(call.headers['tenant']!, next) as AsyncIterable<unknown>
  },
}

async function start() {
  const world = new World()
  const [server, caller] = [await world.start({ listen: addressOf('a') }), await world.start()]
  return { world, server, peer: caller.peer(server.address) }
}

describe.each(Object.entries(INTERCEPTORS))('the context of an interceptor that %s', (_, interceptor) => {
  it.each([undefined, 'server', 'bidi'])('covers each step and the cleanup (stream: %s)', async (stream) => {
    const { world, server, peer } = await start()
    const whose = message<unknown, string>('whose', { stream } as never)
    const seen: string[] = []
    server.use(interceptor)
    server.use(async function* (_, next) {
      for await (const chunk of next() as AsyncIterable<unknown>) {
        seen.push(current())
        yield chunk
      }
    })
    server.handleStream(whose, async function* () {
      try {
        for (;;) yield await sleep(world.time, 10).then(current)
      } finally {
        seen.push(`end of ${current()}`)
      }
    })
    const read = async (tenant: string) => {
      const names: string[] = []
      for await (const name of peer.stream(whose, [1], { headers: { tenant } }))
        if (names.push(name) === 2) return names
    }
    expect(String(await world.settle(Promise.all(['anna', 'ben'].map(read))))).toBe('anna,anna,ben,ben')
    await world.run(100)
    expect(new Set(seen)).toEqual(new Set(['anna', 'ben', 'end of anna', 'end of ben']))
  })
})

it('lets an interceptor use the Readable that a handler returns', async () => {
  const { world, server, peer } = await start()
  const events: unknown[] = []
  server.use((_, next) =>
    storage.run('anna', () => {
      const result = next() as Readable
      events.push(result instanceof Readable)
      return result.on('end', () => events.push('end'))
    }),
  )
  async function* names() {
    yield current()
  }
  server.handleStream('t', () => Readable.from(names()))
  const chunks = await world.settle(Readable.from(peer.stream('t')).toArray())
  expect([String(Buffer.concat(chunks)), events]).toEqual(['anna', [true, 'end']])
})
