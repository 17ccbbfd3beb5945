import { context, SpanStatusCode, trace } from '@opentelemetry/api'
import { afterEach, describe, expect, it } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import type { Membership } from '../../../src/cluster/membership.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { METRICS } from '../../../src/operate/metrics/catalogue.js'
import { meterCluster, type Traced, traceClusters } from '../../../src/operate/otel/index.js'
import { Nodes } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { AsyncContexts, memoryMetrics, memorySpans } from './support.js'

let nodes: Nodes
let traced: Traced | undefined

afterEach(async () => {
  traced?.stop()
  await nodes?.end()
})

describe('metrics', () => {
  it('are those of the catalogue, observed when the SDK collects, until stopped', async () => {
    const { meterProvider, exporter, read } = memoryMetrics()
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    const metered = meterCluster(a, { meterProvider })
    expect(await read('skein.members')).toEqual({
      joining: 0,
      weaklyUp: 0,
      up: 2,
      leaving: 0,
      exiting: 0,
      down: 0,
    })
    const exported = exporter
      .getMetrics()
      .flatMap(({ scopeMetrics }) => scopeMetrics)
      .flatMap(({ metrics }) => metrics)
    const known = new Map(METRICS.map(({ name, unit, help }) => [name, { unit: unit ?? '', help }]))
    for (const { descriptor } of exported)
      expect({ unit: descriptor.unit, help: descriptor.description }).toEqual(known.get(descriptor.name))
    b.handle('echo', (bytes) => bytes.slice())
    await a.request(b.self, 'echo', new Uint8Array(1))
    expect(await read('skein.requests')).toEqual({ in: 0, out: 1 })
    metered.stop()
    await a.request(b.self, 'echo', new Uint8Array(1))
    expect(await read('skein.requests')).toEqual({ in: 0, out: 1 })
    await meterProvider.shutdown()
  })
})

describe('RPC duration histograms', () => {
  it('time requests on both sides, and handled messages, in seconds, with the error type, until stopped', async () => {
    const { meterProvider, exporter, read } = memoryMetrics()
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    b.handle('echo', () => 'hello')
    b.handle('broken', () => Promise.reject(new Error('broken')))
    const metered = [a, b].map((node) => meterCluster(node, { meterProvider }))
    a.send(b.self, 'echo', '')
    expect(Buffer.from(await a.request(b.self, 'echo', '')).toString()).toBe('hello')
    const code = await a.request(b.self, 'broken', '').catch((error) => error.code)
    for (const each of metered) each.stop()
    meterCluster(a, { meterProvider, rpcDurations: false })
    await a.request(b.self, 'echo', '')

    const once = expect.objectContaining({ count: 1 })
    const { host, port } = b.self.address
    expect(await read('rpc.server.call.duration')).toEqual({
      'skein,echo': expect.objectContaining({ count: 2 }),
      'skein,broken,_OTHER': once,
    })
    expect(await read('rpc.client.call.duration')).toEqual({
      [`skein,echo,${host},${port}`]: once,
      [`skein,broken,${host},${port},${code}`]: once,
    })
    expect(exporter.getMetrics()[0]?.scopeMetrics[0]?.metrics.at(-1)?.descriptor.unit).toBe('s')
    await meterProvider.shutdown()
  })

  it('record topics beyond the first 256 as _OTHER', async () => {
    const { meterProvider, read } = memoryMetrics()
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    meterCluster(a, { meterProvider })
    await Promise.allSettled(Array.from({ length: 300 }, (_, i) => a.request(b.self, `topic-${i}`, '')))
    expect(Object.keys(await read('rpc.client.call.duration'))).toHaveLength(257)
    await meterProvider.shutdown()
  })

  it("stay below the SDK's limit of series, and keep error.type", async () => {
    const { meterProvider, read } = memoryMetrics()
    nodes = new Nodes('memory')
    const all = await nodes.form(4)
    for (const node of all) meterCluster(node, { meterProvider })
    for (const from of all)
      for (const to of all)
        await Promise.allSettled(
          Array.from({ length: 250 }, (_, i) => from.request(to.self, `topic-${i}`, '')),
        )
    const series = Object.keys(await read('rpc.client.call.duration'))
    expect(series.filter((attributes) => !attributes.includes('ERR_SKEIN_NO_HANDLER'))).toEqual([])
    expect(series).toContain('skein,_OTHER,ERR_SKEIN_NO_HANDLER')
    await meterProvider.shutdown()
  })
})

describe('spans', () => {
  it('cover a join with its events, and a leave', async () => {
    const { tracerProvider, named } = memorySpans()
    traced = traceClusters({ tracerProvider })
    nodes = new Nodes('memory')
    const [, b] = (await nodes.form(2)) as [Membership, Membership]
    const join = named('skein.join').find(({ attributes }) => attributes['skein.node_id'] === 'n2')
    expect(join?.attributes).toEqual({
      'skein.cluster': nodes.name,
      'skein.node_id': 'n2',
      'skein.uid': b.self.uid,
    })
    const events = join?.events.map(({ name }) => name)
    expect(events?.[0]).toBe('listening')
    expect(events).toContain('memberUp')
    await b.leave()
    const [leave] = named('skein.leave')
    expect(leave?.attributes).toMatchObject({ 'skein.uid': b.self.uid, 'skein.member.node_id': 'n2' })
    expect(leave?.events.map(({ name }) => name)).toContain('memberLeft')
  })

  it('end with the reason of a join that fails', async () => {
    const { tracerProvider, named } = memorySpans()
    traced = traceClusters({ tracerProvider })
    nodes = new Nodes('memory')
    const lonely = nodes.join({ seeds: ['127.0.0.1:1'], joinTimeoutMs: 600 })
    await expect(lonely).rejects.toMatchObject({ code: 'ERR_SKEIN_JOIN_TIMEOUT' })
    const [join] = named('skein.join')
    expect(join?.status).toMatchObject({
      code: SpanStatusCode.ERROR,
      message: expect.stringContaining('127.0.0.1:1'),
    })
    expect(join?.attributes['error.type']).toBe('ERR_SKEIN_JOIN_TIMEOUT')
  })

  it('of requests are children of the active span', async () => {
    const { tracerProvider, named } = memorySpans()
    context.setGlobalContextManager(new AsyncContexts())
    traced = traceClusters({ tracerProvider })
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    b.handle('price', (bytes) => bytes.slice())
    const outer = tracerProvider.getTracer('test').startSpan('checkout')
    await context.with(trace.setSpan(context.active(), outer), async () => {
      await a.request(b.self, 'price', new Uint8Array(1))
      await expect(a.request(b.self, 'unknown', new Uint8Array(1))).rejects.toThrow()
    })
    context.disable()
    const [price] = named('request price')
    expect(price?.parentSpanContext?.spanId).toBe(outer.spanContext().spanId)
    expect(price?.attributes).toMatchObject({ 'rpc.method': 'price', 'skein.peer.node_id': 'n2' })
    expect(price?.status.code).toBe(SpanStatusCode.UNSET)
    expect(named('request unknown')[0]?.attributes['error.type']).toBe('ERR_SKEIN_NO_HANDLER')
  })

  it('cover an outage from detection to removal, including the decision', async () => {
    const { tracerProvider, named } = memorySpans()
    traced = traceClusters({ tracerProvider })
    nodes = new Nodes('memory')
    const [a, b, c] = (await nodes.form(3, { downing: keepMajority({ stableAfterMs: 1000 }) })) as [
      Membership,
      Membership,
      Membership,
    ]
    for (const other of [a, b]) nodes.network.cut(c.self.address, other.self.address)
    const outageOf = (node: Membership) =>
      named('skein.unreachable').find(({ attributes }) => attributes['skein.uid'] === node.self.uid)
    await waitFor(() => outageOf(a) !== undefined && outageOf(b) !== undefined)
    const exported = [a, b].flatMap((node) => outageOf(node)!.events)
    expect(exported.find(({ name }) => name === 'downingDecision')?.attributes).toEqual({
      message: expect.stringContaining('keepMajority decides downUnreachable: n3'),
    })
    expect(outageOf(a)?.events[0]?.name).toBe('unreachable')
    expect(outageOf(a)?.events.at(-1)?.name).toBe('memberRemoved')
  })

  it('are ended when tracing stops, and no new ones start', async () => {
    const { tracerProvider, named } = memorySpans()
    traced = traceClusters({ tracerProvider })
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    const held = new Deferred<void>()
    b.handle('slow', () => held.promise)
    const asked = a.request(b.self, 'slow', new Uint8Array(1))
    traced.stop()
    expect(named('request slow')).toHaveLength(1)
    await a.request(b.self, 'unknown', new Uint8Array(1)).catch(() => {})
    expect(named('request unknown')).toEqual([])
    held.resolve()
    await asked
  })
})
