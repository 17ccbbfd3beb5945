/** A process that exits gives up its lease (R8), unless another member has just failed (R9). All times are virtual. */
import { expect, test } from 'vitest'
import { type Cluster, dispatch, manual, message, on } from '../../../src/node/index.js'
import { memoryArbiter } from '../../../src/node/subpaths/testing.js'
import { exitProcess } from '../../../src/node/test-cluster/test-process.js'
import { testCluster } from '../../support/test-cluster.js'
import { DISKS, deploy } from './deployment.js'

const PROMPT_MS = 300
const add = message<void, number>('add')
const leaseMsOf = (node: Cluster) => node.explain().authority!.leaseMs!

test.each([
  ['the coordinator', 0],
  ['the newest member', 2],
])('the shards and locks of %s move at once, with their state', async (_, index) => {
  await using cluster = await testCluster(3)
  const groups = cluster.nodes.map((node) =>
    node.sharded('orders', {
      state: { count: 0 },
      handle: dispatch(on(add, (_input, state) => ++state.count)),
    }),
  )
  const addAll = () =>
    cluster.advanceUntil(
      Promise.all(Array.from({ length: 100 }, (_, id) => groups[1]!.entity(`${id}`).request(add))),
    )
  await cluster.advance(10_000)
  await addAll()
  const [victim, other] = [cluster.nodes[index]!, cluster.nodes[1]]
  const held = await cluster.advanceUntil(victim.lock('lock'))
  expect(groups[index]!.shardsHere).toBeGreaterThan(0)
  const sinceMs = cluster.nowMs
  exitProcess(victim)
  expect((await cluster.advanceUntil(other.lock('lock'))).fence).toBeGreaterThan(held.fence)
  expect(new Set(await addAll())).toEqual(new Set([2]))
  expect(cluster.nowMs - sinceMs).toBeLessThan(PROMPT_MS)
  expect(other.state.unreachable.map(({ uid }) => uid)).toEqual([victim.self.uid])
})

test.each([
  ['manual()', () => ({ ...DISKS, downing: manual() })],
  ['an arbiter', () => ({ arbiter: memoryArbiter() })],
  ['no disks', () => ({})],
])('a singleton moves at once with %s', async (_, options) => {
  await using run = await deploy(3, options())
  await run.test.advance(5000)
  exitProcess(run.test.nodes[0])
  expect(await run.failoverMs(run.test.nodes[1])).toBeLessThan(PROMPT_MS)
  expect(run.expired).toEqual([])
})

test('an abort listener finds the lease ended', async () => {
  await using run = await deploy(3, DISKS)
  const [a] = run.test.nodes
  const seen: unknown[] = []
  const { signal } = await run.lock(a)
  signal.addEventListener('abort', () => seen.push(a.explain().authority?.hasLease ?? false))
  exitProcess(a)
  expect(seen).toEqual([false])
})

test('an exit that nobody hears of counts as a crash', async () => {
  await using run = await deploy(3, DISKS)
  const [a, b] = run.test.nodes
  await run.test.advance(5000)
  run.test.cut(a)
  exitProcess(a)
  expect(await run.failoverMs(b)).toBeGreaterThan(leaseMsOf(b) / 2)
})

test('an exit during a graceful shutdown frees the locks that it waits for, once its silence is noticed', async () => {
  await using run = await deploy(3, { ...DISKS, failoverAfterMs: 60_000 })
  const [, b, c] = run.test.nodes
  const { signal } = await run.lock(c)
  void c.shutdown()
  await run.test.advanceUntil(() => signal.aborted)
  const sinceMs = run.test.nowMs
  exitProcess(c)
  await run.lock(b)
  expect(run.test.nowMs - sinceMs).toBeLessThan(5000)
})

test('an idempotent message that ends each owner reaches the third one only after a lease', async () => {
  const exitsMs: number[] = []
  await using cluster = await testCluster(7, {
    setup: (node, { sleep }) =>
      node.singleton('job', {
        handle: async () => {
          await sleep(1)
          exitsMs.push(cluster.nowMs)
          exitProcess(node)
        },
      }),
  })
  await cluster.advance(5000)
  const caller = cluster.nodes[6]
  const leaseMs = leaseMsOf(caller)
  caller
    .unit('job')
    .request('poison', { idempotent: true, timeoutMs: 600_000 })
    .catch(() => {})
  await cluster.advanceUntil(() => exitsMs.length === 4)
  const [first, ...later] = exitsMs.slice(1).map((atMs, at) => atMs - exitsMs[at]!)
  expect(first).toBeLessThan(PROMPT_MS)
  for (const gapMs of later) expect(gapMs).toBeGreaterThan(0.9 * leaseMs)
})

test('an exit counts again three leases after the last failure, and right after a leave', async () => {
  await using run = await deploy(5, DISKS)
  const [a, b, c, , e] = run.test.nodes
  await run.test.advance(5000)
  exitProcess(a)
  await run.failoverMs(b)
  await run.test.advance(Math.max(30_000, 3 * leaseMsOf(b)))
  await run.test.advanceUntil(e.shutdown())
  exitProcess(b)
  expect(await run.failoverMs(c)).toBeLessThan(PROMPT_MS)
})
