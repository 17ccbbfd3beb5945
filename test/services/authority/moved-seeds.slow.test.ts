/**
 * F5: all seeds return at new addresses, and the other members keep the old ones in their configuration.
 * Only the seeds can then bring the two sides together. All times are virtual.
 */
import { expect, test } from 'vitest'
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
const OLD_SEEDS = [1, 2, 3]
const NEW_SEEDS = [11, 12, 13]
const OTHERS = [4, 5]

/** Five durable voters with a singleton. Unlike `testCluster`, this can move a disk to another address. */
async function deploy() {
  const time = new TestTime()
  const network = testNetwork({ clock: time, seed: TEST_SEED })
  const sources = sourcesOn(time)
  const world: TestWorld = {
    test: {} as TestCluster,
    time,
    network,
    sources,
    logger: silent,
  }
  const processes = new Map<number, TestProcess>()
  const histories: string[] = []
  const setup = (node: Cluster) => {
    node.on('historyStarted', ({ reason }) => histories.push(reason))
    node.singleton('job', { run: () => {}, handle: () => node.self.nodeId })
  }
  const start = (
    index: number,
    host: number,
    seeds: readonly number[],
    disk = new DiskInMemory(),
    options: TestNodeOptions = {},
  ) => {
    const all = { dataDir: 'data', rejoin: true, joinTimeoutMs: 300_000, setup, ...options }
    const process = new TestProcess(world, { index, address: at(host), disk }, all, { seeds: seeds.map(at) })
    processes.set(host, process)
    return process.setUpEnded
  }
  const sizeAt = (host: number) => processes.get(host)!.node?.state.members.length
  const areOne = (hosts: readonly number[]) =>
    hosts.every((host) => {
      const { voters, hasLease } = processes.get(host)!.node?.explain().authority ?? {}
      return voters === hosts.length && hasLease && sizeAt(host) === hosts.length
    })
  for (const host of [...OLD_SEEDS, ...OTHERS]) await start(host, host, OLD_SEEDS)
  expect(await time.race(30_000, () => areOne([...OLD_SEEDS, ...OTHERS]))).toBe(true)
  await time.race(2000)
  return {
    time,
    network,
    processes,
    histories,
    start,
    areOne,
    sizeAt,
    /** Their addresses fall silent. */
    crashSeeds() {
      for (const host of OLD_SEEDS) {
        network.cut(at(host), 'any')
        processes.get(host)!.crash()
      }
    },
    async startSeedsElsewhere() {
      for (const [i, host] of OLD_SEEDS.entries())
        await start(host, NEW_SEEDS[i]!, NEW_SEEDS, processes.get(host)!.machine.disk)
    },
    async [Symbol.asyncDispose]() {
      await time.raceFor(Promise.all([...processes.values()].map((one) => one.close())), 60_000)
      time.stop()
    },
  }
}

test.each([
  ['are still members', 2000, 0],
  ['go down just after the seeds have yielded to them', 21_800, 1500],
  ['have gone down', 30_000, 4000],
  ['have formed a cluster of their own', 2000, 100_000],
])('the others rejoin if they %s', async (_, downMs, cutMs) => {
  await using run = await deploy()
  run.crashSeeds()
  await run.time.race(downMs)
  for (const seed of NEW_SEEDS) for (const other of OTHERS) run.network.cut(at(seed), at(other))
  await run.startSeedsElsewhere()
  await run.time.race(cutMs)
  for (const seed of NEW_SEEDS) for (const other of OTHERS) run.network.heal(at(seed), at(other))
  expect(await run.time.race(45_000, () => run.areOne([...NEW_SEEDS, ...OTHERS]))).toBe(true)
  expect(run.histories).toEqual(['firstStart'])
})

test('a cluster on copied disks does not take a member of the original when that member restarts', async () => {
  await using run = await deploy()
  // The disks serve as the copies, and the original seeds continue on empty ones.
  const disks = OLD_SEEDS.map((host) => run.processes.get(host)!.machine.disk)
  for (const host of OLD_SEEDS) run.processes.get(host)!.crash()
  for (const host of OLD_SEEDS) await run.start(host, host, OLD_SEEDS)
  await run.time.race(5000)
  for (const [i, disk] of disks.entries()) await run.start(OLD_SEEDS[i]!, NEW_SEEDS[i]!, NEW_SEEDS, disk)
  await run.time.race(40_000)
  expect([run.sizeAt(1), run.areOne(NEW_SEEDS)]).toEqual([5, true])

  const restarted = run.processes.get(4)!
  restarted.crash()
  for (const host of [...OLD_SEEDS, 5]) run.network.cut(at(4), at(host))
  await run.start(4, 4, OLD_SEEDS, restarted.machine.disk)
  await run.time.race(15_000)
  expect(run.sizeAt(11)).toBe(3)
})

test('a node that has recognised its folder as a copy stays apart after it has started a history', async () => {
  await using run = await deploy()
  const { disk } = run.processes.get(1)!.machine
  run.processes.get(1)!.crash()
  await run.start(1, 1, OLD_SEEDS)
  await run.time.race(5000)
  await run.start(21, 11, [11], disk)
  await run.time.race(5000)
  expect(run.processes.get(11)!.node!.found()).toBe(true)
  await run.time.race(60_000)
  expect([run.sizeAt(1), run.areOne([11])]).toEqual([5, true])
})

test('the others rejoin if the leader of the moved seeds has restarted meanwhile', async () => {
  await using run = await deploy()
  run.crashSeeds()
  await run.time.race(2000)
  for (const seed of NEW_SEEDS) for (const other of OTHERS) run.network.cut(at(seed), at(other))
  await run.startSeedsElsewhere()
  await run.time.race(30_000)
  const leader = run.processes.get(11)!
  leader.crash()
  await run.start(1, 11, NEW_SEEDS, leader.machine.disk)
  await run.time.race(10_000)
  for (const seed of NEW_SEEDS) for (const other of OTHERS) run.network.heal(at(seed), at(other))
  expect(await run.time.race(60_000, () => run.areOne([...NEW_SEEDS, ...OTHERS]))).toBe(true)
})

/** The disks of the seeds serve as the copies, and the original seeds continue on empty ones. */
async function startCopies(
  run: Awaited<ReturnType<typeof deploy>>,
  indexes: readonly number[],
  runMs = 40_000,
) {
  const disks = OLD_SEEDS.map((host) => run.processes.get(host)!.machine.disk)
  for (const host of OLD_SEEDS) run.processes.get(host)!.crash()
  for (const host of OLD_SEEDS) await run.start(host, host, OLD_SEEDS)
  await run.time.race(5000)
  for (const [i, disk] of disks.entries()) await run.start(indexes[i]!, NEW_SEEDS[i]!, NEW_SEEDS, disk)
  await run.time.race(runMs)
}

test('a cluster on copied disks does not take a member of the original after its leader has crashed', async () => {
  await using run = await deploy()
  await startCopies(run, OLD_SEEDS)
  const restarted = run.processes.get(4)!
  run.processes.get(11)!.crash()
  restarted.crash()
  for (const host of [...OLD_SEEDS, 5]) run.network.cut(at(4), at(host))
  await run.start(4, 4, OLD_SEEDS, restarted.machine.disk)
  await run.time.race(40_000)
  expect(run.sizeAt(12)).toBe(2)
})

test('a cluster on copied disks with other nodeIds does not merge with the original', async () => {
  await using run = await deploy()
  await startCopies(run, NEW_SEEDS)
  await run.time.race(20_000)
  expect([run.sizeAt(1), run.sizeAt(11)]).toEqual([5, 3])
})

test('a cluster on the disks of stopped seeds does not take the other members when they start again', async () => {
  await using run = await deploy()
  for (const process of run.processes.values()) process.crash()
  await run.startSeedsElsewhere()
  await run.time.race(35_000)
  for (const host of OTHERS) await run.start(host, host, OLD_SEEDS, run.processes.get(host)!.machine.disk)
  await run.time.race(20_000)
  expect(run.areOne(NEW_SEEDS)).toBe(true)
})

test('a cluster on copied disks stops dialling the original as soon as it has met it', async () => {
  await using run = await deploy()
  await startCopies(run, OLD_SEEDS, 23_500)
  expect(run.areOne(NEW_SEEDS)).toBe(true)
  for (const host of [...OLD_SEEDS, ...OTHERS]) run.processes.get(host)!.crash()
  await run.start(4, 4, OLD_SEEDS, run.processes.get(4)!.machine.disk)
  await run.time.race(20_000)
  expect(run.sizeAt(11)).toBe(3)
})
