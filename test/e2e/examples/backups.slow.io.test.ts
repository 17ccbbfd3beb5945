/** Follows "Backups" in docs/operating/data-on-disk.md on five workers of the auction example. */
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { folderForTest } from '../../support/folders.js'
import { deploymentOf, PATIENT } from './auction.js'

const WORKERS = [1, 2, 3, 4, 5].map((number) => `worker-${number}`)
const LOTS = 150
/** Each test starts about twenty processes. */
const LONG = { timeout: 420_000 }
const ACCEPT_OLDER = { ACCEPT_OLDER_SNAPSHOTS: 'true', SKEIN_MIN_MEMBERS: '5' }
const all = (cents: number) => Array(LOTS).fill(cents)

async function workersOf(backup: string, name = 'auction', nodeIds = WORKERS) {
  const deployment = await deploymentOf(nodeIds, { SKEIN_CLUSTER: name })
  const { dataDir, folder } = deployment
  const skein = (...args: string[]) => deployment.skein('worker-1', ...args)
  const importLots = (lines: string) => {
    writeFileSync(join(folder, 'lots.jsonl'), lines)
    return skein('entities', 'import', 'lots', 'lots.jsonl', '--yes')
  }
  const exportLots = () => skein('entities', 'export', 'lots')
  return {
    ...deployment,
    skein,
    importLots,
    exportLots,
    write: (cents: number) =>
      importLots(
        all(cents)
          .map((_, id) => JSON.stringify({ id: `${id}`, state: { cents } }))
          .join('\n'),
      ),
    read: async () =>
      (await exportLots())
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line).state.cents),
    copy: (nodeId: string) => cpSync(dataDir(nodeId), join(backup, nodeId), { recursive: true }),
    restore(some: readonly string[], deleted = ['authority']) {
      for (const nodeId of some) {
        rmSync(dataDir(nodeId), { recursive: true, force: true })
        cpSync(join(backup, nodeId), dataDir(nodeId), { recursive: true })
        for (const file of deleted) rmSync(join(dataDir(nodeId), file), { force: true })
      }
    },
  }
}

/** The copies have the value 1 in each lot, and the running workers have 2. */
async function backedUp(backup = folderForTest()) {
  const workers = await workersOf(backup)
  await workers.startAll()
  await workers.write(1)
  await workers.stopAll()
  WORKERS.forEach(workers.copy)
  await workers.startAll()
  await workers.write(2)
  return workers
}

test('a backup is tested beside its cluster, and then restored without an override', LONG, async () => {
  const backup = folderForTest()
  const workers = await backedUp(backup)
  const trial = await workersOf(backup, 'trial')
  trial.restore(WORKERS, ['authority', 'last-members.json'])
  await trial.startAll()
  expect(await trial.read()).toEqual(all(1))
  await trial.stopAll('SIGKILL')

  const single = await workersOf(backup, 'trial', ['worker-1'])
  await single.startAll()
  await single.importLots(await workers.exportLots())
  expect(await single.read()).toEqual(all(2))

  await workers.stopAll('SIGKILL')
  workers.restore(WORKERS)
  await workers.startAll()
  expect(await workers.read()).toEqual(all(1))
  await expect(workers.skein('found', '--yes')).rejects.toThrow('nothing changed')
})

test('two restored folders lose nothing, and three need the overrides', LONG, async () => {
  const workers = await backedUp()
  const restore = async (count: number) => {
    await expect.poll(() => workers.skein('explain'), PATIENT).toContain('voters: 5')
    await workers.stopAll('SIGKILL')
    workers.restore(WORKERS.slice(0, count))
    await workers.startAll()
  }
  await restore(2)
  expect(await workers.read()).toEqual(all(2))

  await restore(3)
  await expect.poll(() => workers.skein('explain'), PATIENT).toContain('wait for a quorum')
  await workers.skein('found', '--yes')
  await expect.poll(() => workers.skein('explain'), PATIENT).toContain('holds a lease')
  await workers.stopAll()
  await Promise.all(WORKERS.map((nodeId) => workers.start(nodeId, ACCEPT_OLDER)))
  expect(await workers.read()).toHaveLength(LOTS)
})

test('copies of different ages need acceptOlderSnapshots for one start', LONG, async () => {
  const workers = await workersOf(folderForTest())
  await workers.startAll()
  for (const [index, nodeId] of WORKERS.entries()) {
    await workers.write(index)
    await workers.stop(nodeId)
    workers.copy(nodeId)
    await workers.start(nodeId)
  }
  await workers.stopAll('SIGKILL')
  workers.restore(WORKERS)
  await Promise.all(WORKERS.map((nodeId) => workers.start(nodeId, ACCEPT_OLDER)))
  const restored = await workers.read()
  expect(restored).toHaveLength(LOTS)
  await workers.stopAll()
  await workers.startAll()
  expect(await workers.read()).toEqual(restored)
})
