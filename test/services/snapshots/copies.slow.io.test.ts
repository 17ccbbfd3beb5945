/** The number and placement of replicas, with failed disks and absent holders. */
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { EventOf } from '../../../src/cluster/events/events.js'
import { folderOf, snapshotFile } from '../../../src/services/snapshots/format/file-names.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import type { SnapshotClaim } from '../../../src/services/snapshots/snapshot-store.js'
import { UNFINISHED } from '../../../src/services/storage/durable-file.js'
import { folderForTest } from '../../support/folders.js'
import { type KeepingNode, ownerOf, start, stateIn } from './nodes.js'
import { bytes, textOf } from './store-contract.js'

const NAMES = ['n0', 'n1', 'n2', 'n3', 'n4']

/** The first one owns what is claimed. */
async function startMany(folder: string, count: number): Promise<KeepingNode[]> {
  const seed = await start({ nodeId: 'n0', dataDir: join(folder, 'n0') })
  const others = NAMES.slice(1, count).map((nodeId) => start({ nodeId, dataDir: join(folder, nodeId), seed }))
  return [seed, ...(await Promise.all(others))]
}

/** Stops the node, and lets `witness` down it. */
async function end(node: KeepingNode, witness: KeepingNode): Promise<void> {
  await node.close()
  witness.down(node.self.nodeId)
  await expect.poll(() => witness.state.members.some(({ uid }) => uid === node.self.uid)).toBe(false)
}

/** Blocks the path of one snapshot on a member's disk. Returns a function that unblocks it. */
async function refuse(
  folder: string,
  nodeId: string,
  claim: SnapshotClaim,
  at: { version: number; uid: string },
) {
  const name = snapshotFile({ fence: claim.fence, ...at }) + UNFINISHED
  const obstacle = join(folder, nodeId, 'snapshots', folderOf('job'), name)
  await mkdir(obstacle, { recursive: true })
  return () => rm(obstacle, { recursive: true })
}

const holdersOf = async (folder: string, state: string) => {
  const states = await Promise.all(NAMES.map((nodeId) => stateIn(join(folder, nodeId), 'job')))
  return NAMES.filter((_, i) => states[i] === state)
}

test('a snapshot has two replicas, and a failed disk is replaced by another', async () => {
  const folder = folderForTest()
  const [owner] = await startMany(folder, 5)
  const { snapshots, self } = owner!
  expect(snapshots.holders?.('job')).toBeUndefined()
  const claim = await snapshots.claim('job', ownerOf(owner!))
  await claim.save(bytes('first'))
  const first = await holdersOf(folder, 'first')
  expect(first).toHaveLength(3)
  expect(first).toContain('n0')
  expect(snapshots.holders?.('job')).toEqual(first)
  const [, failing] = first
  for (const version of [2, 3]) {
    await refuse(folder, failing!, claim, { version, uid: self.uid })
    const state = `state ${version}`
    await claim.save(bytes(state))
    const holders = await holdersOf(folder, state)
    expect(holders).toHaveLength(3)
    expect(holders).not.toContain(failing)
    expect(snapshots.holders?.('job')).toEqual(holders)
  }
})

test("if the owner's disk fails, the next owner restores from replicas", async () => {
  const folder = folderForTest()
  const [owner, next] = await startMany(folder, 4)
  const faults: EventOf<'storageFault'>[] = []
  owner!.on('storageFault', (fault) => faults.push(fault))
  const claim = await owner!.snapshots.claim('job', ownerOf(owner!))
  await claim.save(bytes('old'))
  expect(owner!.explain().snapshots).toMatchObject({ fault: undefined, elsewhere: 0, uncopied: 0 })
  for (const version of [2, 3]) {
    const { uid } = owner!.self
    await refuse(folder, 'n0', claim, { version, uid })
    await claim.save(bytes(`state ${version}`))
    expect(await holdersOf(folder, `state ${version}`)).toEqual(['n1', 'n2', 'n3'])
  }
  expect(faults).toHaveLength(1)
  const { snapshots } = owner!.explain()
  expect(snapshots).toMatchObject({ fault: expect.any(String), elsewhere: 1, uncopied: 0 })
  expect(snapshots?.why).toContain('other members hold the state of job')
  expect(owner!.counters()['snapshotsElsewhere']).toBe(2)
  expect(textOf((await next!.snapshots.claim('job', ownerOf(next!))).snapshot?.bytes)).toBe('state 3')
  // There is room again.
  const again = await owner!.snapshots.claim('job', ownerOf(owner!))
  // The owner avoids its disk until a trial write has succeeded, after a back-off.
  const saveAgain = () => again.save(bytes('new')).then(() => owner!.explain().snapshots)
  await expect.poll(saveAgain).toMatchObject({ fault: undefined, elsewhere: 0 })
  expect(await holdersOf(folder, 'new')).toContain('n0')
})

test('copies are on other hosts as soon as there are any, and never only on that of the owner', async () => {
  const folder = folderForTest()
  const [owner] = await startMany(folder, 3)
  const claim = await owner!.snapshots.claim('job', ownerOf(owner!))
  await claim.save(bytes('state'))
  expect(await holdersOf(folder, 'state')).toEqual(['n0', 'n1', 'n2'])
  const elsewhere = { host: '127.0.0.2', seed: owner! }
  await start({ ...elsewhere, nodeId: 'n3', dataDir: join(folder, 'n3') })
  const polling = { timeout: 20_000 }
  await expect.poll(() => holdersOf(folder, 'state'), polling).toEqual(['n0', 'n1', 'n2', 'n3'])
  await expect.poll(() => owner!.snapshots.holders?.('job'), polling).toContain('n3')
  for (const state of ['second', 'third']) {
    await claim.save(bytes(state))
    expect(await holdersOf(folder, state)).toContain('n3')
  }
})

test('a member that leaves waits for others that do not answer at once', async () => {
  const { answerTimeoutMs } = SNAPSHOT_LIMITS
  const folder = folderForTest()
  const owner = await start({ nodeId: 'n0', dataDir: join(folder, 'n0') })
  const claim = await owner.snapshots.claim('job', ownerOf(owner))
  await claim.save(bytes('state'))
  await start({ nodeId: 'n1', dataDir: join(folder, 'n1'), seed: owner })
  let asked = 0
  // Force the first requests to time out.
  const get = () => (asked++ < 3 ? 0 : answerTimeoutMs)
  Object.defineProperty(SNAPSHOT_LIMITS, 'answerTimeoutMs', { get, configurable: true })
  onTestFinished(() => {
    Object.defineProperty(SNAPSHOT_LIMITS, 'answerTimeoutMs', { value: answerTimeoutMs, writable: true })
  })
  await owner.leave()
  expect(asked).toBeGreaterThan(3)
  expect(await holdersOf(folder, 'state')).toEqual(['n0', 'n1'])
})

test('a discarded unit has no holders', async () => {
  const folder = folderForTest()
  const [owner, other] = await startMany(folder, 2)
  for (const node of [owner!, other!, owner!]) {
    const claim = await node.snapshots.claim('job', ownerOf(node))
    expect(claim.snapshot).toBeUndefined()
    await claim.save(bytes('state'))
    expect(node.snapshots.holders?.('job')).toEqual(['n0', 'n1'])
    await claim.discard()
    expect(node.snapshots.holders?.('job')).toBeUndefined()
  }
})

test('a save fails if no disk accepts it', async () => {
  const folder = folderForTest()
  const [owner, other] = await startMany(folder, 2)
  const claim = await owner!.snapshots.claim('job', ownerOf(owner!))
  await claim.save(bytes('kept'))
  for (const nodeId of ['n0', 'n1']) await refuse(folder, nodeId, claim, { version: 2, uid: owner!.self.uid })
  await expect(claim.save(bytes('lost'))).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
  expect(textOf((await other!.snapshots.claim('job', ownerOf(other!))).snapshot?.bytes)).toBe('kept')
})

test('a member keeps accepting replicas after refusing one', async () => {
  const { incomingBytesMax, silentMaxMs } = SNAPSHOT_LIMITS
  // A member that is too busy to receive a save has a working disk, so the owner tries again for a while.
  Object.assign(SNAPSHOT_LIMITS, { incomingBytesMax: 1_000_000, silentMaxMs: 200 })
  onTestFinished(() => void Object.assign(SNAPSHOT_LIMITS, { incomingBytesMax, silentMaxMs }))
  const folder = folderForTest()
  const owner = await start({ nodeId: 'n0', dataDir: join(folder, 'n0') })
  const claim = await owner.snapshots.claim('job', ownerOf(owner))
  await claim.save(bytes('alone'))
  await start({ nodeId: 'n1', dataDir: join(folder, 'n1'), seed: owner })
  // From now on nothing else is on its way there.
  await expect.poll(() => owner.snapshots.holders?.('job')).toEqual(['n0', 'n1'])
  for (const round of [1, 2, 3]) {
    const state = `${round}`.repeat(600_000)
    await claim.save(bytes(state))
    expect(await holdersOf(folder, state)).toEqual(['n0', 'n1'])
    await claim.save(bytes('x'.repeat(1_100_000)))
    expect(owner.snapshots.holders?.('job')).toEqual(['n0'])
    expect(owner.counters()['snapshotsUncopied']).toBe(1 + round)
  }
})

test('a new owner waits for the latest state unless older snapshots are allowed', async () => {
  const folder = folderForTest()
  // This member has the index, but no snapshots.
  const witness = await start({ nodeId: 'witness' })
  const place = (nodeId: string) => ({ nodeId, dataDir: join(folder, nodeId), seed: witness })
  const lose = (node: KeepingNode) => end(node, witness)
  const [first, second] = [await start(place('n0')), await start(place('n1'))]
  const claim = await first.snapshots.claim('job', ownerOf(first))
  await claim.save(bytes('older'))
  await lose(second)
  await claim.save(bytes('last'))
  const known = () => JSON.stringify(witness.directory.get('kept/job')?.value)
  await expect.poll(known).toContain('"at":["n0"]')
  await lose(first)

  const successor = await start(place('n1'))
  const missing: EventOf<'snapshotMissing'>[] = []
  successor.on('snapshotMissing', (event) => missing.push(event))
  const waits = { code: 'ERR_SKEIN_STORAGE', message: expect.stringContaining('on n0') }
  for (const _ of ['once', 'again'])
    await expect(successor.snapshots.claim('job', ownerOf(successor))).rejects.toMatchObject(waits)
  const facts = { unit: 'job', at: ['n0'], last: { version: 2 }, found: { version: 1 }, isAccepted: false }
  expect(missing).toMatchObject([facts, facts])

  // The holder returns, and the unit resumes.
  const holder = await start(place('n0'))
  const resumed = await successor.snapshots.claim('job', ownerOf(successor))
  expect(textOf(resumed.snapshot?.bytes)).toBe('last')

  // No holder returns, and the option allows older state.
  await resumed.save(bytes('on both'))
  await lose(holder)
  await resumed.save(bytes('gone'))
  await expect.poll(known).toContain('"at":["n1"]')
  await lose(successor)
  const last = await start({ ...place('n0'), acceptOlderSnapshots: true })
  const accepted: boolean[] = []
  last.on('snapshotMissing', ({ isAccepted }) => accepted.push(isAccepted))
  const older = await last.snapshots.claim('job', ownerOf(last))
  expect(textOf(older.snapshot?.bytes)).toBe('on both')
  expect(accepted).toContain(true)
  await older.save(bytes('anew'))
  expect(last.snapshots.holders?.('job')).toEqual(['n0'])
})

test('a unit whose disks are all lost starts empty when allowed', async () => {
  const folder = folderForTest()
  const witness = await start({ nodeId: 'witness' })
  const first = await start({ nodeId: 'n0', dataDir: join(folder, 'lost'), seed: witness })
  await (await first.snapshots.claim('job', ownerOf(first))).save(bytes('lost'))
  await expect.poll(() => witness.directory.get('kept/job')).toBeDefined()
  await end(first, witness)
  const second = await start({ nodeId: 'n0', dataDir: join(folder, 'empty'), seed: witness })
  const claim = () => second.snapshots.claim('job', ownerOf(second))
  await expect.poll(() => second.directory.get('kept/job')).toBeDefined()
  const waits = { code: 'ERR_SKEIN_STORAGE', message: expect.stringContaining('have no snapshot') }
  await expect(claim()).rejects.toMatchObject(waits)
  witness.directory.remove('kept/job')
  await expect.poll(() => second.directory.get('kept/job')).toBeUndefined()
  const anew = await claim()
  expect(anew.snapshot).toBeUndefined()
  expect(await anew.save(bytes('anew'))).toBe(1)
})
