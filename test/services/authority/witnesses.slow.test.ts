/** Witnesses keep leases valid while event loops are slow, and still let work move soon (W1 to W5). Times are virtual. */
import { expect, test } from 'vitest'
import { type Cluster, keepOldest } from '../../../src/node/index.js'
import type { TestCluster, TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'

const FAST_MS = 6000
const LIMIT_MS = 30_000

/** Each node holds the lock of its own name. */
async function holding(count: number, options: (index: number) => TestClusterOptions = () => ({})) {
  const test = await testCluster(1, options(0))
  for (let index = 1; index < count; index++) await test.add(options(index))
  const nodes: Cluster[] = [...test.nodes]
  const locks = await test.advanceUntil(Promise.all(nodes.map((node) => node.lock(node.self.nodeId))))
  const hasAborted = (node: Cluster) => locks[nodes.indexOf(node)]!.signal.aborted
  return {
    test,
    nodes,
    aborted: () => nodes.filter(hasAborted).map(({ self }) => self.nodeId),
    /** Resolves with the time until `taker` has the locks of `lost`, which have aborted by then if they still run. */
    async takeOverMs(taker: Cluster, lost: readonly Cluster[]) {
      const sinceMs = test.nowMs
      const take = async (node: Cluster) => {
        await taker.lock(node.self.nodeId)
        expect(hasAborted(node) || !test.running.includes(node), node.self.nodeId).toBe(true)
      }
      await test.advanceUntil(Promise.all(lost.map(take)))
      return test.nowMs - sinceMs
    },
    [Symbol.asyncDispose]: () => test.close(),
  }
}

async function block(test: TestCluster<1>, nodes: readonly Cluster[], ms: number): Promise<void> {
  for (const { self } of nodes) test.network.blockLoop(self.address)
  await test.advance(ms)
  for (const { self } of nodes) test.network.unblockLoop(self.address)
  await test.advance(5000)
}

const idsOf = (nodes: readonly Cluster[]) => nodes.map(({ self }) => self.nodeId)

test.each([
  [2, [0]],
  [3, [0, 1]],
  [3, [1, 2]],
  [3, [0, 1, 2]],
  [12, [0, 1, 2, 3, 4, 5, 6]],
])(
  'of %i members, %j block for 25 s right after the first grant, and keep all locks',
  async (count, some) => {
    await using run = await holding(count)
    const termOf = () => run.nodes[0]!.explain().authority?.term
    const term = termOf()
    await block(
      run.test,
      run.nodes.filter((_, at) => some.includes(at)),
      25_000,
    )
    expect(run.aborted()).toEqual([])
    expect(termOf()).toBe(term)
  },
)

test('echoes keep a lease only up to maxLoopStallMs', async () => {
  await using run = await holding(3, () => ({ maxLoopStallMs: 10_000 }))
  for (const { self } of run.nodes.slice(0, 2)) run.test.network.blockLoop(self.address)
  await run.test.advance(8000)
  expect(run.aborted()).toEqual([])
  await run.test.advance(2000)
  expect(run.aborted()).toEqual(idsOf(run.nodes.slice(2)))
  for (const { self } of run.nodes.slice(0, 2)) run.test.network.unblockLoop(self.address)
})

test('a holder that is cut off while echoes keep its lease aborts before its work moves', async () => {
  await using run = await holding(3)
  const [first, second, holder] = run.nodes as [Cluster, Cluster, Cluster]
  for (const { self } of [first, second]) run.test.network.blockLoop(self.address)
  await run.test.advance(10_000)
  run.test.cut(holder)
  for (const { self } of [first, second]) run.test.network.unblockLoop(self.address)
  expect(await run.takeOverMs(second, [holder])).toBeLessThan(2 * FAST_MS)
})

test('a holder that is cut off while its own loop is blocked aborts before its work moves', async () => {
  await using run = await holding(3)
  const [, other, holder] = run.nodes as [Cluster, Cluster, Cluster]
  run.test.network.blockLoop(holder.self.address)
  await run.test.advance(3000)
  run.test.cut(holder)
  await run.test.advance(3000)
  run.test.network.unblockLoop(holder.self.address)
  expect(await run.takeOverMs(other, [holder])).toBeLessThan(FAST_MS)
})

test('a frozen process has sent no pings, and gets time for a renewal', async () => {
  await using run = await holding(1)
  const joiner = await run.test.add({ dataDir: false })
  const { signal } = await run.test.advanceUntil(joiner.lock('report'))
  for (const node of run.test.running) run.test.pause(node)
  await run.test.advance(10_000)
  for (const node of run.test.running) run.test.resume(node)
  await run.test.advance(5000)
  expect([run.aborted(), signal.aborted]).toEqual([[], false])
})

test.each([1, 3])('%i members restart together, and block right after their first grants', async (count) => {
  await using run = await holding(count)
  const { test } = run
  for (const node of run.nodes) test.crash(node)
  const nodes = await Promise.all(run.nodes.map((node) => test.restart(node)))
  const locks = await test.advanceUntil(Promise.all(nodes.map((node) => node.lock(node.self.nodeId))))
  await block(test, nodes, 10_000)
  expect(locks.filter(({ signal }) => signal.aborted)).toEqual([])
})

test('a holder that sends but does not receive stops pinging, so its work moves before the limit', async () => {
  await using run = await holding(3)
  const [, other, holder] = run.nodes as [Cluster, Cluster, Cluster]
  run.test.network.clog('any', holder.self.address, 2 * LIMIT_MS)
  expect(await run.takeOverMs(other, [holder])).toBeLessThan(LIMIT_MS / 2)
})

test.each([9, 30])('one zone of three is lost with the coordinator, among %i members', async (count) => {
  // The oldest members share a zone, so they must not all be witnesses.
  await using run = await holding(count, (index) => ({ zone: `zone-${Math.floor((3 * index) / count)}` }))
  const lost = run.nodes.slice(0, count / 3)
  await run.test.advance(2000)
  expect(run.nodes.at(-1)!.explain().authority?.coordinator).toBe(lost[0]!.self.uid)
  run.test.cut(lost)
  expect(await run.takeOverMs(run.nodes.at(-1)!, lost)).toBeLessThan(FAST_MS)
  await run.test.advance(10_000)
  expect(run.aborted()).toEqual(idsOf(lost))
})

test('if most witnesses are lost with the coordinator, their work moves at the limit, and no other aborts', async () => {
  await using run = await holding(12)
  const lost = run.nodes.slice(0, 5)
  await run.test.advance(2000)
  run.test.cut(lost)
  const tookMs = await run.takeOverMs(run.nodes.at(-1)!, lost)
  expect(tookMs).toBeGreaterThan(LIMIT_MS)
  expect(tookMs).toBeLessThan(LIMIT_MS + 2000)
  expect(run.aborted()).toEqual(idsOf(lost))
})

test('a minority that the strategy keeps takes over as soon as a majority would', async () => {
  await using run = await holding(4, () => ({ downing: keepOldest() }))
  const [oldest, second, ...lost] = run.nodes as [Cluster, Cluster, ...Cluster[]]
  run.test.cut(lost)
  expect(await run.takeOverMs(second, lost)).toBeLessThan(FAST_MS)
  expect(oldest.explain().authority?.hasLease).toBe(true)
})

test('a witness that restarts with its disk reports for its former incarnation', async () => {
  await using run = await holding(3)
  const [first, second, third] = run.nodes as [Cluster, Cluster, Cluster]
  for (const node of [second, third]) run.test.crash(node)
  await run.test.restart(second)
  expect(await run.takeOverMs(first, [third])).toBeLessThan(FAST_MS)
})

test('after all members were replaced, the former witnesses delay no failover', async () => {
  await using run = await holding(3)
  const { test, nodes } = run
  for (const node of nodes) {
    await test.add()
    await test.advanceUntil(node.leave())
  }
  const [taker, , victim] = test.running as [Cluster, Cluster, Cluster]
  await test.advanceUntil(victim.lock('report'))
  await test.advance(500)
  test.crash(victim)
  await test.advanceUntil(taker.lock('report'), { timeoutMs: FAST_MS })
})

test.each([3, 4, 5])(
  'of %i members, leavers stay until they have reported one that just fell silent',
  async (count) => {
    await using run = await holding(count)
    const [first, victim, ...leavers] = run.nodes as [Cluster, Cluster, ...Cluster[]]
    run.test.cut(victim)
    const leaving = Promise.all(leavers.slice(0, 2).map((node) => node.leave()))
    expect(await run.takeOverMs(first, [victim])).toBeLessThan(FAST_MS)
    await run.test.advanceUntil(leaving)
  },
)
