/** Connections to members that are slow, but live. Runs in virtual time. */
import { expect, it } from 'vitest'
import { type Cluster, text } from '../../src/node/index.js'
import { testCluster } from '../support/test-cluster.js'

/** It needs the large lane, which a node opens on first use. */
const LARGE = 'x'.repeat(100_000)
const PATIENT = { timeoutMs: 60_000 }

const setup = (node: Cluster) => void node.handle('size', (bytes) => String(bytes.length))
const sumOf = (nodes: readonly Cluster[], name: string) =>
  nodes.reduce((sum, node) => sum + node.counters()[name]!, 0)

it.each([
  ['a large request', LARGE],
  ['a small request', 'x'],
])('%s waits for a member whose event loop is blocked for 28 s', async (_, payload) => {
  await using test = await testCluster(3, { setup })
  const [, a, b] = test.nodes as [Cluster, Cluster, Cluster]
  test.network.blockLoop(b.self.address)
  const response = a.request(b.self, 'size', payload, PATIENT).then(text, ({ code }) => code)
  await test.advance(28_000)
  test.network.unblockLoop(b.self.address)
  expect(await test.advanceUntil(response)).toBe(String(payload.length))
})

it('a lane that opens over a slow link is not relayed', async () => {
  await using test = await testCluster(3, { setup })
  const [, a, b] = test.nodes as [Cluster, Cluster, Cluster]
  test.network.setLatency('any', 'any', { minMs: 400, maxMs: 400 })
  const large = a.request(b.self, 'size', LARGE)
  // The open lane also waits for acks meanwhile.
  for (let count = 0; count < 4; count++) await test.advanceUntil(a.request(b.self, 'size', 'x'))
  await test.advanceUntil(large)
  expect(sumOf(test.nodes, 'lanesRelayed')).toBe(0)
})

it.for([0, 5000, 10_000])('a lane to a member that blocks at %i ms is not dropped as stuck', async (atMs) => {
  await using test = await testCluster(3, { setup })
  const [, a, b] = test.nodes as [Cluster, Cluster, Cluster]
  await test.advanceUntil(a.request(b.self, 'size', 'x'))
  await test.advance(atMs)
  test.network.blockLoop(b.self.address)
  const size = a.request(b.self, 'size', 'x', PATIENT).then(text)
  await test.advance(25_000)
  test.network.unblockLoop(b.self.address)
  expect(await test.advanceUntil(size)).toBe('1')
  expect(sumOf(test.nodes, 'lanesStuck')).toBe(0)
})

it('the only relay also carries a lane that falls silent later', async () => {
  await using test = await testCluster(3, { setup })
  const [, a, b] = test.nodes as [Cluster, Cluster, Cluster]
  await test.advanceUntil(a.request(b.self, 'size', LARGE))
  test.cut(a, b)
  await test.advanceUntil(a.request(b.self, 'size', 'x'))
  expect(text(await test.advanceUntil(a.request(b.self, 'size', LARGE)))).toBe(String(LARGE.length))
})

it('round trips of 2.5 s replace no connection', async () => {
  await using test = await testCluster(3, { setup, dial: { connectTimeoutMs: 5000 } })
  const [, a, b] = test.nodes as [Cluster, Cluster, Cluster]
  const calls = () =>
    Promise.all([a.request(b.self, 'size', 'x', PATIENT), a.directory.put('key', test.nowMs)])
  test.network.setLatency('any', 'any', { minMs: 1250, maxMs: 1250 })
  for (let round = 0; round < 10; round++) await test.advanceUntil(calls())
  const before = sumOf(test.nodes, 'lanesOpened')
  for (let round = 0; round < 8; round++) await test.advanceUntil(calls())
  expect(sumOf(test.nodes, 'lanesOpened')).toBe(before)
})
