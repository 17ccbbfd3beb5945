/** The router option `waitForReady`, in virtual time. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { manual, text } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { testCluster } from '../../support/test-cluster.js'
import { addressOf, Directory, pages, World, work } from './world.js'

const READY = { waitForReady: true }
const SECRET = 'a secret that is long enough'

async function* once() {
  yield {}
}

async function collect<T>(values: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const value of values) all.push(value)
  return all
}

describe("a transport's router", () => {
  it('holds requests, streams and messages until an instance starts, unlike a default router', async () => {
    const world = new World()
    const caller = await world.start()
    const router = caller.router('a:7355', READY)
    await world.run(1000)
    const calls = Promise.all([router.request(work, { id: 1 }), collect(router.stream(work, once()))])
    router.send(work, { id: 2 })
    router.close()
    const error = await world.settle(errorOf(caller.router('a:7355').request(work, {})), 10)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false })
    await world.run(5000)
    await world.instance('a')
    expect(await world.settle(calls, 1500)).toEqual(['a', ['a']])
    expect(world.handled.map(({ id }) => id)).toEqual([1, 2])
  })

  it.each(['shutdown', 'crash'])(
    'fails no unsent call while its only instance is replaced: %s',
    async (how) => {
      const world = new World()
      const old = await world.instance('a')
      const directory = new Directory('a')
      const options = { ...READY, attemptsMax: 1, retryRatio: 0, retryPerSecondMin: 0 }
      const router = (await world.start()).router(directory, options)
      await world.answers(router)
      if (how === 'shutdown') void old.shutdown()
      else {
        world.network.crash(addressOf('a'))
        await world.run(5)
      }
      const requests = Array.from({ length: 200 }, (_, id) => router.request(work, { id }))
      const calls = Promise.all([...requests, collect(router.stream(work, once())).then(String)])
      await world.run(5000)
      await world.instance('b')
      directory.hosts = ['b']
      expect(new Set(await world.settle(calls))).toEqual(new Set(['b']))
    },
  )

  it('ends a wait at the timeout, at an abort and at close', async () => {
    const world = new World()
    const caller = await world.start()
    const router = caller.router('a:7355', READY)
    const startedMs = world.time.nowMs()
    expect(await world.settle(errorOf(router.request(work, {}, { timeoutMs: 3000 })))).toMatchObject({
      code: 'ERR_SKEIN_UNREACHABLE',
      maybeHandled: false,
      message: expect.stringContaining('refuses connections'),
    })
    expect(world.time.nowMs() - startedMs).toBeCloseTo(3000, -1)
    const controller = new AbortController()
    const aborted = errorOf(router.request(work, {}, { signal: controller.signal }))
    const closed = errorOf(router.request(work, {}))
    controller.abort()
    expect(await world.settle(aborted, 1)).toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
    void caller.close()
    expect(await world.settle(closed, 1)).toMatchObject({ code: 'ERR_SKEIN_CLOSED', maybeHandled: false })
  })

  it.each([3000, undefined])('ends the wait of a refused stream (timeoutMs: %s)', async (timeoutMs) => {
    const world = new World()
    const instance = await world.instance('a')
    const caller = await world.start({ messaging: { unreachableTimeoutMs: 3000 } })
    const router = caller.router('a:7355', READY)
    await world.answers(router)
    void instance.shutdown()
    const error = await world.settle(errorOf(collect(router.stream(pages, {}, { timeoutMs }))), 3500)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false })
  })

  it('lets a shutdown wait for the calls that it holds', async () => {
    const world = new World()
    const caller = await world.start()
    const router = caller.router('a:7355', READY)
    await world.run(1000)
    const call = router.request(work, {})
    const closed = caller.shutdown()
    await world.run(3000)
    await world.instance('a')
    expect(await world.settle(call)).toBe('a')
    expect(await world.settle(closed)).not.toHaveProperty('cutOff')
  })

  it.each([{ secret: SECRET }, { name: 'other' }])('fails at once for %o', async (options) => {
    const world = new World()
    await world.instance('a', options)
    const router = (await world.start()).router(['a:7355', 'absent:7355'], READY)
    for (let call = 0; call < 10; call++) {
      expect(await world.settle(errorOf(router.request(work, {})), 50)).toMatchObject({ maybeHandled: false })
      await world.run(700)
    }
  })

  it('bounds the calls that wait', async () => {
    const world = new World()
    const caller = await world.start({ messaging: { outboxBytesMax: 1 << 20, highWaterBytes: 1 << 16 } })
    const router = caller.router('a:7355', READY)
    const fill = () => {
      for (let sent = 0; sent < 100; sent++) router.send('bytes', new Uint8Array(20_000))
    }
    expect(fill).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_OUTBOX_FULL' }))
    expect(router.writableNeedDrain).toBe(true)
  })
})

describe("a member's router", () => {
  it('waits for a member with the role, and stops waiting when its own member stops', async () => {
    const test = await testCluster(2, {
      downing: manual(),
      setup: (node) => void node.handle('who', () => node.self.uid),
    })
    onTestFinished(() => test.close())
    const node = test.nodes[0]!
    const answer = node.router('pricing', READY).request('who', '', { timeoutMs: 60_000 })
    const orphan = errorOf(node.router('none', READY).request('who', '', { timeoutMs: 600_000 }))
    await test.advance(2000)
    const joined = await test.add({ roles: ['pricing'] })
    expect(text(await test.advanceUntil(answer))).toBe(joined.self.uid)
    await test.advanceUntil(node.leave())
    expect(await test.advanceUntil(orphan)).toMatchObject({ maybeHandled: false })
  })
})
