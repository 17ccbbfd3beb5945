/** `shutdown()` of a transport without a cluster. */
import { expect, it } from 'vitest'
import { errorOf } from '../../support/errors.js'
import { addressOf, namesOf, World, work } from './world.js'

it('finishes accepted calls, and refuses later ones as not handled', async () => {
  const world = new World()
  const [instance, caller] = await Promise.all([world.instance('a'), world.start()])
  const accepted = caller.request('a:7355', work, { ms: 15_000 }, { timeoutMs: 30_000 })
  await world.until(() => world.handled.length === 1)
  const closed = instance.shutdown()
  const late = await world.settle(errorOf(caller.request('a:7355', work, {})))
  expect(late).toMatchObject({ code: 'ERR_SKEIN_NO_HANDLER', maybeHandled: false })
  expect(late.message).toContain('it is shutting down')
  expect(await world.settle(accepted)).toBe('a')
  expect(await world.settle(closed, 200)).toEqual({ reason: 'closed', detail: 'the transport is closed' })
  expect(world.warnings).toEqual([])
})

it('makes an idle router stop choosing the instance', async () => {
  const world = new World()
  const { router, instances } = await world.service('a', 'b')
  instances[0]!.handle('hang', () => new Promise<never>(() => {}))
  await world.settle(errorOf(instances[1]!.request('a:7355', 'hang', '', { timeoutMs: 50 })))
  void instances[0]!.shutdown()
  await world.run(10)
  expect(namesOf(router)).toEqual(['b'])
})

it('stays open for the calls that are in transit on a slow link', async () => {
  const world = new World()
  const { router, instances } = await world.service('a', 'b')
  world.network.setLatency(addressOf('a'), 'any', { minMs: 300, maxMs: 400 })
  const closed = instances[0]!.shutdown()
  const calls: Promise<unknown>[] = []
  for (let id = 0; id < 60; id++) {
    for (const _ of [1, 2]) router.send(work, { id })
    for (const _ of [1, 2]) calls.push(router.request(work, {}))
    await world.run(20)
  }
  expect(new Set(await world.settle(Promise.all(calls)))).toEqual(new Set(['b']))
  await world.settle(closed)
  expect(world.handled.filter(({ id }) => id !== undefined)).toHaveLength(120)
})

it('loses no message of a router that has only just connected', async () => {
  const world = new World()
  const [instance, , caller] = await Promise.all([world.instance('a'), world.instance('b'), world.start()])
  world.network.setLatency(addressOf('a'), 'any', { minMs: 30, maxMs: 30 })
  const router = caller.router(['a:7355', 'b:7355'], { strategy: 'roundRobin' })
  await world.until(() => caller.peers().length === 2)
  const closed = instance.shutdown()
  await world.run(1)
  for (const id of [1, 2]) router.send(work, { id })
  await world.settle(closed)
  await world.run(1000)
  expect(world.handled).toHaveLength(2)
})

it('lets a late call wait for a replacement that the router has yet to find', async () => {
  const world = new World()
  const { router, instances, directory } = await world.service('a')
  await world.instance('b')
  await world.run(20_000)
  directory.hosts = ['b']
  void instances[0]!.shutdown()
  expect(await world.answers(router)).toEqual(['b'])
})

it('lets a late call wait for a listed address that has come up since its last dial', async () => {
  const world = new World()
  const instance = await world.instance('a')
  const router = (await world.start()).router(['a:7355', 'b:7355'])
  await world.run(20_000)
  await world.instance('b')
  void instance.shutdown()
  expect(await world.answers(router)).toEqual(['b'])
})

it('waits at most 5 s for a router that does not confirm', async () => {
  const world = new World()
  const { instances } = await world.service('a')
  await world.run(1000)
  world.network.cut(addressOf('a'), 'any')
  expect(await world.settle(instances[0]!.shutdown(), 7500)).not.toHaveProperty('cutOff')
})

it('lets a running handler call other services', async () => {
  const world = new World()
  const { caller: middle, router } = await world.service('a')
  const front = await world.start({ listen: addressOf('front') })
  let closed: Promise<unknown> | undefined
  front.handle(work, async () => {
    closed = front.shutdown()
    return front.router(['a:7355']).request(work, { ms: 500 })
  })
  router.close()
  expect(await world.settle(middle.request('front:7355', work, {}))).toBe('a')
  expect(await world.settle(closed!)).not.toHaveProperty('cutOff')
})

it.each(['request', 'send', 'stream'] as const)(
  'cuts off a hung handler of a %s, and names its topic',
  async (kind) => {
    const world = new World()
    const { router, instances } = await world.service('a')
    const hang = () => new Promise<never>(() => {})
    instances[0]!.handle('hang', hang)
    instances[0]!.handleStream('hang', hang)
    const failed =
      kind === 'send'
        ? router.send('hang', '')
        : errorOf(
            kind === 'request'
              ? router.request('hang', '')
              : router.stream('hang')[Symbol.asyncIterator]().next(),
          )
    await world.run(100)
    const closed = await world.settle(instances[0]!.shutdown({ timeoutMs: 2000 }), 2010)
    expect(closed).toMatchObject({ reason: 'closed', cutOff: ['hang'] })
    if (kind !== 'send')
      expect(await world.settle(Promise.resolve(failed))).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE' })
  },
)

it.each(['close', 'shutdown'] as const)('ends early after a later %s', async (method) => {
  const world = new World()
  const { router, instances } = await world.service('a')
  const failed = errorOf(router.request(work, { ms: 9000 }))
  await world.run(100)
  const { shutdown } = instances[0]!
  const closed = shutdown('SIGTERM' as never)
  await world.run(100)
  void (method === 'close' ? instances[0]!.close() : shutdown({ timeoutMs: 100 }))
  expect(await world.settle(closed, 200)).toMatchObject({ cutOff: ['work'] })
  expect(await world.settle(failed)).toMatchObject({ maybeHandled: true })
  expect(await shutdown()).toBe(await closed)
})

it('finishes the requests of a caller, also one that waits for its first instance', async () => {
  const world = new World()
  const [, caller] = await Promise.all([world.instance('a'), world.start()])
  const calls = [
    caller.router('a:7355').request(work, { ms: 3000 }),
    caller.request('a:7355', work, { ms: 5000 }),
  ]
  expect(await world.settle(caller.shutdown(), 5500)).not.toHaveProperty('cutOff')
  expect(await Promise.all(calls)).toEqual(['a', 'a'])
})

it('leaves no request of a caller with steady traffic in doubt', async () => {
  const world = new World()
  const { router, caller } = await world.service('a')
  const outcomes = [300, 700].map(async (ms) => {
    for (;;) await router.request(work, { ms })
  })
  const errors = Promise.all(outcomes.map((outcome) => errorOf(outcome)))
  await world.run(1000)
  await world.settle(caller.shutdown(), 2000)
  const refused = { code: 'ERR_SKEIN_CLOSED', maybeHandled: false }
  expect(await errors).toMatchObject([refused, refused])
})

it('names a request of its own that outlasts the timeout', async () => {
  const world = new World()
  const { router, caller } = await world.service('a')
  const error = errorOf(router.request(work, { ms: 9000 }))
  expect(await world.settle(caller.shutdown({ timeoutMs: 1000 }), 1100)).toMatchObject({ cutOff: ['work'] })
  expect(await error).toMatchObject({ code: 'ERR_SKEIN_CLOSED', maybeHandled: true })
})

it('delivers a message whose connection is still being opened', async () => {
  const world = new World()
  const [, caller] = await Promise.all([world.instance('a'), world.start()])
  world.network.setLatency(addressOf('a'), 'any', { minMs: 200, maxMs: 200 })
  caller.send('a:7355', work, { id: 1 })
  expect(await world.settle(caller.shutdown())).not.toHaveProperty('cutOff')
  expect([world.handled.length, world.warnings]).toEqual([1, []])
})

it.for(['direct', 'routed'])('reports a %s message that it cannot deliver', async (way) => {
  const world = new World()
  const caller = await world.start()
  if (way === 'direct') caller.send('a:7355', work, {})
  else caller.router('a:7355').send(work, {})
  expect(await world.settle(caller.shutdown(), 11_000)).toMatchObject({ cutOff: ['work'] })
  expect(world.warnings).toContainEqual(expect.stringContaining('work may not have arrived'))
})
