/** The default lease (R5 to R7): how soon work moves, and what does not move it. All times are virtual. */
import { describe, expect, test } from 'vitest'
import { type Cluster, keepMajority, manual } from '../../../src/node/index.js'
import {
  memoryArbiter,
  type TestCluster,
  type TestClusterOptions,
} from '../../../src/node/subpaths/testing.js'
import { TEST_SEED } from '../../support/seed.js'
import { testCluster } from '../../support/test-cluster.js'

const SEEDS = [0, 1, 2].map((index) => 3 * TEST_SEED + index)
const ENTITIES = 24
const ROLES = [
  ['the newest member', -1],
  ['the coordinator', 0],
] as const

/** Each node holds a lock, and writes to the next entity every 50 ms. */
async function serve(count: number, seed: number, options: TestClusterOptions = {}) {
  const seen = { disturbances: [] as string[], failures: [] as string[], longestMs: 0 }
  const writers = new Map<Cluster, (id: string) => Promise<unknown>>()
  const setup = (node: Cluster, test: TestCluster) => {
    const counters = node.sharded('counters', {
      shards: 12,
      state: { count: 0 },
      handle: async (state) => {
        // Some calls are inside their handler when a fault begins.
        await test.sleep(60)
        state.count += 1
        return String(state.count)
      },
    })
    writers.set(node, (id) => counters.entity(id).request('add', { idempotent: true }))
  }
  const test = await testCluster(count, { seed, setup, ...options })
  const nodes = [...test.nodes]
  const ids = Array.from({ length: ENTITIES }, (_, index) => `counter-${index}`)
  const writeAll = (node: Cluster) => Promise.all(ids.map((id) => writers.get(node)!(id)))
  await test.advanceUntil(writeAll(nodes[0]!))
  // The faults of different seeds meet the renewals and heartbeats in different phases.
  await test.advance(10_000 + ((seed * 337) % 1000))
  const callers = new Set(nodes)
  const pending = new Set<{ readonly node: Cluster }>()
  const call = async (node: Cluster, id: string) => {
    const [entry, startMs] = [{ node }, test.nowMs]
    pending.add(entry)
    await writers.get(node)!(id).catch((error) => callers.has(node) && seen.failures.push(error.code))
    pending.delete(entry)
    if (callers.has(node)) seen.longestMs = Math.max(seen.longestMs, test.nowMs - startMs)
  }
  let isCalling = true
  for (const node of nodes) {
    const { nodeId } = node.self
    const { signal } = await test.advanceUntil(node.lock(nodeId))
    signal.addEventListener('abort', () => seen.disturbances.push(`${nodeId} lock`))
    for (const type of ['leaseExpired', 'unitStarted', 'unitStopped'] as const)
      node.on(type, () => seen.disturbances.push(`${nodeId} ${type}`))
    void (async () => {
      for (let at = 0; isCalling && callers.has(node); at += 5) {
        void call(node, ids[at % ENTITIES]!)
        await test.sleep(50)
      }
    })()
  }
  await test.advance(500)
  return {
    test,
    nodes,
    callers,
    writeAll,
    /** Ends the calls, and waits for those in flight. */
    async finish() {
      await test.advance(5000)
      isCalling = false
      await test.advanceUntil(() => [...pending].every(({ node }) => !callers.has(node)))
      return { ...seen, disturbances: [...seen.disturbances] }
    },
    async [Symbol.asyncDispose]() {
      isCalling = false
      await test.close()
    },
  }
}

const leaseMsOf = (node: Cluster) => node.explain().authority?.leaseMs

describe.each(ROLES)('%s', (_, index) => {
  const faults = {
    'is killed': (test: TestCluster, node: Cluster) => test.crash(node),
    'loses power': (test: TestCluster, node: Cluster) => {
      test.cut(node)
      test.pause(node)
    },
  }

  test.each(['is killed', 'loses power'] as const)(
    '%s: its work moves within 5 s, and no idempotent call fails',
    async (fault) => {
      for (const seed of SEEDS) {
        await using run = await serve(3, seed)
        const { test, nodes, callers } = run
        const [victim, other] = [nodes.at(index)!, nodes[1]!]
        expect(other.explain().authority?.coordinator).toBe(nodes[0]!.self.uid)
        const startMs = test.nowMs
        callers.delete(victim)
        faults[fault](test, victim)
        await test.advanceUntil(other.lock(victim.self.nodeId))
        expect(test.nowMs - startMs).toBeLessThanOrEqual(4800)
        await test.advanceUntil(run.writeAll(other))
        expect(test.nowMs - startMs).toBeLessThanOrEqual(5500)
        const { failures, longestMs, disturbances } = await run.finish()
        expect(failures).toEqual([])
        expect(longestMs).toBeLessThanOrEqual(5500)
        const ofSurvivors = disturbances.filter((one) => !one.startsWith(victim.self.nodeId))
        expect(ofSurvivors.filter((one) => !one.endsWith('unitStarted'))).toEqual([])
        await test.advanceUntil(() => other.state.members.length === 2)
        expect(test.nowMs - startMs).toBeGreaterThanOrEqual(20_000)
      }
    },
  )
})

type Disturbance = (test: TestCluster, node: Cluster) => Promise<void>

async function block(test: TestCluster, { self }: Cluster, ms: number): Promise<void> {
  test.network.blockLoop(self.address)
  await test.advance(ms)
  test.network.unblockLoop(self.address)
}

const DISTURBANCES: Record<string, Disturbance> = {
  'a freeze of 2 s': async (test, node) => {
    test.pause(node)
    await test.advance(2000)
    test.resume(node)
  },
  'an outage of 2 s': async (test, node) => {
    test.cut(node)
    await test.advance(2000)
    test.heal()
  },
  'a loop that is blocked for 20 s': (test, node) => block(test, node, 20_000),
  'a loop that is blocked three times for 5 s, without time for a renewal': async (test, node) => {
    for (let turn = 0; turn < 3; turn++) {
      await block(test, node, 5000)
      await test.advance(0)
    }
  },
  'a disk that hangs for 8 s during a join': async (test, node) => {
    test.failDisk(node, 'hung')
    await Promise.all([test.add({ setup: () => {} }), test.advance(8000)])
    test.repairDisk(node)
  },
}

const OF_ALL_NODES: Record<string, Disturbance> = {
  'a delay of 3.6 s on all links, as TCP makes of an outage of 2 s': async (test) => {
    test.network.clog('any', 'any', 3600)
    await test.advance(3600)
  },
  'an outage of the whole network for 2 s': async (test) => {
    for (const node of test.nodes) test.cut(node)
    await test.advance(2000)
    test.heal()
  },
  'a join and a leave while every disk takes 2 s': async (test) => {
    let isSlow = true
    const nodes = [...test.nodes]
    void (async () => {
      while (isSlow) {
        for (const node of nodes) test.failDisk(node, 'hung')
        await test.sleep(2000)
        for (const node of nodes) test.repairDisk(node)
        await test.sleep(1)
      }
    })()
    const joiner = await test.add({ setup: () => {} })
    await test.advanceUntil(() => joiner.explain().authority?.voters === 4)
    await test.advanceUntil(joiner.leave())
    isSlow = false
  },
  '5% packet loss for a minute': async (test) => {
    test.network.loss('any', 'any', 0.05)
    await test.advance(60_000)
    test.heal()
  },
}

async function expectCalm(disturb: Disturbance, index: number): Promise<void> {
  for (const seed of SEEDS) {
    await using run = await serve(3, seed)
    await disturb(run.test, run.nodes.at(index)!)
    expect(await run.finish()).toMatchObject({ disturbances: [], failures: [] })
  }
}

describe('nothing aborts, moves or fails', () => {
  for (const [role, index] of ROLES)
    test.each(Object.keys(DISTURBANCES))(`${role} has %s`, (name) => expectCalm(DISTURBANCES[name]!, index))

  test.each(Object.keys(OF_ALL_NODES))('%s', (name) => expectCalm(OF_ALL_NODES[name]!, 0))

  test('the loop of the member that decides the quorum of two is blocked for 15 s', async () => {
    await using run = await serve(2, TEST_SEED)
    await run.test.advance(15_000)
    await block(run.test, run.nodes[0]!, 15_000)
    expect(await run.finish()).toMatchObject({ disturbances: [], failures: [] })
  })
})

test.each([
  [5, 2],
  [9, 4],
])('if of %i members the %i oldest are cut off, the others keep their leases', async (count, lost) => {
  await using test = await testCluster(count)
  const others = test.nodes.slice(lost)
  const locks = await test.advanceUntil(Promise.all(others.map((node) => node.lock(node.self.nodeId))))
  await test.advance(1000)
  test.cut(test.nodes.slice(0, lost))
  await test.advance(10_000)
  expect(locks.filter(({ signal }) => signal.aborted)).toEqual([])
})

test('a member that is cut off for longer stops its work before that moves, and stays a member', async () => {
  await using run = await serve(3, TEST_SEED)
  const { test, nodes } = run
  const [, other, victim] = nodes as [Cluster, Cluster, Cluster]
  const [{ uid }, { signal }] = [victim.self, await test.advanceUntil(victim.lock('report'))]
  test.cut(victim)
  expect(await test.advanceUntil(other.lock('report').then(() => signal.aborted))).toBe(true)
  test.heal()
  await test.advanceUntil(victim.lock('another'), { timeoutMs: 5000 })
  expect(victim.self.uid).toBe(uid)
})

test.each<[string, number, () => TestClusterOptions]>([
  ['the defaults', 4600, () => ({})],
  ['a shorter stableAfterMs', 4600, () => ({ downing: keepMajority({ stableAfterMs: 7000 }) })],
  ['slower detection', 7631, () => ({ heartbeat: { acceptablePauseMs: 5000 } })],
  ['a longer stableAfterMs', 30_000, () => ({ downing: keepMajority({ stableAfterMs: 30_000 }) })],
  ['failoverAfterMs', 12_000, () => ({ failoverAfterMs: 12_000 })],
  ['manual()', 20_000, () => ({ downing: manual() })],
  ['an arbiter', 20_000, () => ({ arbiter: memoryArbiter() })],
])('with %s, a lease lasts %i ms', async (_, leaseMs, options) => {
  await using test = await testCluster(3, options())
  await test.advanceUntil(test.nodes[0].lock('report'))
  await test.advance(30_000)
  expect(leaseMsOf(test.nodes[0])).toBeCloseTo(leaseMs, -1)
})
