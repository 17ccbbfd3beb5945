/** Trace propagation over real sockets, with the Node.js SDK's propagators and context manager. */

import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import { text } from '../../../src/messaging/bytes.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import { FOR_NEW_NODES } from '../../../src/messaging/dispatch/interceptors.js'
import type { Cluster } from '../../../src/node/skein-node.js'
import { type Traced, traceClusters } from '../../../src/operate/otel/index.js'
import { dispatch, on } from '../../../src/services/units/dispatch.js'
import { ToolNodes } from '../../services/topics/support.js'
import { waitFor } from '../../support/wait.js'
import { memorySpans } from './support.js'

const nodes = new ToolNodes()
let [a, b, c] = [] as unknown as [Cluster, Cluster, Cluster]
let spans = memorySpans()
let traced: Traced

beforeAll(async () => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()]
  propagation.setGlobalPropagator(new CompositePropagator({ propagators }))
  traced = traceClusters({ tracerProvider: spans.tracerProvider })
  // Create the connections inside an unrelated span, which must not leak into later messages.
  const formed = within('boot', () => nodes.form(3, { transport: 'net', listen: '127.0.0.1:0' }))
  ;[a, b, c] = (await formed) as [Cluster, Cluster, Cluster]
  traced.stop()
})
beforeEach(() => {
  spans = memorySpans()
  traced = traceClusters({ tracerProvider: spans.tracerProvider })
})
afterEach(() => traced.stop())
afterAll(async () => {
  await nodes.end()
  context.disable()
  propagation.disable()
})

function within<T>(name: string, run: () => T): Promise<Awaited<T>> {
  return spans.tracerProvider.getTracer('test').startActiveSpan(name, async (span): Promise<Awaited<T>> => {
    try {
      return await run()
    } finally {
      span.end()
    }
  })
}

/** Each of these spans is the child of the one before it, in one trace. */
async function expectChain(...names: string[]) {
  await waitFor(() => names.every((name) => spans.named(name).length > 0))
  const chain = names.map((name) => spans.named(name)[0]!)
  const parents = chain.slice(1).map((span) => span.parentSpanContext?.spanId)
  expect(parents).toEqual(chain.slice(0, -1).map((span) => span.spanContext().spanId))
  expect(new Set(chain.map((span) => span.spanContext().traceId)).size).toBe(1)
  return chain
}

const withBaggage = <T>(entries: Record<string, { value: string }>, run: () => T) =>
  context.with(propagation.setBaggage(context.active(), propagation.createBaggage(entries)), run)

it("makes one trace of two hops, with baggage, and beside the caller's own headers", async () => {
  using _stock = c.handle('stock', () => propagation.getActiveBaggage()?.getEntry('shop')?.value)
  using _order = b.handle('order', async (_, { headers }) => {
    await Promise.resolve()
    return `${headers['user']} ${text(await b.request(c.self, 'stock', ''))}`
  })
  const headers = Object.freeze({ user: 'ada' })
  const ask = () => a.request(b.self, 'order', '', { headers })
  expect(text(await within('checkout', () => withBaggage({ shop: { value: 'north' } }, ask)))).toBe(
    'ada north',
  )
  const chain = await expectChain(
    'checkout',
    'request order',
    'handle order',
    'request stock',
    'handle stock',
  )
  const { INTERNAL, CLIENT, SERVER } = SpanKind
  expect(chain.map(({ kind }) => kind)).toEqual([INTERNAL, CLIENT, SERVER, CLIENT, SERVER])
  expect(chain[2]?.attributes).toMatchObject({ 'rpc.method': 'order', 'skein.peer.node_id': 'n1' })
})

it.each([
  ['', ['request order', 'handle order'], { 'rpc.system': 'skein' }],
  ['http, rpc', ['order', 'order'], {}],
  ['rpc,rpc/dup', ['order', 'order'], { 'rpc.system': 'skein' }],
])(
  'follows the conventions for RPC, with OTEL_SEMCONV_STABILITY_OPT_IN=%s',
  async (optIn, names, released) => {
    traced.stop()
    vi.stubEnv('OTEL_SEMCONV_STABILITY_OPT_IN', optIn)
    traced = traceClusters({ tracerProvider: spans.tracerProvider })
    vi.unstubAllEnvs()
    using _order = b.handle('order', () => {
      throw new RangeError('sold out')
    })
    await expect(a.request(b.self, 'order', '')).rejects.toThrow('sold out')
    const [client, server] = [SpanKind.CLIENT, SpanKind.SERVER].map(
      (kind, i) => spans.named(names[i]!).find((span) => span.kind === kind)?.attributes,
    )
    const rpc = { ...released, 'rpc.system.name': 'skein', 'rpc.method': 'order' }
    expect(client).toMatchObject({ ...rpc, 'error.type': expect.stringMatching(/^ERR_SKEIN_/) })
    expect(server).toEqual({ ...rpc, 'error.type': '_OTHER', 'skein.peer.node_id': 'n1' })
  },
)

it('propagates with sent and published messages, until an asynchronous subscriber finishes', async () => {
  const held = new Deferred<void>()
  using _news = c.topic('news').subscribe(() => within('read', () => {}).then(() => held.promise))
  using _note = b.handle('note', () => void b.topic('news').publish(''))
  await waitFor(() => b.topic('news').members().length === 1)
  await within('write', () => a.send(b.self, 'note', ''))
  await waitFor(() => spans.named('read').length > 0)
  expect(spans.named('handle news')).toEqual([])
  held.resolve()
  const [, note] = await expectChain('write', 'handle note', 'handle news', 'read')
  expect(note?.kind).toBe(SpanKind.CONSUMER)
  expect(note?.attributes).toMatchObject({
    'messaging.system': 'skein',
    'messaging.operation.name': 'handle',
    'messaging.operation.type': 'process',
    'messaging.destination.name': 'note',
  })
})

it.each(['read to its end', 'left early'])(
  'is active in the generator of a stream that is %s',
  async (how) => {
    using _ = b.handleStream('rows', async function* () {
      yield 'first'
      await within('second row', () => {})
      do yield 'more'.repeat(4096)
      while (how === 'left early')
    })
    await within('export', async () => {
      for await (const chunk of a.stream(b.self, 'rows')) if (how === 'left early' && chunk.length > 5) break
    })
    await expectChain('export', 'request rows', 'handle rows', 'second row')
  },
)

it("puts the code of a stream's declared error on its span, which has not failed", async () => {
  const rows = message('export', { stream: 'server', errors: { QUOTA_EXCEEDED: true } })
  using _ = b.handleStream(rows, async function* () {
    yield 'first'
    throw rows.error('QUOTA_EXCEEDED')
  })
  const read = async () => {
    for await (const row of a.stream(b.self, rows, 'all')) expect(row).toBe('first')
  }
  await expect(within('report', read)).rejects.toMatchObject({ cause: { code: 'QUOTA_EXCEEDED' } })
  expect((await expectChain('report', 'request export', 'handle export'))[2]).toMatchObject({
    status: { code: SpanStatusCode.UNSET },
    attributes: { 'rpc.response.status_code': 'QUOTA_EXCEEDED' },
  })
})

it('keeps a separate context for each queued message to a unit', async () => {
  const traceId = () => trace.getActiveSpan()?.spanContext().traceId ?? 'none'
  const sell = async () => [traceId(), text(await a.unit('till').request(new Uint8Array(0)))]
  const sales = [1, 2, 3].map(() => within('sale', sell))
  await using _ = b.singleton('till', () => ({ handle: () => within('count', () => Buffer.from(traceId())) }))
  for (const [asked, handled] of await Promise.all(sales)) expect(handled).toBe(asked)
  await expectChain('sale', 'request skein:unit', 'handle skein:unit', 'count')
})

it('names the spans of a call to an entity by its type and unit, without its id', async () => {
  const [start, refund] = [message('ride.start'), message('ride.refund')]
  const factory = () => ({ handle: dispatch(...[start, refund].map((type) => on(type, () => 'done'))) })
  await using rides = b.sharded('rides', { shards: 1, factory })
  await rides.entity('ride-17').request(start)
  await within('support', () => rides.entity('ride-17').request(refund))
  const [, ...calls] = await expectChain('support', 'request ride.refund', 'handle ride.refund')
  for (const span of calls) {
    expect(span?.attributes).toMatchObject({ 'rpc.method': 'ride.refund', 'skein.unit': 'rides' })
    expect(JSON.stringify(span?.attributes)).not.toContain('ride-17')
  }
})

it('marks the span of a failing handler, and still rejects the request', async () => {
  using _throws = b.handle('throws', () => {
    throw new Error('no')
  })
  using _rejects = b.handle('rejects', () => Promise.reject(new Error('no')))
  for (const topic of ['throws', 'rejects']) {
    await expect(a.request(b.self, topic, '')).rejects.toMatchObject({ code: 'ERR_SKEIN_REMOTE_ERROR' })
    expect(spans.named(`handle ${topic}`)[0]?.status).toEqual({ code: SpanStatusCode.ERROR, message: 'no' })
  }
})

it('puts a message without a parent, or with a broken one, into no trace', async () => {
  const seen: unknown[] = []
  using _ = b.handle('plain', () => void seen.push(trace.getActiveSpan()))
  a.send(b.self, 'plain', '')
  a.send(b.self, 'plain', '', { headers: { traceparent: 'broken' } })
  await waitFor(() => seen.length === 2)
  expect([seen, spans.named('handle plain')]).toEqual([[undefined, undefined], []])
})

it('neither fails a request at the header limit, nor hides an error of the caller', async () => {
  using _ = b.handle('names', (_, { headers }) => Object.keys(headers).join())
  const ask = (length: number) => () =>
    a.request(b.self, 'names', '', { headers: { own: 'x'.repeat(length) } })
  const baggage = { long: { value: 'x'.repeat(3000) } }
  const names = await Promise.all([1, 7000, 8170].map((length) => withBaggage(baggage, ask(length))))
  expect(names.map(text)).toEqual(['own,traceparent,baggage', 'own,traceparent', 'own'])
  await expect(a.request(b.self, 'names', '', { headers: new Map() as never })).rejects.toThrow('headers')
})

it('ends open spans and stops propagating when tracing stops', async () => {
  const held = new Deferred<void>()
  const seen: string[][] = []
  using _ = b.handle('held', (_, { headers }) =>
    seen.push(Object.keys(headers)) === 1 ? held.promise : undefined,
  )
  const asked = a.request(b.self, 'held', '')
  await waitFor(() => seen.length === 1)
  traced.stop()
  expect([spans.named('handle held').length, FOR_NEW_NODES.size]).toEqual([1, 0])
  held.resolve()
  await asked
  await within('later', () => a.send(b.self, 'held', ''))
  await waitFor(() => seen.length === 2)
  expect(seen).toEqual([['traceparent'], []])
})

it('gives both spans of a declared error its code, and no error status', async () => {
  const find = message('declared', { errors: { NOT_FOUND: true } })
  b.handle(find, () => Promise.reject(find.error('NOT_FOUND')))
  await within('root', () => a.request(b.self, find, 7).catch(() => {}))
  const [, ...both] = await expectChain('root', 'request declared', 'handle declared')
  for (const { attributes, status, events } of both) {
    expect([attributes['rpc.response.status_code'], attributes['error.type']]).toEqual([
      'NOT_FOUND',
      undefined,
    ])
    expect([status.code, events]).toEqual([SpanStatusCode.UNSET, []])
  }
})
