/** The failure of one member delays only its own units and locks (G4, B1 to B4). All times are virtual. */
import { describe, expect, test } from 'vitest'
import { type Cluster, type EntityFactory, keepMajority, manual } from '../../../src/node/index.js'
import { memoryArbiter, type TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'

const SHARDS = 10
const FAST = { failoverAfterMs: 2000, heartbeat: { intervalMs: 250, acceptablePauseMs: 750 } }
/** By age: the coordinator, its standby, and a member without a role. */
const VICTIMS = [0, 1, 4]

/** Five members. Each runs two shards, and holds the lock with its own name. */
async function atWork(options: TestClusterOptions = {}) {
  const test = await testCluster(5, options)
  const shards = new Map(test.nodes.map((node) => [node, new Set<string>()]))
  const stoppedOn = new Set<Cluster>()
  for (const [node, running] of shards) {
    node.on('unitStarted', ({ unit }) => unit.startsWith('cells#') && running.add(unit))
    node.on('unitStopped', ({ unit }) => running.delete(unit) && stoppedOn.add(node))
    node.sharded('cells', { shards: SHARDS, factory: () => ({ handle: () => '' }) })
  }
  const take = (node: Cluster, name: string) => test.advanceUntil(node.lock(name))
  const locks = await test.advanceUntil(Promise.all(test.nodes.map((node) => node.lock(node.self.nodeId))))
  const isBalanced = () => [...shards.values()].every(({ size }) => size === SHARDS / 5)
  await test.advanceUntil(isBalanced)
  stoppedOn.clear()
  const besides = (victim: Cluster) => test.nodes.filter((node) => node !== victim)
  return {
    test,
    locks,
    take,
    besides,
    isBalanced,
    shardsOn: (nodes: readonly Cluster[]) => nodes.flatMap((node) => [...(shards.get(node) ?? [])]),
    /** The other members on which a shard has stopped or a lock was aborted. */
    disturbed: (victim: Cluster) =>
      test.nodes
        .filter((node, index) => node !== victim && (stoppedOn.has(node) || locks[index]?.signal.aborted))
        .map(({ self }) => self.nodeId),
    [Symbol.asyncDispose]: () => test.close(),
  }
}

describe.each([
  ['crash', 2000, 4000],
  ['pause', 6000, 5000],
] as const)('after a %s', (fault, lockMs, unitsMs) => {
  test.each(VICTIMS)(`of member %i, a free lock is granted within ${lockMs} ms`, async (index) => {
    // The victim's work must still wait when the free lock is granted.
    await using run = await atWork({ downing: keepMajority({ stableAfterMs: 21_000 }) })
    const victim = run.test.nodes[index] as Cluster
    const healthy = run.besides(victim)
    const last = await run.take(victim, 'free')
    await run.test.advanceUntil(last.release())
    const sinceMs = run.test.nowMs
    run.test[fault](victim)
    const { fence } = await run.take(healthy[2] as Cluster, 'free')
    expect(run.test.nowMs - sinceMs).toBeLessThan(lockMs)
    expect(fence).toBeGreaterThan(last.fence)

    await run.test.advance(15_000 - (run.test.nowMs - sinceMs))
    const tries = run.test.nodes.map(({ self }) => (healthy[0] as Cluster).tryLock(self.nodeId))
    expect((await run.test.advanceUntil(Promise.all(tries))).filter(Boolean)).toEqual([])
    expect(run.shardsOn(healthy)).toHaveLength(SHARDS - 2)
    await run.take(healthy[0] as Cluster, victim.self.nodeId)
    await run.test.advanceUntil(() => run.shardsOn(healthy).length === SHARDS)
    expect(run.disturbed(victim)).toEqual([])
  })

  test.each(VICTIMS)(`of member %i, fast failover moves its work within ${unitsMs} ms`, async (index) => {
    await using run = await atWork(FAST)
    const victim = run.test.nodes[index] as Cluster
    const healthy = run.besides(victim)
    const sinceMs = run.test.nowMs
    run.test[fault](victim)
    const next = await run.take(healthy[2] as Cluster, victim.self.nodeId)
    await run.test.advanceUntil(() => run.shardsOn(healthy).length === SHARDS)
    expect(run.test.nowMs - sinceMs).toBeLessThan(unitsMs)
    expect(next.fence).toBeGreaterThan(run.locks[index]?.fence as number)
    expect(run.disturbed(victim)).toEqual([])
    expect(healthy[0]?.state.members).toHaveLength(5)
  })
})

test.each([0, 4])('member %i owns work again when it returns after a fast failover', async (index) => {
  await using run = await atWork(FAST)
  const victim = run.test.nodes[index] as Cluster
  const { uid } = victim.self
  run.test.pause(victim)
  await run.test.advanceUntil(() => run.shardsOn(run.besides(victim)).length === SHARDS)
  run.test.resume(victim)
  await expect(run.test.advanceUntil(run.locks[index]!.ready())).rejects.toMatchObject({
    code: 'ERR_SKEIN_FENCED',
  })
  await run.test.advanceUntil(run.isBalanced)
  expect(new Set(run.shardsOn(run.test.nodes)).size).toBe(SHARDS)
  await run.take(victim, 'another')
  expect(victim.self.uid).toBe(uid)
})

test('a new unit starts while the failed coordinator still has a lease', async () => {
  await using run = await atWork()
  const [a, b] = run.test.nodes
  run.test.crash(a)
  const election = b.election('late')
  await run.test.advanceUntil(() => election.isLeader, { timeoutMs: 2000 })
  expect(run.disturbed(a)).toEqual([])
})

test('a lock passes over a waiter that has crashed', async () => {
  await using run = await atWork()
  const [, , c, d, e] = run.test.nodes
  d.lock('node-2').catch(() => {})
  await run.test.advance(100)
  const waiting = e.lock('node-2')
  run.test.crash(d)
  await run.test.advanceUntil(() => c.state.unreachable.length > 0)
  await run.test.advance(500)
  void run.locks[2]?.release()
  expect(await run.test.advanceUntil(waiting, { timeoutMs: 1000 })).toMatchObject({ name: 'node-2' })
})

test('a release that the failed coordinator has missed frees the lock', async () => {
  await using run = await atWork()
  const [a, b] = run.test.nodes
  run.test.crash(a)
  void run.locks[3]?.release()
  expect(await run.test.advanceUntil(b.lock('node-3'), { timeoutMs: 2000 })).toMatchObject({ name: 'node-3' })
})

test('a table of many pages survives two coordinators that fail in turn', async () => {
  await using run = await atWork()
  const [a, b, c, , e] = run.test.nodes
  const names = Array.from({ length: 600 }, (_, index) => `order ${index}`)
  await run.test.advanceUntil(Promise.all(names.map((name) => a.lock(name))))
  for (const victim of [a, b]) {
    run.test.crash(victim)
    await run.test.advanceUntil(c.lock(`after ${victim.self.nodeId}`), { timeoutMs: 2000 })
  }
  const tries = await run.test.advanceUntil(Promise.all(names.map((name) => e.tryLock(name))))
  expect(tries.filter(Boolean)).toEqual([])
})

test('without a copy, nothing is granted until the leases of the missing holders have ended', async () => {
  await using run = await atWork()
  const [a, b, c] = run.test.nodes
  const sinceMs = run.test.nowMs
  run.test.cut([a, b])
  await run.take(c, 'free')
  expect(run.test.nowMs - sinceMs).toBeGreaterThan(3600)
  expect(run.locks.map(({ signal }) => signal.aborted)).toEqual([true, true, false, false, false])
})

test('the standby is in another zone, so the loss of a zone delays no free lock', async () => {
  await using cluster = await testCluster(5, { each: (index) => ({ zone: index < 2 ? 'east' : 'west' }) })
  const [a, b, , d] = cluster.nodes
  await cluster.advanceUntil(a.lock('first'))
  await cluster.advance(1000)
  for (const node of [a, b]) cluster.crash(node)
  expect(await cluster.advanceUntil(d.lock('free'), { timeoutMs: 2000 })).toMatchObject({ name: 'free' })
})

test.each([0, 4])(
  'after a fast failover of member %i, its entities answer from their saved state',
  async (index) => {
    await using cluster = await testCluster(5, { ...FAST, snapshots: 'replicated' })
    const factory: EntityFactory = (_id, context, snapshot) => {
      let count = snapshot?.[0] ?? 0
      const handle = async () => {
        count += 1
        await context.save()
        return Uint8Array.of(count)
      }
      return { handle, snapshot: () => Uint8Array.of(count) }
    }
    const [, , counters] = cluster.nodes.map((node) =>
      node.sharded('counters', { shards: 5, remember: true, factory }),
    )
    await cluster.advance(5000)
    const ids = Array.from({ length: 20 }, (_, id) => `${id}`)
    const countAll = (timeoutMs: number) =>
      cluster.advanceUntil(Promise.all(ids.map(async (id) => (await counters!.entity(id).request(''))[0])), {
        timeoutMs,
      })
    await countAll(1000)
    cluster.cut(cluster.nodes[index] as Cluster)
    const sinceMs = cluster.nowMs
    await cluster.advanceUntil(() => cluster.nodes[2].state.unreachable.length > 0)
    expect(await countAll(5000 - (cluster.nowMs - sinceMs))).toEqual(ids.map(() => 2))
  },
)

test('a coordinator that reaches only the arbiter leaves its standby in the record', async () => {
  await using run = await atWork({ arbiter: memoryArbiter() })
  const [a, , c] = run.test.nodes
  run.test.cut(a)
  a.lock('own').catch(() => {})
  expect(await run.test.advanceUntil(c.lock('free'), { timeoutMs: 6000 })).toMatchObject({ name: 'free' })
})

test('with an arbiter, the last member grants locks again within a lease', async () => {
  await using run = await atWork({ arbiter: memoryArbiter(), downing: manual() })
  const [a] = run.test.nodes
  for (const node of run.besides(a)) run.test.crash(node)
  expect(await run.test.advanceUntil(a.lock('free'), { timeoutMs: 25_000 })).toMatchObject({ name: 'free' })
})

test('the first grant of a history already has a copy', async () => {
  await using cluster = await testCluster(5)
  const [a, , c] = cluster.nodes
  const election = a.election('first')
  await cluster.advanceUntil(() => election.isLeader)
  cluster.crash(a)
  expect(await cluster.advanceUntil(c.lock('free'), { timeoutMs: 2000 })).toMatchObject({ name: 'free' })
})
