/** The order and the deadline of a graceful shutdown, on whole nodes in virtual time. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../src/node/index.js'
import { cronCoordinator } from '../../src/services/locks/cron.js'
import { testCluster } from '../support/test-cluster.js'

const never = () => new Promise<never>(() => {})
const text = (bytes: Uint8Array | undefined) => Buffer.from(bytes ?? []).toString()

function counters(node: Cluster) {
  return node.sharded('counters', {
    shards: 1,
    remember: true,
    factory: (_id, _context, saved) => {
      let count = Number(text(saved))
      return { handle: () => `${++count}`, snapshot: () => Buffer.from(`${count}`) }
    },
  })
}

test('requests finish first, then user tasks run, units stop, and locks are given up', async () => {
  await using cluster = await testCluster(2)
  const [a, b] = cluster.nodes
  const steps: string[] = []
  b.singleton('job', ({ signal }) => signal.addEventListener('abort', () => steps.push('unit')))
  const held = await cluster.advanceUntil(b.lock('held'))
  held.signal.addEventListener('abort', () => void (steps.push('lock') && held.release()))
  b.beforeExit(() => cluster.sleep(1000).then(() => steps.push('task')))
  b.handle('slow', () => cluster.sleep(2000).then(() => void steps.push('request')))
  const answered = a.request(b.self, 'slow', '')
  await cluster.advance(100)
  expect(await cluster.advanceUntil(b.shutdown())).toMatchObject({ reason: 'left' })
  await answered
  expect(steps).toEqual(['request', 'task', 'unit', 'lock'])
})

test('a handler on a leaving node gets a lock, although no other node uses locks', async () => {
  await using cluster = await testCluster(2)
  const [a, b] = cluster.nodes
  b.handle('pay', async () => {
    await cluster.sleep(1000)
    await using _ = await b.lock('order')
    return 'paid'
  })
  const answer = a.request(b.self, 'pay', '')
  await cluster.advance(100)
  await cluster.advanceUntil(b.leave())
  expect(text(await answer)).toBe('paid')
})

test('messages sent just before leave() arrive, although their connection is not open yet', async () => {
  await using cluster = await testCluster(2)
  const [a, b] = cluster.nodes
  let received = 0
  a.handle('note', () => void received++)
  for (let sent = 0; sent < 2000; sent++)
    b.send(a.self, 'note', new Uint8Array(sent === 0 ? 4_000_000 : 1000))
  await cluster.advanceUntil(b.leave())
  expect(received).toBe(2000)
})

test('a hung user task and a lock that is never released cost neither state nor the quorum', async () => {
  await using cluster = await testCluster(2, { dataDir: 'data' })
  const [a, b] = cluster.nodes
  await cluster.advanceUntil(counters(a).entity('one').request(''))
  await cluster.advanceUntil(a.lock('forgotten'))
  a.beforeExit(never)
  expect(await cluster.advanceUntil(a.shutdown())).toMatchObject({ reason: 'left' })
  const answer = counters(b).entity('one').request('', { timeoutMs: 2000 })
  expect(text(await cluster.advanceUntil(answer))).toBe('2')
})

test('with a short deadline, a slow user task gets the time that the other phases do not need', async () => {
  await using cluster = await testCluster(1)
  let isDone = false
  cluster.nodes[0].beforeExit(async () => {
    await cluster.sleep(4000)
    isDone = true
  })
  expect(await cluster.advanceUntil(cluster.nodes[0].shutdown({ timeoutMs: 5000 }))).toMatchObject({
    reason: 'left',
  })
  expect(isDone).toBe(true)
})

test('if a last snapshot fails, the outcome is not `left`, and names the unit', async () => {
  await using cluster = await testCluster(1)
  const [a] = cluster.nodes
  const snapshot = () => {
    throw new Error('cannot be serialised')
  }
  a.host('job', { create: () => ({}), restore: () => ({}), snapshot })
  await cluster.advance(100)
  const outcome = { reason: 'closed', unitsAtRisk: ['job'], detail: expect.stringContaining('job') }
  expect(await cluster.advanceUntil(a.shutdown())).toEqual(outcome)
})

test('a recent cron run is not repeated after its node has left', async () => {
  await using cluster = await testCluster(2)
  const [a, b] = cluster.nodes
  const leaving = cronCoordinator(a)
  expect(await cluster.advanceUntil(leaving.shouldRun('job:1', 30_000))).toBe(true)
  leaving.onComplete('job:1')
  await a.leave()
  expect(await cluster.advanceUntil(cronCoordinator(b).shouldRun('job:1', 30_000))).toBe(false)
  expect(await cluster.advanceUntil(cronCoordinator(b).shouldRun('job:2', 30_000))).toBe(true)
})
