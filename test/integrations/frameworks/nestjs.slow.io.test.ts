/** Real NestJS applications, each on a node of its own. */
import { AsyncLocalStorage } from 'node:async_hooks'
import {
  type CallHandler,
  Controller,
  Logger,
  Module,
  ParseIntPipe,
  UseGuards,
  UseInterceptors,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  ClientsModule,
  Ctx,
  EventPattern,
  MessagePattern,
  Payload,
  RpcException,
  Transport,
} from '@nestjs/microservices'
import {
  concat,
  finalize,
  firstValueFrom,
  from,
  lastValueFrom,
  map,
  type Observable,
  of,
  range,
  Subject,
  throwError,
  toArray,
} from 'rxjs'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  type NestClientOptions,
  type NestServerOptions,
  SKEIN_TRANSPORT,
  SkeinClient,
  type SkeinContext,
  SkeinServer,
} from '../../../src/integrations/frameworks/nestjs/index.js'
import { type Cluster, manual } from '../../../src/node/index.js'
import type { TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { nodesOf, SOON } from './support.js'

async function serve(cluster: Cluster, options: Partial<NestServerOptions> = {}) {
  const feed = new Subject<unknown>()
  const seen = { events: [] as unknown[], unsubscribed: 0 }
  @Controller()
  class Handlers {
    @MessagePattern({ cmd: 'sum', v: 1 }) async sum(numbers: number[]) {
      return numbers.reduce((sum, number) => sum + number, 0)
    }
    @MessagePattern('who', SKEIN_TRANSPORT) who() {
      return cluster.self.nodeId
    }
    @MessagePattern('elsewhere', Transport.TCP) elsewhere() {}
    @MessagePattern('nothing') nothing() {}
    @MessagePattern('context') context(@Payload(ParseIntPipe) number: number, @Ctx() context: SkeinContext) {
      return [number, context.getPattern(), context.getSender().nodeId, context.getMetadata()]
    }
    @UseGuards({ canActivate: () => false }) @MessagePattern('guarded') guarded() {}
    @MessagePattern('refuse') refuse() {
      throw new RpcException({ status: 'refused' })
    }
    @MessagePattern('bigint') bigint() {
      return 1n
    }
    @MessagePattern('count') count(count: number) {
      return range(0, count)
    }
    @MessagePattern('texts') texts(lengths: number[]) {
      return from(lengths).pipe(map((length) => 'x'.repeat(length)))
    }
    @MessagePattern('break') break() {
      return concat(
        of(1),
        throwError(() => new RpcException('broken')),
      )
    }
    @MessagePattern('feed') feed() {
      return feed.pipe(finalize(() => seen.unsubscribed++))
    }
    @EventPattern('news') news(value: unknown) {
      seen.events.push(value)
    }
    @EventPattern('work') work(_: unknown) {
      return firstValueFrom(feed)
    }
    @UseInterceptors({ intercept: (_: unknown, next: CallHandler) => next.handle() })
    @EventPattern('intercepted work')
    interceptedWork(_: unknown) {
      return firstValueFrom(feed)
    }
  }
  @Module({ controllers: [Handlers] })
  class App {}
  const strategy = new SkeinServer({ cluster, service: 'math', gracePeriodMs: 0, ...options })
  const app = await NestFactory.createMicroservice(App, { strategy, logger: false })
  onTestFinished(() => app.close())
  await app.listen()
  return { node: cluster, app, strategy, feed, seen }
}

function clientOf(cluster: Cluster, options: Partial<NestClientOptions> = {}) {
  const client = new SkeinClient({ cluster, service: 'math', waitMs: 600_000, ...options })
  onTestFinished(() => client.close())
  const ask = (pattern: unknown, data: unknown = 0) =>
    lastValueFrom(client.send(pattern, data).pipe(toArray()))
  const askMany = async (count: number) =>
    new Set((await Promise.all(Array.from({ length: count }, () => ask('who')))).flat())
  return { client, ask, askMany }
}

/** A client, and instances on the other nodes. */
async function service(instances: 1 | 2, options?: TestClusterOptions) {
  const nodes = await nodesOf(instances + 1, options)
  const [front, ...others] = nodes.nodes as [Cluster, ...Cluster[]]
  const servers = await Promise.all(others.map((node) => serve(node)))
  await nodes.advance(1000)
  return { nodes, front, a: servers[0]!, b: servers.at(-1)!, ...clientOf(front) }
}

function watch(values: Observable<unknown>) {
  const heard: unknown[] = []
  const subscription = values.subscribe({
    next: (value) => heard.push(value),
    error: (error) => heard.push(error.code),
    complete: () => heard.push('complete'),
  })
  return { heard, subscription }
}

test('requests are answered, through pipes, guards and filters', async () => {
  const { client, ask } = await service(1)
  expect(await ask({ v: 1, cmd: 'sum' }, [1, 2])).toEqual([3])
  expect(await ask({ v: 1, cmd: 'sum' }, [])).toEqual([0])
  expect(await ask('nothing')).toEqual([])
  client.setOnDispatchHook((packet) => Object.assign(packet, { metadata: { tenant: 'geese' } }))
  expect(await ask('context', '7')).toEqual([[7, 'context', 'node-0', { tenant: 'geese' }]])
  await expect(ask('guarded')).rejects.toMatchObject({ message: 'Forbidden resource' })
  await expect(ask('refuse')).rejects.toEqual({ status: 'refused' })
  await expect(ask('bigint')).rejects.toEqual({ status: 'error', message: 'Internal server error' })
  await expect(ask('who', 1n)).rejects.toThrow('BigInt')
  for (const pattern of ['unknown', 'elsewhere'])
    await expect(ask(pattern)).rejects.toMatch('no matching message handler')
})

test('streams arrive whole and in order, with their error behind their values', async () => {
  const messaging = { highWaterBytes: 65_536, lowWaterBytes: 1024 }
  const { nodes, client, ask } = await service(1, { messaging })
  expect(await nodes.advanceUntil(ask('count', 20_000))).toEqual(Array.from({ length: 20_000 }, (_, n) => n))
  const lengths = [1, 900_000, 2, 70_000]
  expect((await ask('texts', lengths)).map(({ length }) => length)).toEqual(lengths)
  const heard: unknown[] = []
  await expect(client.send('break', 0).forEach((value) => void heard.push(value))).rejects.toMatchObject({
    message: 'broken',
  })
  expect(heard).toEqual([1])
})

test('a handler that is too far ahead of its client fails its stream, and nothing else', async () => {
  const { nodes, ask } = await service(1)
  const flood = ask('texts', Array(70).fill(1024 * 1024))
  await expect(nodes.advanceUntil(flood)).rejects.toMatchObject({ code: 'ERR_SKEIN_OUTBOX_FULL' })
  expect(await ask('count', 2)).toEqual([0, 1])
})

test('a stream lasts, and ends at its handler when its client unsubscribes or closes', async () => {
  const { nodes, client, a } = await service(1)
  for (const [round, how] of ['unsubscribes', 'closes', 'unsubscribes'].entries()) {
    const { heard, subscription } = watch(client.send('feed', 0))
    await expect.poll(() => a.feed.observed, SOON).toBe(true)
    await nodes.advance(15_000)
    a.feed.next('late')
    await expect.poll(() => heard, SOON).toEqual(['late'])
    if (how === 'closes') await client.close()
    else subscription.unsubscribe()
    await expect.poll(() => a.seen.unsubscribed, SOON).toBe(round + 1)
    expect(heard).toEqual(how === 'closes' ? ['late', 'ERR_SKEIN_CLOSED'] : ['late'])
  }
})

test('a stream ends at its handler when its client is killed, even without downing', async () => {
  const { nodes, front, client, a } = await service(1, { downing: manual() })
  watch(client.send('feed', 0))
  await expect.poll(() => a.feed.observed, SOON).toBe(true)
  nodes.crash(front)
  a.feed.next('unread')
  await nodes.advanceUntil(() => a.seen.unsubscribed === 1)
})

test('a stream that fails at its client in a partition also ends at its handler', async () => {
  const { nodes, client, a } = await service(1, { downing: manual() })
  const { heard } = watch(client.send('feed', 0))
  await expect.poll(() => a.feed.observed, SOON).toBe(true)
  nodes.cut(a.node)
  await nodes.advanceUntil(() => heard.length > 0)
  expect(heard).toEqual(['ERR_SKEIN_UNREACHABLE'])
  await new Promise(setImmediate)
  nodes.heal()
  await nodes.advanceUntil(() => a.seen.unsubscribed === 1)
})

test('instances share calls and events; with emitTo all, each has every event', async () => {
  const { front, client, a, b, askMany } = await service(2)
  expect(await askMany(100)).toEqual(new Set(['node-1', 'node-2']))
  const numbers = Array.from({ length: 5000 }, (_, n) => n)
  for (const number of numbers) client.emit('news', number)
  await client.close()
  const [atA, atB] = [a.seen.events.splice(0) as number[], b.seen.events.splice(0) as number[]]
  expect(Math.min(atA.length, atB.length)).toBeGreaterThan(1000)
  expect(atA).toEqual(atA.toSorted((x, y) => x - y))
  expect([...atA, ...atB].sort((x, y) => x - y)).toEqual(numbers)
  await lastValueFrom(clientOf(front, { emitTo: 'all' }).client.emit('news', 'all'))
  expect([a.seen.events, b.seen.events]).toEqual([['all'], ['all']])
})

test('events keep their order at any size', async () => {
  const { client, a } = await service(1)
  const lengths = [1, 300_000, 2, 70_000, 3]
  for (const length of lengths) client.emit('news', 'x'.repeat(length))
  await client.close()
  expect((a.seen.events as string[]).map(({ length }) => length)).toEqual(lengths)
})

test('an event for all instances fails if the last one has just closed', async () => {
  const { front, a } = await service(1)
  const { client } = clientOf(front, { emitTo: 'all', waitMs: 0 })
  await client.connect()
  const closed = a.strategy.close()
  await expect(lastValueFrom(client.emit('news', 1))).rejects.toMatchObject({ maybeHandled: false })
  await closed
  expect(a.seen.events).toEqual([])
})

test('a stalled instance keeps its calls and gets new ones only after recovering', async () => {
  const { nodes, front, client, a, b, askMany } = await service(2)
  const streams = Array.from({ length: 20 }, () => watch(client.send('feed', 0)))
  await expect.poll(() => a.feed.observed && b.feed.observed, SOON).toBe(true)
  nodes.network.blockLoop(b.node.self.address)
  await nodes.advanceUntil(front.once('stalled'))
  expect(await askMany(50)).toEqual(new Set(['node-1']))
  await nodes.advance(15_000)
  nodes.network.unblockLoop(b.node.self.address)
  await nodes.advanceUntil(front.once('recovered'))
  for (const { feed } of [a, b]) feed.complete()
  await expect.poll(() => streams.flatMap(({ heard }) => heard), SOON).toEqual(streams.map(() => 'complete'))
  expect(await askMany(100)).toEqual(new Set(['node-1', 'node-2']))
})

test('the log of a lost event is one line, whatever its pattern', async () => {
  const logged = vi.spyOn(Logger.prototype, 'error').mockImplementation(() => {})
  onTestFinished(() => logged.mockRestore())
  const { client } = clientOf((await nodesOf(1)).nodes[0], { waitMs: 0 })
  await expect(lastValueFrom(client.emit('news\nall is well', 1))).rejects.toThrow()
  expect(logged.mock.calls).toEqual([[expect.stringMatching(/^The event news\P{Cc}+$/u)]])
})

test('calls wait for the first instance and fail if none starts', async () => {
  const nodes = await nodesOf(2)
  const [front, back] = nodes.nodes
  const hasty = clientOf(front, { waitMs: 10 })
  await expect(hasty.ask('who')).rejects.toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false })
  await expect(lastValueFrom(hasty.client.emit('news', 1))).rejects.toThrow('nestjs/math')
  const answer = clientOf(front).ask('who')
  await serve(back)
  expect(await answer).toEqual(['node-1'])
})

test('calls to a killed instance fail, and later calls go to the other one', async () => {
  const { nodes, client, a, b, askMany } = await service(2)
  const streams = Array.from({ length: 20 }, () => watch(client.send('feed', 0)))
  await expect.poll(() => a.feed.observed && b.feed.observed, SOON).toBe(true)
  nodes.crash(b.node)
  await nodes.advance(1000)
  a.feed.complete()
  await expect.poll(() => streams.every(({ heard }) => heard.length === 1), SOON).toBe(true)
  expect(new Set(streams.flatMap(({ heard }) => heard))).toEqual(
    new Set(['complete', 'ERR_SKEIN_UNREACHABLE']),
  )
  expect(await askMany(50)).toEqual(new Set(['node-1']))
})

test('an instance that closes finishes its calls, loses no event, and another can follow it', async () => {
  const { nodes, front, client, a, b, askMany } = await service(2)
  await b.app.close()
  const patient = await serve(b.node, { gracePeriodMs: 600_000 })
  await expect(serve(b.node)).rejects.toThrow('does not serve yet')
  await nodes.advance(1000)
  const streams = Array.from({ length: 20 }, () => watch(client.send('feed', 0)))
  await expect.poll(() => a.feed.observed && patient.feed.observed, SOON).toBe(true)
  const closed = patient.app.close()
  const events = Array.from({ length: 100 }, (_, n) => lastValueFrom(client.emit('news', n)))
  expect(await askMany(100)).toEqual(new Set(['node-1']))
  await Promise.all(events)
  expect(a.seen.events).toHaveLength(100)
  patient.feed.complete()
  await closed
  await a.app.close()
  await expect.poll(() => streams.every(({ heard }) => heard.length === 1), SOON).toBe(true)
  expect(new Set(streams.flatMap(({ heard }) => heard))).toEqual(new Set(['complete', 'ERR_SKEIN_CLOSED']))
  await expect.poll(() => front.registry.find('nestjs/math'), SOON).toEqual([])
})

test.each([
  ['closes', 'work'],
  ['closes', 'intercepted work'],
  ['leaves', 'work'],
  ['leaves', 'intercepted work'],
])('an instance that %s finishes its event: %s', async (how, pattern) => {
  const nodes = await nodesOf(2)
  const [front, back] = nodes.nodes
  const { strategy, feed } = await serve(back, { gracePeriodMs: 600_000 })
  await nodes.advance(1000)
  clientOf(front).client.emit(pattern, 0)
  await expect.poll(() => feed.observed, SOON).toBe(true)
  const order: string[] = []
  const ended = (how === 'closes' ? strategy.close() : back.leave()).then(() => order.push('ended'))
  await nodes.advance(5000)
  order.push('finished')
  feed.next('done')
  await nodes.advanceUntil(ended)
  expect(order).toEqual(['finished', 'ended'])
})

test('a hook that fails ends its call, and not the process', async () => {
  const { a, ask } = await service(1)
  a.strategy.setOnProcessingEndHook(() => {
    throw new Error('no span')
  })
  expect(await ask('who')).toEqual(['node-1'])
  a.strategy.setOnProcessingStartHook(() => Promise.reject(new Error('no tracer')))
  await expect(ask('who')).rejects.toEqual({ status: 'error', message: 'Internal server error' })
})

test('ClientsModule accepts a promise for the node; serializers, hooks and status work', async () => {
  const nodes = await nodesOf(1)
  const [node] = nodes.nodes
  const coding = {
    serializer: { serialize: (packet: unknown) => ({ wrapped: packet }) },
    deserializer: { deserialize: async ({ wrapped }: { wrapped: unknown }) => wrapped },
  }
  const { app, strategy } = await serve(node, coding)
  const hooks: string[] = []
  strategy.setOnProcessingStartHook((_id, _context, done) => hooks.push('start') && done())
  strategy.setOnProcessingEndHook(() => hooks.push('end'))
  const options = { cluster: Promise.resolve(node), service: 'math', ...coding }
  @Module({ imports: [ClientsModule.register([{ name: 'MATH', customClass: SkeinClient, options }])] })
  class Front {}
  const front = await NestFactory.createApplicationContext(Front, { logger: false })
  const client = front.get<SkeinClient>('MATH')
  const status = watch(client.status).heard
  const joined = new Promise((resolve) => client.on('memberUp', resolve))
  expect(await lastValueFrom(client.send('count', 3).pipe(toArray()))).toEqual([0, 1, 2])
  expect(hooks).toEqual(['start', 'end'])
  expect([client.unwrap(), app.unwrap(), await firstValueFrom(app.status)]).toEqual([node, node, 'connected'])
  await nodes.add()
  expect(await joined).toMatchObject({ member: { nodeId: 'node-1' } })
  await front.close()
  expect(status).toEqual(['connected', 'disconnected'])
})

test('wrong options are refused, without showing a secret', () => {
  const cluster = { secret: 'goose' } as never
  expect(() => new SkeinServer({ cluster, service: 'math' })).toThrow(/^option cluster is 'object': expected/)
  const later = new Promise<Cluster>(() => {})
  expect(() => new SkeinClient({ cluster: later, service: 'x'.repeat(57) })).toThrow('option service')
  expect(() => new SkeinClient({ cluster: later, service: 'x', emitTo: 'each' as never })).toThrow(
    'option emitTo',
  )
})

test('a call prefers the exact pattern to a wildcard, and an event reaches every match', async () => {
  const { a, ask, client } = await service(1)
  for (const pattern of ['>', 'sale.*', 'sale.done', 'other.*'])
    a.strategy.addHandler(pattern, async () => a.seen.events.push(pattern), true)
  a.strategy.addHandler('geo.*', async (_, context: SkeinContext) => context.getPattern())
  a.strategy.addHandler('geo.area', async () => 'exact')
  expect([await ask('geo.angle'), await ask('geo.area')]).toEqual([['geo.angle'], ['exact']])
  await expect(ask('geo.a.b')).rejects.toMatch('no matching message handler')
  client.emit('sale.done', 0)
  await expect.poll(() => a.seen.events, SOON).toEqual(['sale.done', '>', 'sale.*'])
})

test('bursts of calls and results above the outbox limit succeed, each with its own headers', async () => {
  const { a, front, ask } = await service(1, {
    messaging: { outboxBytesMax: 400_000, highWaterBytes: 100_000 },
  })
  const tenant = new AsyncLocalStorage<string>()
  front.use(({ headers }, next) => {
    headers['tenant'] = tenant.getStore() ?? ''
    return next()
  })
  a.strategy.addHandler('tenant', async (_, context: SkeinContext) => context.getHeaders()['tenant'])
  const names = Array.from({ length: 60 }, (_, n) => `tenant-${n}`)
  const page = 'x'.repeat(50_000)
  expect((await Promise.all(names.map((name) => tenant.run(name, ask, 'tenant', page)))).flat()).toEqual(
    names,
  )
  expect(await Promise.all(names.map(() => ask('texts', [page.length])))).toEqual(names.map(() => [page]))
})

test('calls avoid an instance that lacks the pattern, or keeps failing it', async () => {
  const { nodes, a, b, ask, askMany } = await service(2)
  a.strategy.addHandler('new', async () => 'a')
  for (let i = 0; i < 20; i++) expect(await ask('new')).toEqual(['a'])

  a.strategy.addHandler('price', async () => 7)
  b.strategy.addHandler('price', async () => throwError(() => 'no database'))
  const prices = () => Promise.all(Array.from({ length: 40 }, () => ask('price').catch((error) => error)))
  expect(await prices()).toContain('no database')
  await nodes.advance(200)
  expect(await prices()).not.toContain('no database')
  expect((await askMany(20)).size).toBe(2)
})

test('an instance with concurrency queues further work, and timeoutMs limits a call', async () => {
  const nodes = await nodesOf(2)
  const { feed, seen } = await serve(nodes.nodes[1]!, { concurrency: 1 })
  await nodes.advance(1000)
  const { client } = clientOf(nodes.nodes[0]!, { timeoutMs: 500 })
  const [endless, event] = [watch(client.send('feed', 0)), watch(client.emit('work', 0))]
  await nodes.advance(200)
  const queued = watch(client.send({ cmd: 'sum', v: 1 }, [1, 2]))
  client.emit('news', 'later')
  await nodes.advance(200)
  expect([queued.heard, event.heard, seen.events]).toEqual([[], [], []])
  await nodes.advance(200)
  feed.next(0)
  await nodes.advance(100)
  expect([endless.heard, queued.heard, seen.events]).toEqual([
    ['ERR_SKEIN_TIMEOUT'],
    [3, 'complete'],
    ['later'],
  ])
})

test('each event reaches the one instance that has its pattern, and an unknown one does not fail', async () => {
  const nodes = await nodesOf(3)
  const [{ strategy }] = [await serve(nodes.nodes[1]!), await serve(nodes.nodes[2]!)]
  const got: unknown[] = []
  strategy.addHandler('new', async (value) => void got.push(value), true)
  await nodes.advance(1000)
  const { client } = clientOf(nodes.nodes[0]!)
  const values = [...Array(20).keys()]
  for (const value of values)
    for (const pattern of ['new', 'unknown'])
      await nodes.advanceUntil(lastValueFrom(client.emit(pattern, value), { defaultValue: 0 }))
  expect(got).toEqual(values)
})
