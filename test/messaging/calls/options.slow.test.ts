/** How a call reads its options: at once, and with its parent. */
import { describe, expect, it } from 'vitest'
import { sleep } from '../../../src/base/time/delays.js'
import { dispatch, type MessageContext, message, on } from '../../../src/node/index.js'
import { codeOf } from '../../support/errors.js'
import { testCluster } from '../../support/test-cluster.js'
import { addressOf, World, work } from '../instances/world.js'

const whose = message<void, string>('whose')

describe('a call keeps its options', () => {
  it('while a router connects, and for its retry', async () => {
    const world = new World()
    const [, b, caller] = [await world.instance('a'), await world.instance('b'), await world.start()]
    b.handle(whose, (_, { headers }) => headers['tenant']!)
    const router = caller.router([addressOf('a'), addressOf('b')], { strategy: 'roundRobin' })
    for (const isConnected of [false, true]) {
      if (isConnected) await world.until(() => router.members().length === 2)
      const options = { headers: { tenant: '' } }
      const calls = ['anna', 'ben', 'dan'].map(async (tenant) => {
        options.headers.tenant = tenant
        return router.request(whose, undefined, options).catch(() => tenant)
      })
      options.headers.tenant = 'nobody'
      expect(await world.settle(Promise.all(calls))).toEqual(['anna', 'ben', 'dan'])
    }
  })

  it('while an interceptor delays it', async () => {
    const world = new World()
    const [service, caller] = [await world.instance('service'), await world.start()]
    caller.use((_, next) => sleep(world.time, 10).then(next))
    const options = { timeoutMs: 5000 }
    const response = caller.request(service.address, work, { ms: 1000 }, options)
    options.timeoutMs = 1
    expect(await world.settle(response)).toBe('service')
  })
})

describe('a parent', () => {
  it.each([
    [20_000, 'resolved'],
    [40_000, 'ERR_SKEIN_TIMEOUT'],
  ])('with 30 s lets a nested call of %i ms end as %s', async (ms, outcome) => {
    const world = new World()
    const [service, gateway] = [await world.instance('service'), await world.instance('gateway')]
    const caller = await world.start()
    gateway.use((_, next) => next())
    gateway.handle(whose, (_, parent) => gateway.request(service.address, work, { ms }, { parent }))
    const response = caller.request(gateway.address, whose, undefined, { timeoutMs: 30_000 })
    expect(await world.settle(codeOf(response), 31_000)).toBe(outcome)
  })

  it("can be an entity's context, for requestAll too", async () => {
    await using test = await testCluster({ nodes: 3 })
    const [a] = test.nodes
    const left = message<void, number[]>('left')
    const outside: (number | undefined)[] = []
    for (const node of test.nodes) node.handle(left, (_, { remainingMs }) => [remainingMs()])
    const things = a.sharded('things', {
      state: {},
      start: (_, context) => void outside.push(context.remainingMs?.()),
      stop: (_, context) => void outside.push(context.remainingMs?.()),
      handle: dispatch(
        on(left, async (_, _state, parent) => {
          const { answers } = await a.requestAll(left, undefined, { parent, directMax: 0 }).collect()
          parent.passivate()
          return [parent.remainingMs(), ...answers.flatMap(({ value }) => value)]
        }),
      ),
    })
    const response = things.entity('one').request(left, undefined, { timeoutMs: 600_000 })
    await test.advanceUntil(() => outside.length === 2)
    await test.advanceUntil(response)
    expect((await response).map((ms) => ms > 500_000 && ms < 675_000)).toEqual([true, true, true, true])
    expect(outside[1]).toBe(Number.POSITIVE_INFINITY)
  })
})

describe("a handler's context as options", () => {
  it.each(['request', 'stream', 'intercepted request'])('passes on the headers of a %s', async (kind) => {
    const world = new World()
    const [service, caller] = [await world.instance('service'), await world.start()]
    const tenants: string[] = []
    const handler = async (_: unknown, context: MessageContext) =>
      void tenants.push(await service.request(service.address, whose, undefined, context))
    service.handle(whose, (_, { headers }) => headers['tenant']!)
    service.handle('use', handler)
    service.handleStream('use', handler)
    if (kind === 'intercepted request') service.use((_, next) => next())
    const [peer, options] = [caller.peer(service.address), { headers: { tenant: 'anna' } }]
    await world.settle<unknown>(
      kind === 'stream'
        ? peer.stream('use', undefined, options)[Symbol.asyncIterator]().next()
        : peer.request('use', '', options),
    )
    expect(tenants).toEqual(['anna'])
  })

  it('passes on the headers of a publication', async () => {
    const test = await testCluster(1)
    const [node] = test.nodes
    const tenants: string[] = []
    node.handle(whose, (_, { headers }) => headers['tenant']!)
    const topic = node.topic('news')
    topic.subscribe(async (_, context) =>
      tenants.push(await node.request(node.self, whose, undefined, context)),
    )
    topic.publish('', { headers: { tenant: 'anna' } })
    await test.advance(100)
    expect(tenants).toEqual(['anna'])
  })
})

it.each([
  ['a plain topic', 'file'],
  ['a type without the option stream', message('rows')],
])('a stream of %s ends after its timeoutMs', async (_, given) => {
  const topic = given as string
  const world = new World()
  const [service, caller] = [await world.instance('service'), await world.start()]
  const signals: AbortSignal[] = []
  service.handleStream(topic, (_, { signal }) => new Promise<void>(() => void signals.push(signal)))
  for (const sender of [caller.peer(service.address), caller.router([service.address])]) {
    const stream = sender.stream(topic, undefined, { timeoutMs: 500 })
    expect(await world.settle(codeOf(stream[Symbol.asyncIterator]().next()), 1000)).toBe('ERR_SKEIN_TIMEOUT')
  }
  await world.until(() => signals.length === 2 && signals.every(({ aborted }) => aborted))
})
