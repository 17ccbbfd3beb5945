/** The metrics of the application's calls. */

import { Registry as SuccessorRegistry } from '@prometheus-io/client'
import { Registry } from 'prom-client'
import { expect, test, vi } from 'vitest'
import { requireHere } from '../../../src/base/package-files.js'
import { connectCluster, dispatch, joinCluster, message, on } from '../../../src/node/index.js'
import { callRates } from '../../../src/operate/management/dashboard/view/call-rates.js'
import { serveManagement } from '../../../src/operate/management/server.js'
import { collectCluster } from '../../../src/operate/metrics/prometheus.js'
import { nodesOf } from '../../integrations/frameworks/support.js'
import { figure, scrape } from './scrape.js'

const price = message<boolean, number>('price')
const COUNT = 'skein_call_duration_seconds_count'

test('both ends count calls, errors and latency by type, also for entities', async () => {
  const cluster = await nodesOf(2)
  const [a, b] = cluster.nodes
  const handler = async (fails: boolean) => {
    await cluster.sleep(30)
    if (fails) throw new Error('no database')
    return 7
  }
  b.handle(price, handler)
  b.sharded('carts', { shards: 2, factory: () => ({ handle: dispatch(on(price, handler)) }) })
  const carts = await cluster.advanceUntil(a.shardedProxy('carts'))
  const call = async () => {
    for (const id of ['x', 'y', 'z', 'w'])
      await cluster.advanceUntil(
        Promise.allSettled([
          a.request(b.self, price, id === 'x'),
          carts.entity(id).request(price, id === 'x'),
        ]),
      )
  }
  await call()
  const before = a.operator.calls()
  expect(before.types).toEqual([])

  const { registry, stop } = collectCluster(a)
  collectCluster(b, { registry })
  await call()
  await cluster.advanceUntil(carts.entities().count())
  const samples = await scrape(registry)
  expect(samples.filter(({ name }) => name === COUNT)).toHaveLength(4)
  for (const direction of ['in', 'out'])
    for (const unit of ['', 'carts']) {
      const labels = { direction, unit, type: 'price' }
      expect(figure(samples, COUNT, labels)).toBe(4)
      expect(figure(samples, 'skein_call_errors_total', { ...labels, code: 'ERR_SKEIN_REMOTE_ERROR' })).toBe(
        1,
      )
      const below = (le: string) => figure(samples, 'skein_call_duration_seconds_bucket', { ...labels, le })
      expect(['0.025', '0.05', '+Inf'].map(below)).toEqual([0, 4, 4])
    }
  const after = a.operator.calls()
  expect(callRates(before, { ...after, atMs: before.atMs + 2000 })[0]).toMatchObject({
    perSecond: 2,
    errorShare: 0.25,
    p99Ms: 50,
  })

  stop()
  await call()
  expect(callRates(after, a.operator.calls())).toEqual([])
})

test('generated topics and payloads do not become labels without bound', async () => {
  const cluster = await nodesOf(1)
  const [a] = cluster.nodes
  const registry = new Registry()
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE as never)
  collectCluster(a, { registry })
  const raw = a.sharded('raw', { shards: 1, factory: () => ({ handle: () => '' }) })
  await cluster.advanceUntil(raw.entity('x').request('\x06\0secret'))
  await Promise.allSettled(Array.from({ length: 300 }, (_, id) => a.request(a.self, `"user"\n${id}`, '')))
  const samples = await scrape(registry)
  expect(figure(samples, COUNT, { direction: 'in', type: '_BYTES', unit: 'raw' })).toBe(1)
  expect(figure(samples, 'skein_call_errors_total', { type: '_OTHER', code: 'ERR_SKEIN_NO_HANDLER' })).toBe(
    173,
  )
})

test('an error counter is 0 before its first error', async () => {
  const cluster = await nodesOf(2)
  const [a, b] = cluster.nodes
  const { registry } = collectCluster(a)
  b.handle('quote', (bytes) => (bytes.length === 0 ? '' : new Promise(() => {})))
  const call = (text: string, signal?: AbortSignal) =>
    cluster.advanceUntil(a.request(b.self, 'quote', text, { timeoutMs: 100, signal }).catch(() => {}))
  const errors = async () => (await scrape(registry)).filter(({ name }) => name === 'skein_call_errors_total')
  await call('')
  const before = await errors()
  await call('hang')
  await call('', AbortSignal.abort())
  cluster.crash(b)
  await cluster.advance(5000)
  await call('')
  const after = await errors()
  expect(after.filter(({ value }) => value > 0)).toHaveLength(3)
  expect(after.map((sample) => ({ ...sample, value: 0 }))).toEqual(before)
})

test('the management server shows calls from its start, and whom routers avoid', async () => {
  const options = { name: 'shop', listen: '127.0.0.1:0' }
  await using a = await joinCluster({ ...options, nodeId: 'a' })
  await using b = await joinCluster({ ...options, seeds: [a.self.address] })
  const { url } = await serveManagement(b, { listen: '127.0.0.1:0' })
  b.handle(price, () => 7)
  await Promise.all([1, 2].map(() => b.router().request(price, false)))
  const samples = await scrape({ metrics: async () => (await fetch(`${url}/metrics`)).text() })
  expect(figure(samples, COUNT, { direction: 'in' })).toBe(2)
  expect(figure(samples, 'skein_router_avoided', { type: 'price', member: 'a', reason: 'noHandler' })).toBe(1)
  expect(await (await fetch(`${url}/cluster/calls`)).json()).toMatchObject({ avoided: [{ nodeId: 'a' }] })
})

test('a client counts its requests and its calls to entities, and has no metrics of a member', async () => {
  await using node = await joinCluster({ name: 'shop', listen: '127.0.0.1:0' })
  node.sharded('carts', { shards: 1, factory: () => ({ handle: dispatch(on(price, () => 7)) }) })
  await using client = await connectCluster({ name: 'shop', contacts: [node.self.address] })
  const { registry } = collectCluster(client)
  await (await client.shardedProxy('carts')).entity('x').request(price, false)
  await expect(client.router('none').request(price, false)).rejects.toThrow('no member')
  const samples = await scrape(registry)
  expect(figure(samples, COUNT, { unit: 'carts' })).toBe(1)
  expect(figure(samples, 'skein_call_errors_total', { unit: '', code: 'ERR_SKEIN_UNREACHABLE' })).toBe(1)
  expect(samples.filter(({ name }) => !name.startsWith('skein_call_'))).toMatchObject([
    { name: 'skein_ready', value: 1 },
  ])
})

test('@prometheus-io/client works instead of prom-client', async () => {
  await using node = await joinCluster({ name: 'shop', listen: '127.0.0.1:0' })
  using _ = vi.spyOn(requireHere, 'resolve').mockImplementation((name) => {
    if (name === 'prom-client') throw new Error('not installed')
    return name
  })
  expect(collectCluster(node).registry).toBeInstanceOf(SuccessorRegistry)
  const { registry } = collectCluster(node, { registry: new SuccessorRegistry() })
  expect(await registry.metrics()).toMatch(/^skein_ready\{.*\} 1$/m)
})

test('without a Prometheus client, the management server measures nothing until it is asked for calls', async () => {
  await using node = await joinCluster({ name: 'shop', listen: '127.0.0.1:0' })
  using _ = vi.spyOn(requireHere, 'resolve').mockImplementation(() => {
    throw new Error('not installed')
  })
  const { url } = await serveManagement(node, { listen: '127.0.0.1:0' })
  node.handle(price, () => 7)
  await node.router().request(price, false)
  expect(await (await fetch(`${url}/cluster/calls`)).json()).toMatchObject({ types: [] })
  await node.router().request(price, false)
  expect(node.operator.calls().types).toHaveLength(2)
})
