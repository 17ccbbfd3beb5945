/** Prometheus, OpenTelemetry and the dashboard count each call once, and agree on which ones have failed. */
import { context, propagation, SpanKind, SpanStatusCode } from '@opentelemetry/api'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { Registry } from 'prom-client'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { collectCluster } from '../../../src/operate/metrics/prometheus.js'
import { meterCluster, traceClusters } from '../../../src/operate/otel/index.js'
import { nodesOf } from '../../integrations/frameworks/support.js'
import { AsyncContexts, memoryMetrics, memorySpans } from '../otel/support.js'
import { figure, scrape } from './scrape.js'

const job = message('job', { input: z.string(), errors: { NOT_FOUND: true } })
const feed = message('job', { stream: 'server', input: z.string() })

beforeAll(() => {
  context.setGlobalContextManager(new AsyncContexts())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
})
afterAll(() => {
  context.disable()
  propagation.disable()
})

function work(how: string, { signal }: { readonly signal: AbortSignal }): unknown {
  if (how === 'throw') throw new Error('no database')
  if (how === 'declare') throw job.error('NOT_FOUND')
  if (how !== 'wait') return 'done'
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
}

async function read(stream: AsyncIterable<unknown>, leavesEarly = false): Promise<void> {
  for await (const _ of stream) if (leavesEarly) return
}

/** `a` calls, `b` handles, and `c` has no handler. */
async function start() {
  const { tracerProvider, named } = memorySpans()
  onTestFinished(traceClusters({ tracerProvider }).stop)
  const test = await nodesOf(3)
  const [a, b] = test.nodes
  b.handle(job, work)
  b.handleStream(feed, async function* (how, handled) {
    yield 'first'
    await test.sleep(10)
    yield await work(how, handled)
  })
  b.sharded('carts', {
    shards: 1,
    factory: (_, entity) => ({ handle: dispatch(on(job, (how) => work(how, entity))) }),
  })
  b.use((call, next) => (call.headers['user'] === 'eve' ? Promise.reject(new Error('denied')) : next()))
  const carts = await test.advanceUntil(a.shardedProxy('carts'))
  const views = (node: Cluster, direction: 'in' | 'out') => {
    const { registry } = collectCluster(node)
    const { meterProvider, read } = memoryMetrics()
    meterCluster(node, { meterProvider })
    onTestFinished(() => meterProvider.shutdown())
    const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)
    /** The calls and the failures, as each tool has them. */
    return async () => {
      const samples = (await scrape(registry)).filter(({ labels }) => labels['direction'] === direction)
      const total = (name: string) => sum(samples.flatMap((one) => (one.name === name ? one.value : [])))
      const points = Object.entries(
        await read(`rpc.${direction === 'in' ? 'server' : 'client'}.call.duration`),
      )
      const count = (those: typeof points) =>
        sum(those.map(([, value]) => (value as { count: number }).count))
      const spans = named(direction === 'in' ? 'handle job' : 'request job')
      const types = node.operator.calls().types.filter((one) => one.direction === direction)
      return [
        [total('skein_call_duration_seconds_count'), total('skein_call_errors_total')],
        [count(points), count(points.filter(([key]) => /ERR_|_OTHER/.test(key)))],
        [spans.length, spans.filter(({ status }) => status.code === SpanStatusCode.ERROR).length],
        [sum(types.map(({ calls }) => calls)), sum(types.flatMap(({ errors }) => Object.values(errors)))],
      ]
    }
  }
  return { test, a, b, carts, named, sent: views(a, 'out'), handled: views(b, 'in') }
}

type Scene = Awaited<ReturnType<typeof start>>
type Counts = [calls: number, failures: number]

const CALLS: [name: string, sent: Counts, handled: Counts, call: (scene: Scene) => Promise<unknown>][] = [
  ['a handler that throws', [1, 1], [1, 1], ({ a, b }) => a.request(b.self, job, 'throw')],
  ['a declared error', [1, 0], [1, 0], ({ a, b }) => a.peer(b.self).request(job, 'declare')],
  ['a timeout', [1, 1], [1, 0], ({ a, b }) => a.request(b.self, job, 'wait', { timeoutMs: 50 })],
  [
    'a refusal by an interceptor',
    [1, 1],
    [1, 1],
    ({ a, b }) => a.request(b.self, job, '', { headers: { user: 'eve' } }),
  ],
  ['an unknown member', [1, 1], [0, 0], ({ a }) => a.request('nobody', job, '')],
  ['a router without a member', [1, 1], [0, 0], ({ a }) => a.router('none').request(job, '')],
  [
    'a router that waits in vain',
    [1, 1],
    [0, 0],
    ({ a }) => a.router('none', { waitForReady: true }).request(job, '', { timeoutMs: 50 }),
  ],
  [
    'retries that succeed',
    [3, 0],
    [3, 0],
    ({ a }) => Promise.all([1, 2, 3].map(() => a.router().request(job, ''))),
  ],
  ['a request to all members', [3, 2], [1, 0], ({ a }) => read(a.requestAll(job, ''))],
  ['an entity that throws', [1, 1], [1, 1], ({ carts }) => carts.entity('x').request(job, 'throw')],
  ['a unit without an owner', [1, 1], [0, 0], ({ a }) => a.unit('none').request(job, '', { timeoutMs: 50 })],
  [
    'a stream that a router moves',
    [3, 0],
    [3, 0],
    ({ a }) => Promise.all([1, 2, 3].map(() => read(a.router().stream(feed, '')))),
  ],
  ['a stream that fails late', [1, 1], [1, 1], ({ a, b }) => read(a.stream(b.self, feed, 'throw'))],
  ['a stream that its reader leaves', [1, 0], [1, 0], ({ a, b }) => read(a.stream(b.self, feed, ''), true)],
  ['a stream without a member', [1, 1], [0, 0], async ({ a }) => a.router('none').stream(feed, '')],
]

it.each(CALLS)('agree on %s', async (_, sent, handled, call) => {
  const scene = await start()
  await scene.test.advanceUntil(call(scene).catch(() => {}))
  await scene.test.advance(100)
  expect(await scene.sent()).toEqual(Array(4).fill(sent))
  expect(await scene.handled()).toEqual(Array(4).fill(handled))
})

it('gives a retried call one span, which names its last recipient and is the parent of its handler', async () => {
  const { test, a, b, named } = await start()
  const router = a.router()
  await test.advanceUntil(Promise.all([1, 2, 3].map(() => router.request(job, ''))))
  expect(router.counters().retries).toBeGreaterThan(0)
  const clients = named('request job')
  for (const { kind, attributes } of clients)
    expect([kind, attributes['skein.peer.node_id']]).toEqual([SpanKind.CLIENT, b.self.nodeId])
  expect(new Set(named('handle job').map((span) => span.parentSpanContext?.spanId))).toEqual(
    new Set(clients.map((span) => span.spanContext().spanId)),
  )
})

it('counts the entities of a node, and the messages in their mailboxes', async () => {
  const test = await nodesOf(1)
  const [a] = test.nodes
  const { registry } = collectCluster(a, { registry: new Registry() })
  const carts = a.sharded('carts', {
    passivateAfterMs: 5000,
    factory: () => ({ handle: () => test.sleep(1000) }),
  })
  const figures = async () => {
    const samples = await scrape(registry)
    const names = ['entities', 'mailbox_messages', 'mailbox_messages_max']
    return names.map((name) => figure(samples, `skein_${name}`, { name: 'carts' }))
  }
  await test.advanceUntil(Promise.all([...'xyz'].map((id) => carts.entity(id).request(''))))
  const answers = Promise.all([...'xxxxyyz'].map((id) => carts.entity(id).request('')))
  await test.advance(100)
  expect(await figures()).toEqual([3, 4, 3])
  await test.advanceUntil(answers)
  expect(await figures()).toEqual([3, 0, 0])
  await test.advance(20_000)
  expect(await figures()).toEqual([0, 0, 0])
})
