import { cp, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { keepMajority } from '../../../../src/membership/downing/strategies/keep-majority.js'
import { diskBackendIn } from '../../../../src/services/snapshots/disk/disk-backend.js'
import { folderOf } from '../../../../src/services/snapshots/format/file-names.js'
import type { SnapshotClaim } from '../../../../src/services/snapshots/snapshot-store.js'
import type { OnFault } from '../../../../src/services/storage/faults.js'
import { openStorage } from '../../../../src/services/storage/open-storage.js'
import { CHANGES_MARKER } from '../../../../src/services/storage/store-files.js'
import { folderForTest } from '../../../support/folders.js'
import { changedAt } from '../../storage/level-files.js'
import { failure } from '../../units/scripted-node.js'
import { linked, ownerOf, STORAGE } from '../backends.js'
import { storeOn } from './one-disk.js'
import { contentsOf, Workload } from './workload.js'

async function open(folder: string, owner: string) {
  const faults: string[] = []
  const onFault: OnFault = ({ fault }) => faults.push(fault)
  const storage = await openStorage(folder, onFault)
  const { store } = await storeOn(diskBackendIn(folder, onFault), storage, onFault, 100_000)
  const claim = await store.claim('shard', ownerOf(owner))
  return { claim, faults, [Symbol.asyncDispose]: () => store.close().then(() => storage.close()) }
}

/** The folder of a killed node. The versions 1 and 2 are files, and 3 to 6 are of the given kind. */
async function killed(kind = 'change') {
  const [folder, work] = [folderForTest(), new Workload()]
  await using node = await open(folder, 'a')
  const versions = [{}, work.contents]
  await node.claim.save(await work.states.checkpoint().bytes())
  // A wrapped claim gets every state in full.
  const wrapped = { ...node.claim, save: (bytes: Uint8Array) => node.claim.save(bytes) } as SnapshotClaim
  const claim = kind === 'file' ? wrapped : node.claim
  while (versions.length <= 6) versions[await work.save(claim)] = work.contents
  return { folder, versions }
}

async function damaged(folder: string, within: string, name: RegExp, damage: (bytes: Buffer) => Buffer) {
  const copy = folderForTest()
  await cp(folder, copy, { recursive: true })
  const path = join(copy, within, (await readdir(join(copy, within))).find((one) => name.test(one))!)
  // The check and the recovery must skip the folder that earlier releases wrote.
  await mkdir(join(copy, 'store', CHANGES_MARKER))
  await writeFile(path, damage(await readFile(path)))
  await using node = await open(copy, 'b')
  return { contents: contentsOf(node.claim.snapshot?.bytes), isReported: node.faults.length > 0 }
}

test('a torn record ends the log, and damage is reported and leaves the last intact version', async () => {
  const { folder, versions } = await killed()
  const inLog = (damage: (bytes: Buffer) => Buffer) => damaged(folder, 'store', /^0\d+\.log$/, damage)
  expect(await inLog((log) => log.subarray(0, -20))).toEqual({ contents: versions[5], isReported: false })
  for (const record of [0, 1, 2, 3]) {
    const found = await inLog((log) => changedAt(log, Math.floor(((record + 0.5) / 4) * log.length)))
    expect(found).toEqual({ contents: versions[2 + record], isReported: true })
  }
  const files = join('snapshots', folderOf('shard'))
  const found = await damaged(folder, files, /\.2\.snapshot$/, (file) => changedAt(file, file.length - 1))
  expect(found).toEqual({ contents: versions[1], isReported: true })
})

async function diskIn(dataDir: string) {
  const ignore = () => {}
  const storage = await openStorage(dataDir, ignore)
  const { disk } = await storeOn(diskBackendIn(dataDir, ignore), storage, ignore)
  onTestFinished(() => disk.close().then(() => storage.close()))
  return disk
}

/** `a` has the changes up to version 6 on a damaged base. `b` has only the file of version 2, or everything. */
async function damagedAndIntact(copied: 'snapshots' | '.', nodeIds = 'ab') {
  const [{ folder, versions }, copy] = [await killed(), folderForTest()]
  await cp(join(folder, copied), join(copy, copied), { recursive: true })
  const path = join(folder, 'snapshots', folderOf('shard'), `1.${ownerOf('a').uid}.2.snapshot`)
  const file = await readFile(path)
  await writeFile(path, changedAt(file, file.length - 1))
  return { versions, ...linked(nodeIds, { disks: { a: await diskIn(folder), b: await diskIn(copy) } }) }
}

test.each(['a', 'b'] as const)(
  'a claim on %s repairs the only copy of the changes with a copy of their base',
  async (owner) => {
    const cluster = await damagedAndIntact('snapshots')
    const claim = await cluster[owner].claim('shard')
    expect([contentsOf(claim.snapshot?.bytes), claim.damaged]).toEqual([cluster.versions[6], undefined])
  },
)

test('a claim on a damaged holder waits for one that is away', async () => {
  const { a, b, versions } = await damagedAndIntact('.')
  a.directory.put('kept/shard', { fence: 1, version: 1, ...ownerOf('a'), at: ['a', 'b'] })
  b.instead['look'] = failure('ERR_SKEIN_TIMEOUT')
  await expect(a.claim('shard')).rejects.toMatchObject(STORAGE)
  b.instead = {}
  expect(contentsOf((await a.claim('shard')).snapshot?.bytes)).toEqual(versions[6])
})

describe.each(['file', 'change'])('if the latest %s is corrupt on the only reachable holder', (kind) => {
  /** `b` has an intact copy of version 6 and is away. `a` and `c` are a quorum. */
  async function corrupted({ acceptOlder = false, isRestarted = false, isEveryCopy = false } = {}) {
    const [{ folder, versions }, copy] = [await killed(kind), folderForTest()]
    await cp(folder, copy, { recursive: true })
    for (const dataDir of isEveryCopy ? [folder, copy] : [folder]) {
      const within = join(dataDir, kind === 'file' ? join('snapshots', folderOf('shard')) : 'store')
      const path = join(
        within,
        (await readdir(within)).find((name) => /\.6\.snapshot$|^0\d+\.log$/.test(name))!,
      )
      const file = await readFile(path)
      await writeFile(path, changedAt(file, file.length - 20))
    }
    if (isRestarted) await (await open(folder, 'a'))[Symbol.asyncDispose]()
    const disks = { a: await diskIn(folder), b: await diskIn(copy), c: await diskIn(folderForTest()) }
    const cluster = linked('abc', { disks, acceptOlder, downing: keepMajority() })
    for (const { directory } of cluster.all)
      directory.put('kept/shard', { fence: 1, version: 1, ...ownerOf('a'), at: ['a', 'b'] })
    for (const type of ['look', 'claim', 'read']) cluster.b.instead[type] = failure('ERR_SKEIN_TIMEOUT')
    return { versions, ...cluster }
  }
  const missing = (isAccepted: boolean) =>
    expect.objectContaining({ type: 'snapshotMissing', at: ['a', 'b'], isAccepted })

  test.each([
    ['a', false],
    ['c', true],
  ] as const)('a claim on %s waits for the intact copy (after a restart: %s)', async (owner, isRestarted) => {
    const { [owner]: node, b, versions } = await corrupted({ isRestarted })
    await expect(node.claim('shard').then(({ snapshot }) => snapshot?.version)).rejects.toMatchObject(STORAGE)
    expect(node.events).toContainEqual(missing(false))
    b.instead = {}
    expect(contentsOf((await node.claim('shard')).snapshot?.bytes)).toEqual(versions[6])
  })

  test('acceptOlderSnapshots ends the wait', async () => {
    const { a } = await corrupted({ acceptOlder: true })
    expect((await a.claim('shard')).snapshot?.version).toBe(5)
    expect(a.events).toContainEqual(missing(true))
  })

  test('a claim still waits once every holder has answered without an intact copy', async () => {
    const { a, b } = await corrupted({ isEveryCopy: true })
    b.instead = {}
    await expect(a.claim('shard')).rejects.toThrow(/on a and b is damaged.*acceptOlderSnapshots.*snapshot 5/)
  })

  test('a save after acceptOlderSnapshots restores the holder', async () => {
    const { a, b, c } = await corrupted({ isEveryCopy: true, acceptOlder: true })
    const away = b.instead
    b.instead = {}
    const claim = await a.claim('shard')
    expect([claim.snapshot?.version, claim.damaged]).toEqual([5, 6])
    c.instead['keep'] = failure('ERR_SKEIN_TIMEOUT')
    const version = await claim.save(claim.snapshot!.bytes)
    b.instead = away
    expect((await c.claim('shard')).snapshot?.version).toBe(version)
    expect(c.events).not.toContainEqual(missing(true))
  })
})

test('a corrupt store causes a wait for an absent holder', async () => {
  const { folder } = await killed()
  for (const name of await readdir(join(folder, 'store')))
    if (name.endsWith('.log')) await writeFile(join(folder, 'store', name), Buffer.alloc(100, 1))
  await writeFile(join(folder, 'store', 'CURRENT'), '')
  const { a } = linked('a', { disks: { a: await diskIn(folder) } })
  a.directory.put('kept/shard', { fence: 1, version: 1, ...ownerOf('a'), at: ['a', 'b'] })
  await expect(a.claim('shard')).rejects.toMatchObject(STORAGE)
})

test("a repair does not index the copy of a damaged holder's older version", async () => {
  const { a, b, c, all, versions } = await damagedAndIntact('.', 'abc')
  for (const { directory } of all)
    directory.put('kept/shard', { fence: 1, version: 1, ...ownerOf('a'), at: ['a', 'b'] })
  for (const type of ['look', 'newest', 'claim']) b.instead[type] = failure('ERR_SKEIN_TIMEOUT')
  await expect(a.claim('shard')).rejects.toMatchObject(STORAGE)
  for (const _ of [1, 2]) {
    a.emit('reachable', { members: [] })
    await a.pass(1000)
    await expect.poll(() => a.waitMs).toBeDefined()
  }
  expect(c.heard).toContain('copy')
  const restored = a.claim('shard').then(({ snapshot, damaged }) => ({ version: snapshot?.version, damaged }))
  await expect(restored).rejects.toMatchObject(STORAGE)
  b.instead = {}
  expect(contentsOf((await a.claim('shard')).snapshot?.bytes)).toEqual(versions[6])
})
