/** The lock table moves between the coordinator and a unit when the rules change. All times are virtual. */
import { expect, test, vi } from 'vitest'
import { type Cluster, keepMajority } from '../../../src/index.js'
import { Acceptor } from '../../../src/services/authority/protocol/acceptor.js'
import { TABLE_TOPIC } from '../../../src/services/locks/protocol.js'
import { ALLOCATION_TOPIC } from '../../../src/services/units/io/channel.js'
import { decodeAllocation } from '../../../src/services/units/io/codec.js'
import { DiskInMemory } from '../../../src/test-cluster/memory-storage.js'
import { testCluster } from '../../support/test-cluster.js'

/** The file `authority` is read with only the basic layer of its record, like a file of release 0.3.0. */
function readBasicRecords() {
  const { open } = DiskInMemory.prototype
  return vi.spyOn(DiskInMemory.prototype, 'open').mockImplementation(function (this: DiskInMemory, ...args) {
    const disk = open.apply(this, args)
    const register = (name: string) => {
      const real = disk.storage.register!(name)
      const read = async () => {
        const { full: _, ...file } = JSON.parse(Buffer.from((await real.read())!).toString())
        return Buffer.from(JSON.stringify(file))
      }
      return name === 'authority' ? { ...real, read } : real
    }
    return { ...disk, storage: { ...disk.storage, register } }
  })
}

test('a cluster continues from a stored record under the basic rules, and gets a standby', async () => {
  await using cluster = await testCluster(3, { dataDir: 'data' })
  const { fence } = await cluster.advanceUntil(cluster.nodes[0].lock('held'))
  const { history } = cluster.nodes[0].explain().authority!
  await cluster.advance(3000)
  using accept = vi.spyOn(Acceptor.prototype, 'accept')
  const stopped = [...cluster.nodes]
  for (const node of stopped) cluster.crash(node)
  using _disks = readBasicRecords()
  const nodes = await Promise.all(stopped.map((node) => cluster.restart(node)))
  const [a, b, c] = nodes as [Cluster, Cluster, Cluster]
  const held = await cluster.advanceUntil(b.lock('held', { timeoutMs: 60_000 }))
  await cluster.advance(3000)

  const patches = accept.mock.calls.flatMap(([, call]) => call.patch ?? [])
  expect([...new Set(patches.map(({ rules }) => rules))]).toEqual([undefined, 2])
  expect([c.explain().authority?.history, held.fence > fence]).toEqual([history, true])
  cluster.crash(a)
  await cluster.advance(3000)
  expect(await cluster.advanceUntil(c.tryLock('held'))).toBeUndefined()
  const free = await cluster.advanceUntil(c.lock('free'), { timeoutMs: 1000 })
  expect([free.fence > held.fence, held.signal.aborted]).toEqual([true, false])
})

test('the lock table starts once as a unit when a member without leases joins', async () => {
  await using cluster = await testCluster(3)
  const [a, b] = cluster.nodes
  const started: string[] = []
  for (const node of cluster.nodes) node.on('unitStarted', ({ unit }) => started.push(unit))
  await cluster.advanceUntil(a.lock('first'))
  const held = await cluster.advanceUntil(b.lock('held'))
  const { isEnough: _, ...withoutLeases } = keepMajority()
  await cluster.add({ downing: withoutLeases })
  await cluster.advanceUntil(() => b.explain().authority?.basis === 'margins')
  expect((await cluster.advanceUntil(a.lock('free'), { timeoutMs: 2000 })).fence).toBeGreaterThan(held.fence)
  expect(await cluster.advanceUntil(a.tryLock('held'))).toBeUndefined()
  expect(started).toEqual(['skein:locks'])
})

test('a table that has missed its order to stop grants no lock that the coordinator has granted', async () => {
  await using cluster = await testCluster(3)
  const [a, b] = cluster.nodes
  const { isEnough: _, ...withoutLeases } = keepMajority()
  const visitor = await cluster.add({ downing: withoutLeases })
  // The first user of locks hosts the table's unit.
  await cluster.advanceUntil(b.lock('first').then((lock) => lock.release()))
  // The unit hears neither the coordinator's orders nor its reports.
  const request = a.request.bind(a) as (...args: unknown[]) => Promise<never>
  const loss = vi
    .spyOn(a, 'request')
    .mockImplementation((...args: unknown[]) =>
      (args[1] === ALLOCATION_TOPIC && decodeAllocation(args[2] as Uint8Array)?.type === 'orders') ||
      args[1] === TABLE_TOPIC
        ? Promise.reject(new Error('lost'))
        : request(...args),
    )
  await cluster.advanceUntil(visitor.leave())
  await cluster.advance(3000)
  const held = await cluster.advanceUntil(a.lock('held'))

  // This member has never heard of the coordinator's table, so it would accept a grant of the unit.
  const joiner = await cluster.add({ downing: withoutLeases })
  await cluster.advance(1000)
  const attempt = joiner.tryLock('held')
  await cluster.advance(1000)
  expect(loss.mock.settledResults.some(({ value }) => value?.message === 'lost')).toBe(true)
  loss.mockRestore()
  expect((await cluster.advanceUntil(attempt))?.fence).toBeUndefined()
  expect(held.signal.aborted).toBe(false)
})
