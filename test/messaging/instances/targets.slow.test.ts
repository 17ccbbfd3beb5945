/** How a transport's router finds its instances, and what happens to calls meanwhile. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, it } from 'vitest'
import { sleep } from '../../../src/base/time/delays.js'
import type { DeadLetter } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { addressOf, Directory, namesOf, World, work } from './world.js'

const never = () => new Promise<never>(() => {})
const NOT_SENT = { topic: 'work', maybeHandled: false }

/** A router whose first lookup takes `lookupMs`, or never ends. */
async function starting(lookupMs?: number, messaging = {}) {
  const world = new World()
  const instance = await world.instance('a')
  const caller = await world.start({ messaging })
  const directory = new Directory('a')
  directory.fault =
    lookupMs === undefined ? never : () => sleep(world.time, lookupMs).then(() => [addressOf('a')])
  const letters: DeadLetter[] = []
  caller.on('deadLetter', (letter) => letters.push(letter))
  return { world, instance, caller, directory, letters, router: caller.router(directory) }
}

describe('calls before the first instance is known', () => {
  it('wait, and keep their order, values and async context', async () => {
    const { world, caller, router } = await starting(2000)
    const context = new AsyncLocalStorage<number>()
    const seen: unknown[] = []
    caller.use((_call, next) => {
      seen.push(context.getStore())
      return next()
    })
    const calls = [0, 1, 2, 3].map((id) => {
      const value = { id }
      const call = context.run(id, () =>
        id % 2 === 0 ? router.request(work, value) : router.send(work, value),
      )
      value.id = -1
      return call
    })
    expect(await world.settle(Promise.all(calls))).toEqual(['a', true, 'a', true])
    await world.run(100)
    expect(world.handled.map(({ id }) => id)).toEqual([0, 1, 2, 3])
    expect(seen).toEqual([0, 1, 2, 3])
  })

  it('include streams, which can be canceled meanwhile', async () => {
    const { world, router } = await starting(2000)
    const [kept, canceled] = [router.stream(work, [{}]), router.stream(work, [{}])]
    canceled.cancel()
    expect(await errorOf(world.settle(canceled.sent, 1))).toMatchObject({
      code: 'ERR_SKEIN_ABORTED',
      ...NOT_SENT,
    })
    expect(await world.settle(kept[Symbol.asyncIterator]().next())).toEqual({ done: false, value: 'a' })
  })

  it('are spread over the instances, and skip an address that never answers', async () => {
    const world = new World()
    await Promise.all(['a', 'b'].map((name) => world.instance(name)))
    world.network.cut(addressOf('c'), 'any')
    const router = (await world.start()).router(['a:7355', 'b:7355', 'c:7355'], { strategy: 'roundRobin' })
    expect(await world.answers(router)).toEqual(['a', 'b'])
    expect(router.counters().retries).toBe(0)
  })

  it('end with their timeout or signal if the lookup hangs, and a message becomes a dead letter', async () => {
    const { world, router, letters } = await starting()
    const controller = new AbortController()
    const aborted = errorOf(router.request(work, {}, { signal: controller.signal }))
    controller.abort()
    expect(await aborted).toMatchObject({ code: 'ERR_SKEIN_ABORTED', ...NOT_SENT })
    router.send(work, {})
    const error = await world.settle(errorOf(router.request(work, {}, { timeoutMs: 300 })), 310)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', ...NOT_SENT })
    expect(error.message).toContain('the first lookup has not ended')
    await world.run(10_100)
    expect(letters).toMatchObject([{ reason: 'unreachable', topic: 'work', maybeDelivered: false }])
  })

  it('have back-pressure and a bound', async () => {
    const limits = { outboxBytesMax: 210_000, highWaterBytes: 100_000, lowWaterBytes: 50_000 }
    const { world, instance, router } = await starting(2000, limits)
    let received = 0
    instance.handle('bytes', () => void received++)
    const send = () => router.send('bytes', new Uint8Array(50_000))
    expect([send(), send(), send(), send(), router.writableNeedDrain]).toEqual([
      true,
      false,
      false,
      false,
      true,
    ])
    expect(await errorOf(send)).toMatchObject({ code: 'ERR_SKEIN_OUTBOX_FULL' })
    await world.settle(router.drain())
    await world.run(100)
    expect(received).toBe(4)
  })

  it('are not refused because a large one waits', async () => {
    const { world, instance, router } = await starting(2000, { outboxBytesMax: 210_000 })
    instance.handle('bytes', () => 'ok')
    const calls = [1, 300_000, 1, 300_000].map((size) => router.request('bytes', new Uint8Array(size)))
    expect(await world.settle(Promise.all(calls))).toHaveLength(4)
  })

  it('are still delivered if the router and its transport close', async () => {
    const { world, caller, router } = await starting(200)
    router.send(work, { id: 1 })
    router.close()
    await world.settle(caller.close())
    expect(world.handled).toMatchObject([{ id: 1 }])
  })

  it('fail when the transport has closed', async () => {
    const { world, caller, router, letters } = await starting()
    const request = errorOf(router.request(work, {}))
    router.send(work, {})
    await world.settle(caller.close(), 1100)
    expect(await request).toMatchObject({ code: 'ERR_SKEIN_CLOSED', ...NOT_SENT })
    expect(letters).toMatchObject([{ reason: 'closed' }])
    expect(await errorOf(() => caller.router('a:7355'))).toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
  })
})

describe('a discovery', () => {
  it('is followed, at once if it reports a change', async () => {
    const world = new World()
    const { directory, router } = await world.service('a', 'b')
    await world.instance('c')
    await world.run(20_000)
    directory.hosts = ['a', 'b', 'c']
    await world.until(() => router.members().length === 3, 5100)
    const pending = Promise.all([1, 2, 3].map(() => router.request(work, { ms: 2000 })))
    directory.hosts = ['c']
    directory.changed()
    await world.run(300)
    expect(await world.answers(router)).toEqual(['c'])
    expect((await world.settle(pending)).sort()).toEqual(['a', 'b', 'c'])
  })

  it.each<[string, Directory['fault']]>([
    ['fails', () => Promise.reject(new Error('down'))],
    ['throws', () => JSON.parse('{')],
    ['hangs', never],
    ['finds nothing', async () => []],
    ['returns no list', async () => null as never],
    ['omits the port', async () => [{ host: 'c' }]],
    ['finds too many', async () => Array.from({ length: 1025 }, (_, index) => addressOf(`h${index}`))],
  ])('that %s leaves the last list in use, with one warning', async (_, fault) => {
    const world = new World()
    const { directory, router } = await world.service('a', 'b')
    directory.fault = fault
    await world.run(30_000)
    expect(await world.answers(router)).toEqual(['a', 'b'])
    expect(world.warnings).toEqual([expect.stringContaining('keeps the addresses')])
    Object.assign(directory, { fault: undefined, hosts: ['b'] })
    await world.until(() => namesOf(router).join() === 'b', 16_000)
  })

  it('that returns varying subsets is asked at the usual interval', async () => {
    const world = new World()
    const { directory, router } = await world.service('a', 'b', 'c')
    directory.fault = async () => ['a', directory.lookups % 2 === 0 ? 'b' : 'c'].map(addressOf)
    await world.run(15_000)
    const { lookups } = directory
    await world.run(15_000)
    expect(directory.lookups - lookups).toBeLessThanOrEqual(5)
    expect(await world.answers(router)).toContain('a')
  })

  it('that has never answered fails calls at once, with its reason', async () => {
    const { world, directory, router } = await starting()
    directory.fault = () => Promise.reject(new Error('access denied'))
    const error = await world.settle(errorOf(router.request(work, {})), 10)
    expect(error).toMatchObject({
      code: 'ERR_SKEIN_UNREACHABLE',
      message: expect.stringContaining('access denied'),
    })
  })

  it('is shared by routers, and released with the last one', async () => {
    const world = new World()
    // A caller without a port would keep its idle link.
    const [instance, caller] = await Promise.all([world.instance('a'), world.start({ listen: 'caller:1' })])
    const directory = new Directory('a')
    const router = caller.router(directory)
    const others = Array.from({ length: 1000 }, () => caller.router(directory))
    for (const other of others) other.close()
    expect(await world.answers(router)).toEqual(['a'])
    expect(directory.watchers).toBe(1)
    router.close()
    await world.run(100)
    const { lookups } = directory
    await world.run(120_000)
    expect(directory).toMatchObject({ lookups, watchers: 0 })
    expect([caller.peers(), instance.peers()]).toEqual([[], []])
  })
})

describe('the arguments', () => {
  it.for([
    undefined,
    null,
    7,
    '',
    'a',
    'a:0',
    [],
    ['a'],
    {},
    { lookup: 1 },
    { name: 'x', lookup: never, serverName: 'a:1' },
  ])('are refused with the targets %o', async (targets) => {
    const caller = await new World().start()
    expect(await errorOf(() => caller.router(targets as never))).toMatchObject({
      code: 'ERR_SKEIN_INVALID_OPTION',
    })
  })

  it('are refused beyond 256 targets with open routers', async () => {
    const caller = await new World().start()
    const routers = Array.from({ length: 256 }, (_, index) => caller.router(`h${index}:1`))
    expect((await errorOf(() => caller.router('a:1'))).message).toContain('Reuse a router, or close it')
    routers[0]!.close()
    expect(caller.router('a:1').members()).toEqual([])
  })
})
