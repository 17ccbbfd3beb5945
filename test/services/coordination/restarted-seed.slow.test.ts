/** F6 on whole nodes in virtual time: a seed that remembers nothing delays its units and locks. */
import { expect, test } from 'vitest'
import { memoryArbiter } from '../../../src/cluster/lease/memory-arbiter.js'
import type { Cluster } from '../../../src/node/index.js'
import { DiskInMemory } from '../../../src/node/test-cluster/memory-storage.js'
import type { TestCluster, TestNodeOptions } from '../../../src/node/test-cluster/test-cluster.js'
import { testNetwork } from '../../../src/node/test-cluster/test-network.js'
import { TestProcess, type TestWorld } from '../../../src/node/test-cluster/test-process.js'
import { TestTime } from '../../../src/node/test-cluster/test-time.js'
import { silent } from '../../../src/transport/network-options.js'
import { TEST_SEED } from '../../support/seed.js'
import { sourcesOn } from '../../support/test-cluster.js'

const at = (host: number) => ({ host: `10.0.0.${host}`, port: 7355 })
const SEED = 5

/** Each process starts with an empty disk. */
function deployment() {
  const time = new TestTime()
  const network = testNetwork({ clock: time, seed: TEST_SEED })
  const world: TestWorld = {
    test: {} as TestCluster,
    time,
    network,
    sources: sourcesOn(time),
    logger: silent,
  }
  const processes: TestProcess[] = []
  /** When the singleton started, and how many owners it then had. */
  const starts: { atMs: number; owners: number }[] = []
  const signals: AbortSignal[] = []
  const received: unknown[] = []
  const run = ({ signal }: { signal: AbortSignal }) => {
    signals.push(signal)
    starts.push({ atMs: time.nowMs(), owners: signals.filter(({ aborted }) => !aborted).length })
  }
  const setup = (node: Cluster) =>
    void node.singleton('job', { run, handle: (bytes) => void received.push(bytes) })
  const until = async <T>(promise: Promise<T>) => {
    expect(await time.raceFor(promise, 30_000)).toBe(true)
    return promise
  }
  return {
    time,
    starts,
    received,
    until,
    start(host: number, options: TestNodeOptions = {}) {
      const machine = { index: host, address: at(host), disk: new DiskInMemory() }
      const process = new TestProcess(world, machine, { setup, ...options }, { seeds: [at(SEED)] })
      processes.push(process)
      return process.joined
    },
    async [Symbol.asyncDispose]() {
      await time.raceFor(Promise.all(processes.map((one) => one.close())), 60_000)
      time.stop()
    },
  }
}

test.each([
  ['alone', [], 1],
  ['with a new node that becomes the oldest member', [1], 2],
  ['with so many new nodes that the running cluster yields', [1, 2, 3], 1],
])('a seed that restarts %s gives no unit a second owner', async (_, newHosts, minMembers) => {
  await using nodes = deployment()
  const { time, until } = nodes
  const start = (host: number) => nodes.start(host, { minMembers })
  const [seed, other] = await until(
    Promise.all([start(SEED), time.race(10).then(() => start(6)), time.race(20).then(() => start(7))]),
  )
  await time.race(2000)
  await until(seed.shutdown())
  await time.race(1600)
  const restarted = start(SEED)
  await time.race(1)
  await until(Promise.all([restarted, ...newHosts.map(start)]))
  await time.race(10_000)
  expect(other.members).toHaveLength(3 + newHosts.length)
  expect(nodes.starts.length).toBeGreaterThan(1)
  expect(nodes.starts.filter(({ owners }) => owners > 1)).toEqual([])
})

test('a first start runs its units and grants its locks after a second', async () => {
  await using nodes = deployment()
  const seed = await nodes.until(nodes.start(SEED))
  const lockedMs = await nodes.until(seed.lock('report').then(() => nodes.time.nowMs()))
  for (const atMs of [lockedMs, nodes.starts[0]!.atMs]) {
    expect(atMs).toBeGreaterThanOrEqual(1000)
    expect(atMs).toBeLessThan(1100)
  }
})

test('the wait does not count towards the timeouts of the first calls', async () => {
  await using nodes = deployment()
  const seed = await nodes.until(nodes.start(SEED))
  const options = { timeoutMs: 100 }
  const calls = [
    seed.lock('report', options),
    seed.tryLock('other', options),
    seed.unit('job').request('hi', options),
  ]
  const results = await nodes.until(Promise.allSettled(calls))
  expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'fulfilled'])
})

test('the wait does not count towards the timeout of a proxy for shards', async () => {
  await using nodes = deployment()
  const seed = await nodes.until(nodes.start(SEED))
  const proxy = Promise.allSettled([seed.shardedProxy('carts', { timeoutMs: 100 })])
  await nodes.time.race(400)
  seed.sharded('carts', { shards: 1, factory: () => ({ handle: () => 'ok' }) })
  expect(await nodes.until(proxy)).toMatchObject([{ status: 'fulfilled' }])
})

test('a seed that shuts down during the wait does not join its former cluster', async () => {
  await using nodes = deployment()
  const { time, until, start } = nodes
  const [seed, other] = await until(
    Promise.all([start(SEED), time.race(10).then(() => start(6)), time.race(20).then(() => start(7))]),
  )
  await time.race(2000)
  await until(seed.shutdown())
  await time.race(1600)
  const joined: string[] = []
  other.on('memberJoined', ({ member }) => joined.push(member.nodeId))
  const restarted = await until(start(SEED))
  expect(await until(restarted.shutdown())).toMatchObject({ reason: 'left' })
  await time.race(5000)
  expect(joined).toEqual([])
})

test.each([undefined, 3000])(
  'a shutdown within %s ms still delivers messages to units',
  async (timeoutMs) => {
    await using nodes = deployment()
    const seed = await nodes.until(nodes.start(SEED))
    seed.unit('job').send('hello')
    await nodes.time.race(100)
    expect(await nodes.until(seed.shutdown({ timeoutMs }))).toMatchObject({ reason: 'left' })
    expect(nodes.received).toHaveLength(1)
  },
)

test.each([
  ['of a node without units', { setup: () => {} }, undefined],
  ['with a short deadline', {}, 700],
])('the wait does not hold up a shutdown %s', async (_, options, timeoutMs) => {
  await using nodes = deployment()
  const seed = await nodes.until(nodes.start(SEED, options))
  expect(await nodes.until(seed.shutdown({ timeoutMs }))).toMatchObject({ reason: 'left' })
  expect(nodes.time.nowMs()).toBeLessThan(800)
})

test('a later shutdown begins at once', async () => {
  await using nodes = deployment()
  const seed = await nodes.until(nodes.start(SEED))
  await nodes.time.race(1100)
  void seed.shutdown()
  await nodes.time.race(10)
  expect(seed.self.status).not.toBe('up')
})

test('with an arbiter, a first start does not wait', async () => {
  await using nodes = deployment()
  await nodes.until(nodes.start(SEED, { arbiter: memoryArbiter() }))
  await nodes.time.race(500)
  expect(nodes.starts).toHaveLength(1)
})
