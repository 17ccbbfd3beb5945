import { mkdir, readdir, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { diskSnapshots } from '../../../src/services/snapshots/disk/disk-snapshots.js'
import { folderOf, snapshotFile } from '../../../src/services/snapshots/format/file-names.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import type { SnapshotStore } from '../../../src/services/snapshots/snapshot-store.js'
import { UNFINISHED } from '../../../src/services/storage/durable-file.js'
import type { StorageFault } from '../../../src/services/storage/faults.js'
import { folderForTest } from '../../support/folders.js'
import { bytes, owner, storeContract, textOf } from './store-contract.js'

storeContract('a disk', async () => {
  // One process has one store on it.
  const store = diskSnapshots(folderForTest())
  onTestFinished(() => store.close())
  return async () => store
})

test('a failing disk is reported once until it recovers', async () => {
  const folder = folderForTest()
  const faults: StorageFault[] = []
  const store = diskSnapshots(folder, { onFault: (fault) => faults.push(fault) })
  onTestFinished(() => store.close())
  const self = owner('a', 1)
  const claim = await store.claim('job', self)
  /** Blocks the path of a snapshot file. */
  const obstacle = (version: number) => {
    const name = snapshotFile({ fence: claim.fence, uid: self.uid, version })
    return join(folder, folderOf('job'), name + UNFINISHED)
  }
  for (const version of [1, 2, 4]) await mkdir(obstacle(version))
  const save = () => claim.save(bytes('state'))
  const failure = { code: 'ERR_SKEIN_STORAGE' }
  const fault = { path: folder, fault: expect.stringMatching(/^it cannot be written: /), setAside: undefined }
  await expect(save()).rejects.toMatchObject(failure)
  await expect(save()).rejects.toMatchObject(failure)
  expect(faults).toEqual([fault])
  expect(await save()).toBe(3)
  await expect(save()).rejects.toMatchObject(failure)
  expect(faults).toEqual([fault, fault])
})

test('a folder that another process had can be used as soon as that has gone', async () => {
  const folder = folderForTest()
  const [first, second] = [diskSnapshots(folder), diskSnapshots(folder)]
  onTestFinished(() => second.close())
  await first.claim('job', owner('a', 1))
  const inUse = { code: 'ERR_SKEIN_STORAGE', message: expect.stringContaining('in use by process') }
  for (const _ of ['once', 'again']) await expect(second.history('job')).rejects.toMatchObject(inUse)
  await first.close()
  expect(await second.history('job')).toEqual([])
  expect((await second.claim('job', owner('a', 2))).fence).toBe(2)
})

test('a discarded unit is deleted after a week, and a live one never', async () => {
  const folder = folderForTest()
  const units = ['done', 'done lately', 'stands', 'idle']
  const use = async (task: (store: SnapshotStore) => Promise<void>) => {
    const store = diskSnapshots(folder)
    await task(store)
    await store.close()
  }
  const age = async (unit: string) => {
    const old = new Date(Date.now() - SNAPSHOT_LIMITS.doneKeptMs - 1000)
    for (const name of await readdir(join(folder, folderOf(unit))))
      await utimes(join(folder, folderOf(unit), name), old, old)
  }
  await use(async (store) => {
    for (const unit of units) {
      // Their files have another order by name than by number.
      for (let n = 1; n <= 10; n += 1) {
        const claim = await store.claim(unit, owner('a', n))
        if (n === 9 || (n === 10 && unit !== 'idle')) await claim.save(bytes(`${unit} ${n}`))
        if (n === 10 && unit.startsWith('done')) await claim.discard()
      }
    }
  })
  for (const unit of ['done', 'stands', 'idle']) await age(unit)
  for (const _ of ['once', 'again'])
    await use(async (store) => {
      expect((await store.history('stands')).map((s) => textOf(s.bytes))).toEqual(['stands 10', 'stands 9'])
      expect((await store.history('idle')).map((s) => textOf(s.bytes))).toEqual(['idle 9'])
      expect(await store.history('done')).toEqual([])
    })
  const left = await readdir(folder)
  expect(units.filter((unit) => left.includes(folderOf(unit)))).toEqual(['done lately', 'stands', 'idle'])
  // An earlier owner stays fenced while the claim is retained.
  await use(async (store) => {
    expect((await store.claim('done lately', owner('b', 1))).fence).toBe(11)
  })
})
