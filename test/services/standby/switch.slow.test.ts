/** The switch from the basic rules of a stored record. All times are virtual. */
import { expect, test, vi } from 'vitest'
import type { Cluster } from '../../../src/node/index.js'
import { DiskInMemory } from '../../../src/node/test-cluster/memory-storage.js'
import { Acceptor } from '../../../src/services/authority/protocol/acceptor.js'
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
