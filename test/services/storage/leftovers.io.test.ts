/** Leftovers of interrupted writes, locks and recoveries are cleaned up. */
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { diskSnapshots } from '../../../src/services/snapshots/disk/disk-snapshots.js'
import { folderOf } from '../../../src/services/snapshots/format/file-names.js'
import { UNFINISHED, writeDurably } from '../../../src/services/storage/durable-file.js'
import { FaultFeed, type StorageFault } from '../../../src/services/storage/faults.js'
import { lockFolder } from '../../../src/services/storage/folder-lock.js'
import { openStorage } from '../../../src/services/storage/open-storage.js'
import { folderForTest } from '../../support/folders.js'
import { bytes, owner } from '../snapshots/store-contract.js'

const noFault = ({ fault }: StorageFault) => expect.fail(fault)

test('a failed rename leaves no temporary file', async () => {
  const folder = folderForTest()
  await mkdir(join(folder, 'taken'))
  for (const _ of ['once', 'again'])
    await expect(writeDurably(join(folder, 'taken'), [bytes('new')])).rejects.toThrow()
  expect(await readdir(folder)).toEqual(['taken'])
})

test('the next save deletes the temporary file of a killed writer', async () => {
  const folder = folderForTest()
  const store = diskSnapshots(folder)
  const claim = await store.claim('job', owner('a', 1))
  const unit = join(folder, folderOf('job'))
  for (const name of ['first', 'second']) {
    await writeFile(join(unit, name + UNFINISHED), 'half')
    await claim.save(bytes(name))
    expect((await readdir(unit)).filter((other) => other.endsWith(UNFINISHED))).toEqual([])
  }
  await store.close()
})

test('a damaged lock is recreated', async () => {
  const folder = folderForTest()
  for (const _ of ['once', 'again']) {
    await (await lockFolder(folder)).release()
    await writeFile(join(folder, 'lock', 'CURRENT'), 'damaged')
  }
  const lock = await lockFolder(folder)
  await expect(lockFolder(folder)).rejects.toThrow('in use by process')
  await lock.release()
})

test('an interrupted recovery is repeated or discarded', async () => {
  const folder = folderForTest()
  const write = async (value: string) => {
    const storage = await openStorage(folder, noFault)
    await storage.part('p').write([{ key: value, value: bytes(value) }])
    await storage.close()
  }
  for (const value of ['first', 'second']) {
    await write(value)
    await mkdir(join(folder, 'store.rescued'))
    await writeFile(join(folder, 'store.rescued', '000005.log'), 'half a repair')
  }
  await write('third')
  expect((await readdir(folder)).sort()).toEqual(['lock', 'store'])
})

test('a buffered fault is reported once', () => {
  const feed = new FaultFeed()
  const reported: string[] = []
  const fault = { path: 'store', fault: 'damaged', setAside: undefined }
  feed.note(fault)
  for (const listener of ['first', 'second']) feed.listen(({ path }) => reported.push(`${listener} ${path}`))
  feed.note({ ...fault, path: 'later' })
  expect(reported).toEqual(['first store', 'second later'])
})
