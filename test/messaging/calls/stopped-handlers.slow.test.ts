/** Which errors of handlers a member and a transport report, in their log and their metrics. */
import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type Cluster, dispatch, type HandlerContext, message, on } from '../../../src/node/index.js'
import { collectCluster } from '../../../src/operate/metrics/prometheus.js'
import { scrape } from '../../operate/metrics/scrape.js'
import { testCluster } from '../../support/test-cluster.js'
import { World } from '../instances/world.js'

const poll = message<void, never>('poll')
const watch = message<void, never>('watch', { stream: 'server' })
const never = message<void, never>('never')

async function start(kind: 'member' | 'transport') {
  const lines: string[] = []
  const keep = (_: unknown, text: string) => void (text.includes('the handler of') && lines.push(text))
  const logger = { debug: keep, info: keep, warn: keep, error: keep }
  const world = new World()
  const cluster = kind === 'member' ? await testCluster(2, { logger }) : undefined
  onTestFinished(() => cluster?.close())
  const transports = async () => [await world.instance('a', { logger }), await world.instance('b')]
  const [service, caller] = (cluster?.nodes ?? (await transports())) as unknown as [Cluster, Cluster]
  const addressOf = (node: Cluster) => node.self ?? Reflect.get(node, 'address')
  const { registry } = collectCluster(service)
  caller.handle(never, () => new Promise(() => {}))
  return {
    service,
    caller,
    peer: caller.peer(addressOf(service)),
    nested: (options: object) => service.request(addressOf(caller), never, undefined, options),
    run: (ms: number) => (cluster === undefined ? world.run(ms) : cluster.advance(ms)),
    /** The number of log lines, of failed handlers, and of failed incoming calls. */
    async reports() {
      const samples = (await scrape(registry)).filter(({ labels }) => labels['direction'] !== 'out')
      const sum = (metric: string) =>
        samples.filter(({ name }) => name === metric).reduce((total, { value }) => total + value, 0)
      return [lines.length, sum('skein_handlers_failed_total'), sum('skein_call_errors_total')]
    },
  }
}

type Nested = (options: object) => Promise<never>

const throwing = (error: (signal: AbortSignal) => unknown) => (context: HandlerContext) =>
  once(context.signal, 'abort').then(() => Promise.reject(error(context.signal)))

const STOPS: Record<string, (context: HandlerContext, nested: Nested) => Promise<unknown>> = {
  'the reason': throwing(({ reason }) => reason),
  'a wrapped reason': throwing(({ reason }) => new Error('the query failed', { cause: reason })),
  'an AbortError of Node.js': ({ signal }) => once(new EventTarget(), 'never', { signal }),
  'the error of a nested call': (parent, nested) => nested({ parent }),
  'the error of a late nested call': (parent, nested) =>
    once(parent.signal, 'abort').then(() => nested({ parent })),
}

describe.each(['member', 'transport'] as const)('a %s', (kind) => {
  it.each(Object.keys(STOPS))('reports no handler that its caller stops with %s', async (name) => {
    const { service, peer, nested, run, reports } = await start(kind)
    let stopped = 0
    const handler = (_: unknown, context: HandlerContext) =>
      STOPS[name]!(context, nested).finally(() => stopped++) as Promise<never>
    service.handle(poll, handler)
    service.handleStream(watch, handler)
    for (const isIntercepted of [false, true]) {
      if (isIntercepted) service.use((_, next) => next())
      const controller = new AbortController()
      for (const options of [{ timeoutMs: 500 }, { signal: controller.signal }]) {
        peer.request(poll, undefined, options).catch(() => {})
        peer.stream(watch, undefined, options)
      }
      await run(1000)
      controller.abort()
      await run(100)
    }
    expect([stopped, await reports()]).toEqual([8, [0, 0, 0]])
  })

  it.each<[string, (typeof STOPS)[string]]>([
    ['another error after the abort', throwing(() => new TypeError('no item'))],
    ['the timeout of a nested call of its own', (_, nested) => nested({ timeoutMs: 800 })],
    ['an abort while its caller waits', async () => AbortSignal.abort().throwIfAborted()],
  ])('reports a handler that throws %s', async (_, fail) => {
    const { service, peer, nested, run, reports } = await start(kind)
    service.handle(poll, (_, context) => fail(context, nested) as Promise<never>)
    peer.request(poll, undefined, { timeoutMs: 500 }).catch(() => {})
    await run(1000)
    expect(await reports()).toEqual([1, 1, 1])
  })

  it('logs and counts a stream handler that throws', async () => {
    const { service, peer, run, reports } = await start(kind)
    service.handleStream(watch, (): Promise<never> => Promise.reject(new TypeError('no item')))
    peer.stream(watch)
    await run(1000)
    expect(await reports()).toEqual([1, 1, 1])
  })
})

it('reports no entity whose nested call ends with its parent', async () => {
  const { service, caller, nested, run, reports } = await start('member')
  let stopped = 0
  service.sharded('carts', {
    shards: 1,
    factory: (_id, parent) => ({
      handle: dispatch(on(poll, () => nested({ parent }).finally(() => stopped++))),
    }),
  })
  void caller
    .shardedProxy('carts')
    .then((carts) => carts.entity('a').request(poll, undefined, { timeoutMs: 5000 }))
    .catch(() => {})
  await run(10_000)
  expect([stopped, await reports()]).toEqual([1, [0, 0, 0]])
})
