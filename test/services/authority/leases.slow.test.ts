/** Leases and failover within one history (G1, G3). All times are virtual. */
import { expect, test } from 'vitest'
import { keepMajority, keepOldest } from '../../../src/node/index.js'
import { cronCoordinator } from '../../../src/services/locks/cron.js'
import { testCluster } from '../../support/test-cluster.js'
import { DISKS, deploy } from './deployment.js'

test('a cluster without units or locks sends no message for them', async () => {
  await using cluster = await testCluster(3)
  await cluster.advance(10_000)
  for (const node of cluster.nodes) {
    expect(node.explain().authority).toBeUndefined()
    expect(node.counters()['requestsOut']).toBe(0)
  }
})

test.each([
  [{}, 3600, 5000],
  [{ stableAfterMs: 7000, downRemovalMarginMs: 7000 }, 3600, 5000],
  [{ stableAfterMs: 21_000 }, 21_000, 28_000],
])('with %j, a silent owner is replaced after %i to %i ms', async (times, leastMs, mostMs) => {
  await using run = await deploy(5, { ...DISKS, downing: keepMajority(times) })
  const [a, b] = run.test.nodes
  run.test.cut(a)
  const failoverMs = await run.failoverMs(b)
  expect(failoverMs).toBeGreaterThan(leastMs)
  expect(failoverMs).toBeLessThan(mostMs)
  expect(run.owners()).toEqual(['node-1'])
  expect(run.expired).toEqual(['node-0'])
})

test('a lock holder that is cut off is aborted before the next holder gets the lock', async () => {
  await using run = await deploy(3)
  const [a, , c] = run.test.nodes
  await (await run.lock(a)).release()
  const held = await run.lock(c)
  run.test.cut(c)
  await run.lock(a)
  expect(held.signal.reason).toMatchObject({ code: 'ERR_SKEIN_FENCED' })
})

test('the loss of the coordinator aborts no holder on the surviving side', async () => {
  await using run = await deploy(3, DISKS)
  const [a, b, c] = run.test.nodes
  const held = await run.lock(c)
  run.test.cut(a)
  await run.failoverMs(b)
  expect(held.signal.aborted).toBe(false)
})

test('with default settings, the loss of one machine skips no cron run', async () => {
  await using run = await deploy(3)
  const [a, b, c] = run.test.nodes
  await (await run.lock(a)).release()
  run.test.cut(a)
  // node-cron waits 30 s for a decision by default.
  const decisions = [b, c].map((node) => cronCoordinator(node).shouldRun('backup:1', 30_000))
  expect((await run.test.advanceUntil(Promise.all(decisions))).sort()).toEqual([false, true])
})

test('the quorum follows the strategy: under keepOldest the smaller side keeps its leases', async () => {
  await using run = await deploy(5, { ...DISKS, downing: keepOldest({ stableAfterMs: 7000 }) })
  const [a, b] = run.test.nodes
  run.test.cut([a, b])
  await run.test.advanceUntil(() => a.explain().authority?.voters === 2)
  expect(run.expired.sort()).toEqual(['node-2', 'node-3', 'node-4'])
})

test('a pause of all nodes suspends work, and a renewal resumes it without an abort', async () => {
  await using run = await deploy(3)
  const held = await run.lock(run.test.nodes[1])
  for (const node of run.test.nodes) run.test.pause(node)
  await run.test.advance(40_000)
  for (const node of run.test.nodes) run.test.resume(node)
  await run.test.advanceUntil(held.ready())
  await run.test.advance(10_000)
  expect(run.expired).toEqual([])
})

test('a restart of the owner ends its lease at once', async () => {
  await using run = await deploy(3)
  const [a, b] = run.test.nodes
  await run.test.restart(a)
  expect(await run.failoverMs(b)).toBeLessThan(3000)
})

test('voters follow the members from five nodes down to one, without a wait', async () => {
  await using run = await deploy(5, DISKS)
  const { nodes } = run.test
  const sinceMs = run.test.nowMs
  for (const node of nodes.slice(0, 4)) await run.test.advanceUntil(node.leave())
  await run.failoverMs(nodes[4])
  expect(run.test.nowMs - sinceMs).toBeLessThan(5000)
  expect(nodes[4].explain().authority).toMatchObject({ voters: 1, hasLease: true })
  expect(run.histories).toEqual(['firstStart'])
})

test('a voter that an operator downs keeps voting until the rest can do without it', async () => {
  await using run = await deploy(2, { ...DISKS, rejoin: false })
  const [a, b] = run.test.nodes
  b.down(a.self)
  await run.failoverMs(b)
  expect(await run.test.advanceUntil(a.closed)).toMatchObject({ reason: 'downed' })
  expect(run.histories).toEqual(['firstStart'])
})
