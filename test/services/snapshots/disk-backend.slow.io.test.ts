/** Creation, deletion and damage of a unit's files. */
import { appendFile, cp, mkdir, readdir, rm, symlink, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { diskBackendIn } from '../../../src/services/snapshots/disk/disk-backend.js'
import {
  claimFile,
  DAMAGED,
  folderOf,
  snapshotFile,
} from '../../../src/services/snapshots/format/file-names.js'
import { snapshotHeader } from '../../../src/services/snapshots/format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import type { SnapshotMeta } from '../../../src/services/snapshots/model/backend.js'
import type { StorageFault } from '../../../src/services/storage/faults.js'
import { folderForTest } from '../../support/folders.js'
import { watchFiles } from '../storage/watched-files.js'
import { lower, uidOf } from '../units/scripted-node.js'
import { BYTES, markOf, ownerOf, STORAGE } from './backends.js'

const MARK = markOf('a')
const fileOf = (mark: SnapshotMeta) => snapshotFile({ ...mark, ...mark.owner })
const claimOf = (mark: SnapshotMeta) => claimFile({ ...mark, ...mark.owner })

/** With these files of `job`, as an earlier process has left them. */
async function disk(claims: SnapshotMeta[] = [], marks: SnapshotMeta[] = []) {
  const parent = folderForTest()
  const root = join(parent, 'snapshots')
  const path = (name = '') => join(root, folderOf('job'), name)
  const write = async (name: string, mark: SnapshotMeta, unit = 'job') => {
    await mkdir(path(), { recursive: true })
    await writeFile(path(name), [await snapshotHeader(unit, mark, BYTES), BYTES])
  }
  for (const mark of claims) await write(claimOf(mark), mark)
  for (const mark of marks) await write(fileOf(mark), mark)
  const faults: StorageFault[] = []
  const open = () => {
    const backend = diskBackendIn(parent, (fault) => faults.push(fault))
    onTestFinished(() => backend.close())
    return backend
  }
  return {
    backend: open(),
    open,
    parent,
    root,
    path,
    write,
    faults,
    names: async () => (await readdir(path())).sort(),
  }
}

test('a claim is replaced only by a higher fencing token', async () => {
  const { backend, names } = await disk([markOf('a', 9), markOf('a', 10), { ...markOf('b', 10), from: 3 }])
  expect(await backend.claim('job', markOf('c', 10))).toEqual({ fence: 10, owner: ownerOf('b'), from: 3 })
  await backend.claim('job', markOf('a', 11))
  expect(await names()).toEqual([claimOf(markOf('a', 11))])
})

test('a snapshot implies its claim, and an older replica leaves the claim unchanged', async () => {
  const { backend } = await disk()
  for (const fence of [2, 3]) {
    await backend.write('job', markOf('b', fence), BYTES)
    expect(await backend.write('job', MARK, BYTES)).toMatchObject({ fence })
  }
  await backend.add('job', MARK, BYTES)
  expect(await backend.look('job')).toMatchObject({ claim: { fence: 3 }, snapshots: [{}, {}, MARK] })
})

test('the origins of a snapshot are there after a restart', async () => {
  const { backend, open } = await disk()
  const mark = { ...markOf('b', 2), origins: [{ fence: 1, uid: MARK.owner.uid, version: 7 }] }
  await backend.write('job', mark, BYTES)
  await backend.close()
  expect((await open().look('job')).snapshots).toEqual([mark])
})

test("a claim's tombstone deletes snapshots, and passes to the next claim", async () => {
  const later = markOf('a', 1, 2)
  const { backend, names } = await disk([MARK], [MARK, later])
  await backend.claim('job', { ...markOf('b', 2), discarded: MARK })
  await backend.claim('job', markOf('c', 3))
  await backend.add('job', MARK, BYTES)
  expect(await names()).toEqual([fileOf(later), claimOf(markOf('c', 3))])
})

test('a discard leaves the claim alone', async () => {
  const { backend, names, write } = await disk([MARK], [MARK, markOf('a', 1, 2)])
  await write(fileOf(MARK) + DAMAGED, MARK)
  await backend.discard('job', { ...MARK, discarded: MARK })
  expect([await names(), (await backend.look('job')).claim?.discarded]).toEqual([[claimOf(MARK)], MARK])
})

test('a duplicate snapshot evicts no other, and leftovers are deleted', async () => {
  const second = markOf('a', 1, 2)
  const { backend, names, write, path } = await disk([MARK], [MARK, second])
  await write('y.unfinished', MARK)
  await mkdir(path('x.unfinished'))
  await backend.write('job', second, BYTES)
  expect(await names()).toEqual([fileOf(MARK), fileOf(second), claimOf(MARK), 'x.unfinished'])
})

test.each(['longer', 'foreign', 'empty'])(
  'a file that is %s is set aside, and reported once',
  async (how) => {
    const { backend, path, write, faults } = await disk([], [MARK])
    const file = path(fileOf(MARK))
    if (how === 'longer') await appendFile(file, 'x')
    else if (how === 'foreign') await write(fileOf(MARK), MARK, 'other')
    else await writeFile(file, '')
    for (const _ of [1, 2]) expect((await backend.look('job')).snapshots).toEqual([])
    expect(faults).toMatchObject([{ path: file, setAside: file + DAMAGED }])
    expect(await backend.read('job', MARK)).toBeUndefined()
  },
)

test.each(['set aside', 'removed', 'one of too many'])('a file that was %s is read again', async (how) => {
  const { backend, path, faults } = await disk([MARK], [MARK])
  const damage = () => writeFile(path(fileOf(MARK)), 'x')
  if (how === 'one of too many') lower(SNAPSHOT_LIMITS, { unitsKnownMax: 1 })
  await backend.look('job')
  await damage()
  if (how === 'set aside') expect(await backend.read('job', MARK)).toBeUndefined()
  if (how === 'removed') await backend.discard('job', MARK)
  await damage()
  expect([(await backend.look('job')).snapshots, faults.length]).toEqual([[], how === 'set aside' ? 2 : 1])
})

test('a listing follows its own writes, and shows the changes of others once it has expired', async () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(1e12)
  onTestFinished(() => now.mockRestore())
  const { backend, write } = await disk([MARK], [MARK])
  const versions = async () => (await backend.look('job')).snapshots.map(({ version }) => version)
  await backend.write('job', markOf('a', 1, 2), BYTES)
  await write(fileOf(markOf('a', 1, 3)), markOf('a', 1, 3))
  expect(await versions()).toEqual([2, 1])
  now.mockReturnValue(1e12 + SNAPSHOT_LIMITS.listingMs)
  expect(await versions()).toEqual([3, 2, 1])
})

test('a damaged claim still fences, and is reported once', async () => {
  const later = markOf('b', 2)
  const { backend, path, faults } = await disk([later])
  await writeFile(path(claimOf(later)), 'x')
  for (const _ of [1, 2])
    expect(await backend.write('job', MARK, BYTES)).toMatchObject({ fence: 2, owner: { uid: uidOf('b') } })
  expect(faults).toHaveLength(1)
})

test('read errors are not treated as absence, and failed claims are reported', async () => {
  const { backend, path } = await disk()
  for (const name of [fileOf(MARK), `${claimOf(MARK)}.unfinished`])
    await mkdir(path(name), { recursive: true })
  await expect(backend.read('job', MARK)).rejects.toMatchObject(STORAGE)
  expect(backend.fault).toBeUndefined()
  await expect(backend.claim('job', MARK)).rejects.toMatchObject(STORAGE)
  expect(backend.fault).toBeDefined()
})

test('units are found by any whole snapshot in their own folder', async () => {
  const { backend, path, root } = await disk([], [MARK, markOf('a', 1, 2)])
  await writeFile(path(fileOf(MARK)), 'x')
  await cp(path(), join(root, 'backup'), { recursive: true })
  await writeFile(join(root, 'file'), '')
  expect(await backend.units()).toEqual(['job'])
  await rm(path(), { recursive: true })
  expect(await backend.units()).toEqual([])
})

test('prepare creates nothing, locks an existing folder, and never fails', async () => {
  const { backend, open, parent, root } = await disk()
  await backend.prepare?.()
  expect([await backend.units(), await readdir(parent)]).toEqual([[], []])
  await mkdir(root)
  await backend.prepare?.()
  const second = open()
  await second.prepare?.()
  await expect(second.look('job')).rejects.toThrow()
})

test('a folder that cannot be locked reports the fault, and a new unit as empty', async () => {
  const { backend, root, path } = await disk()
  await mkdir(join(root, 'lock', 'LOCK'), { recursive: true })
  expect(await backend.look('job')).toEqual({ claim: undefined, snapshots: [] })
  expect(backend.fault).toMatch(/Is a directory/)
  await expect(backend.claim('job', MARK)).rejects.toMatchObject(STORAGE)
  await mkdir(path())
  await expect(backend.look('job')).rejects.toMatchObject(STORAGE)
})

test('close finishes running operations, and rejects new ones', async () => {
  const { backend, open } = await disk()
  await backend.look('job')
  const kept = vi.fn()
  void backend.write('job', MARK, BYTES).then(kept)
  await new Promise(setImmediate)
  await backend.close()
  expect(kept).toHaveBeenCalled()
  await expect(backend.look('job')).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
  expect((await open().look('job')).snapshots).toEqual([MARK])
})

test('an old snapshot without a claim is not cleaned up', async () => {
  const { backend, path } = await disk([], [MARK])
  await utimes(path(fileOf(MARK)), 1, 1)
  expect(await backend.read('job', MARK)).toEqual(BYTES)
})

test('a folder that could not be looked through is not left locked', async () => {
  const { path, open } = await disk()
  await mkdir(path(), { recursive: true })
  await symlink(path('nowhere'), path(claimOf(MARK)))
  const backend = open()
  await expect(backend.look('job')).rejects.toMatchObject(STORAGE)
  await rm(path(claimOf(MARK)))
  expect((await backend.look('job')).snapshots).toEqual([])
})

test('bytes that change during a late write give a damaged snapshot, never a wrong one', async () => {
  const { backend } = await disk()
  const bytes = BYTES.slice()
  const written = backend.write('job', MARK, bytes, await snapshotHeader('job', MARK, bytes))
  bytes.fill(0)
  await written
  expect(await backend.read('job', MARK)).toBeUndefined()
})

/** A disk with a snapshot of an earlier process. `syncs` returns the syncs of one `syncFiles`. */
async function watchedDisk() {
  const made = await disk([MARK], [MARK])
  await made.backend.prepare()
  const { files, steps } = await watchFiles()
  const syncs = async () => {
    steps.length = 0
    await made.backend.syncFiles('job')
    return [...steps]
  }
  return { ...made, files, syncs }
}

test('a folder is synced unless a recent write has done that', async () => {
  lower(SNAPSHOT_LIMITS, { unitsKnownMax: 1 })
  const { backend, syncs } = await watchedDisk()
  expect(await syncs()).toEqual(['sync'])
  await backend.add('job', markOf('a', 1, 2), BYTES)
  expect(await syncs()).toEqual([])
  await backend.add('other', MARK, BYTES)
  expect(await syncs()).toEqual(['sync'])
})

test.each([
  ['add', markOf('a', 1, 3), fileOf],
  ['claim', markOf('b', 2), claimOf],
] as const)('a file that a failed %s() has left is synced', async (method, mark, nameOf) => {
  const { backend, files, names, syncs } = await watchedDisk()
  await backend.add('job', markOf('a', 1, 2), BYTES)
  vi.mocked(files.sync).mockRejectedValueOnce(new Error('no sync'))
  const written = method === 'add' ? backend.add('job', mark, BYTES) : backend.claim('job', mark)
  await expect(written).rejects.toMatchObject(STORAGE)
  expect(await names()).toContain(nameOf(mark))
  expect(await syncs()).toEqual(['sync'])
})

test('the new name of a damaged file is synced', async () => {
  const { backend, path, syncs } = await watchedDisk()
  const mark = markOf('a', 1, 2)
  await backend.add('job', mark, BYTES)
  await writeFile(path(fileOf(mark)), 'damaged')
  expect([await backend.read('job', mark), await syncs()]).toEqual([undefined, ['sync']])
})
