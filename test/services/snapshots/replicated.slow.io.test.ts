import { join } from 'node:path'
import { expect, test } from 'vitest'
import { diskSnapshots } from '../../../src/services/snapshots/disk/disk-snapshots.js'
import { folderForTest } from '../../support/folders.js'
import { ownerOf, start, stateIn } from './nodes.js'
import { bytes, storeContract, textOf } from './store-contract.js'

storeContract('copies on several members', async () => {
  const folder = folderForTest()
  const first = await start({ nodeId: 'n0', dataDir: join(folder, 'n0') })
  const nodes = [first, await start({ nodeId: 'n1', dataDir: join(folder, 'n1'), seed: first })]
  let opened = 0
  return async () => nodes[opened++ % nodes.length]!.snapshots
})

test('a returning member does not resurrect discarded state', async () => {
  const folder = folderForTest()
  const seed = await start({ nodeId: 'seed', dataDir: join(folder, 'seed') })
  const other = { nodeId: 'other', dataDir: join(folder, 'other'), seed }
  const away = await start(other)
  const claim = await seed.snapshots.claim('job', ownerOf(seed))
  for (const text of ['one', 'two']) await claim.save(bytes(text))
  expect(await away.snapshots.history('job')).toHaveLength(2)
  await away.close()
  await claim.discard()

  const back = await start(other)
  expect(await back.snapshots.history('job')).toEqual([])
  const next = await back.snapshots.claim('job', ownerOf(back))
  expect(next.snapshot).toBeUndefined()
  expect(await next.save(bytes('anew'))).toBe(1)
  // Its own disk now has the tombstone.
  await back.close()
  const disk = diskSnapshots(join(folder, 'other', 'snapshots'))
  expect((await disk.history('job')).map((s) => textOf(s.bytes))).toEqual(['anew'])
  await disk.close()
})

test('restarting a discarded unit clears the old state of a returning member', async () => {
  const folder = folderForTest()
  const seed = await start({ nodeId: 'seed', dataDir: join(folder, 'seed') })
  const other = { nodeId: 'other', dataDir: join(folder, 'other'), seed }
  const away = await start(other)
  const claim = await seed.snapshots.claim('job', ownerOf(seed))
  for (const text of ['one', 'two']) await claim.save(bytes(text))
  await away.close()
  await claim.discard()
  const back = await start(other)
  await claim.save(bytes('anew'))
  await back.close()
  const disk = diskSnapshots(join(folder, 'other', 'snapshots'))
  expect((await disk.history('job')).map((s) => textOf(s.bytes))).toEqual(['anew'])
  await disk.close()
})

test('a new machine with an empty disk resumes from the replicas', async () => {
  const folder = folderForTest()
  const seed = await start({ nodeId: 'seed', dataDir: join(folder, 'seed') })
  const other = await start({ nodeId: 'other', dataDir: join(folder, 'other'), seed })
  const before = await start({ nodeId: 'worker', dataDir: join(folder, 'old'), seed })
  const claim = await before.snapshots.claim('job', ownerOf(before))
  const large = new Uint8Array(3_000_000).fill(7)
  for (const state of [bytes('one'), large]) await claim.save(state)
  const text = textOf(large)
  for (const nodeId of ['old', 'seed', 'other']) expect(await stateIn(join(folder, nodeId), 'job')).toBe(text)
  await before.close()

  const after = await start({ nodeId: 'worker', dataDir: join(folder, 'new'), seed })
  const resumed = await after.snapshots.claim('job', ownerOf(after))
  expect(resumed.snapshot?.version).toBe(2)
  expect(Buffer.compare(resumed.snapshot!.bytes, large)).toBe(0)
  expect(resumed.fence).toBeGreaterThan(claim.fence)
  expect(await resumed.save(bytes('three'))).toBe(3)
  expect(textOf((await other.snapshots.history('job'))[0]?.bytes)).toBe('three')
})

test.each(['by others of the same names', 'by others of other names'])(
  'state saved once survives the replacement of all machines %s',
  async (how) => {
    const folder = folderForTest()
    const place = (nodeId: string, life: number) => ({
      nodeId: how.includes('same') ? nodeId : `${nodeId}-${life}`,
      dataDir: join(folder, `${nodeId}-${life}`),
    })
    const seed = await start(place('n0', 0))
    const claim = await seed.snapshots.claim('job', ownerOf(seed))
    await claim.save(bytes('kept while alone'))
    const nodes = [seed, await start({ ...place('n1', 0), seed }), await start({ ...place('n2', 0), seed })]
    for (const life of [1, 2]) {
      for (const nodeId of ['n0', 'n1', 'n2']) {
        // The oldest member leaves.
        await nodes.shift()!.leave()
        const successor = await start({ ...place(nodeId, life), seed: nodes[0]! })
        // The new owner claims the unit, but does not save.
        const { snapshot } = await successor.snapshots.claim('job', ownerOf(successor))
        expect(textOf(snapshot?.bytes)).toBe('kept while alone')
        nodes.push(successor)
      }
    }
    for (const node of nodes) await node.leave()
    expect(await stateIn(join(folder, 'n1-2'), 'job')).toBe('kept while alone')
    expect(await stateIn(join(folder, 'n2-2'), 'job')).toBe('kept while alone')
  },
)

test('a joiner gets replicas, except of discarded units', async () => {
  const folder = folderForTest()
  const seed = await start({ nodeId: 'seed', dataDir: join(folder, 'seed') })
  for (const unit of ['stands', 'done']) {
    const claim = await seed.snapshots.claim(unit, ownerOf(seed))
    await claim.save(bytes(unit))
    if (unit === 'done') await claim.discard()
  }
  const other = await start({ nodeId: 'other', dataDir: join(folder, 'other'), seed })
  await expect.poll(() => stateIn(join(folder, 'other'), 'stands')).toBe('stands')
  // One repair round has covered both units.
  await other.leave()
  expect(await stateIn(join(folder, 'other'), 'stands')).toBe('stands')
  expect(await stateIn(join(folder, 'other'), 'done')).toBeUndefined()
})
