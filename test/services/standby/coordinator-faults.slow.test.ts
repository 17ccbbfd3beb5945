/** A coordinator that fails without going silent, and a table that takes long to copy. All times are virtual. */
import { expect, test } from 'vitest'
import { testCluster } from '../../support/test-cluster.js'
import { deploy } from '../authority/deployment.js'

const FAST = { detection: { detectWithinMs: 1000 }, failoverAfterMs: 2000 }

test.each(['stalls', 'hears nothing'])(
  'with fast failover, no other lease expires when the coordinator %s',
  async (fault) => {
    await using run = await deploy(3, FAST)
    const [a, b, c] = run.test.nodes
    const held = await run.lock(c)
    if (fault === 'stalls') run.test.network.blockLoop(a.self.address)
    else run.test.cut([b, c], a, { oneWay: true })
    await run.test.advance(9000)
    expect(held.signal.aborted).toBe(false)
    expect(run.expired.filter((nodeId) => nodeId !== 'node-0')).toEqual([])
    expect(c.explain().authority?.coordinator).toBe(b.self.uid)
  },
)

test('a coordinator that hears nothing leaves its standby in the record', async () => {
  // Without a copy, the grant would wait for this lease.
  await using run = await deploy(3, { failoverAfterMs: 20_000 })
  const [a, b, c] = run.test.nodes
  await run.lock(a)
  run.test.cut([b, c], a, { oneWay: true })
  a.lock('unconfirmed').catch(() => {})
  await run.test.advanceUntil(() => c.explain().authority?.coordinator === b.self.uid)
  expect(await run.test.advanceUntil(c.lock('free'), { timeoutMs: 1000 })).toMatchObject({ name: 'free' })
})

test('grants do not wait until a new standby has a large table', async () => {
  await using cluster = await testCluster(3, { latency: { minMs: 50, maxMs: 50 } })
  const [a, b, c] = cluster.nodes
  const names = Array.from({ length: 4000 }, (_, index) => `order ${index}`)
  await cluster.advanceUntil(Promise.all(names.map((name) => a.lock(name))))
  await cluster.advance(2000)
  cluster.crash(b)
  // The copy takes 16 round trips of 100 ms.
  expect(await cluster.advanceUntil(c.lock('free'), { timeoutMs: 1200 })).toMatchObject({ name: 'free' })
  await cluster.advance(3000)
  expect(await cluster.advanceUntil(c.tryLock('order 0'))).toBeUndefined()
})

test('the first grant of a new coordinator does not wait for its stalled predecessor', async () => {
  await using cluster = await testCluster(3, { latency: { minMs: 1, maxMs: 4 } })
  const [a, b, c] = cluster.nodes
  await cluster.advanceUntil(b.lock('held'))
  await cluster.advance(1000)
  cluster.network.blockLoop(a.self.address)
  // R3: it keeps its role for 7.5 s.
  expect(await cluster.advanceUntil(c.lock('free'), { timeoutMs: 8000 })).toMatchObject({ name: 'free' })
})
