/** The tombstones and index entries that a losing history brings into a merge (A8). */
import { expect, test } from 'vitest'
import type { Authority } from '../../../src/services/authority/authority.js'
import { ReplicaClient } from '../../../src/services/snapshots/replication/replica-client.js'
import { failure, member } from '../units/scripted-node.js'
import { BYTES, type LinkedNode, linked, markOf, STORAGE } from './backends.js'

function clusterOf(nodeIds: string, history: string | undefined) {
  const authority = { history, indexQuorum: () => undefined, isOutdated: () => false }
  return { authority, ...linked(nodeIds, { copies: 0, authority: authority as unknown as Authority }) }
}

/** The winner has saved on `a` with the token 10, and the loser on its own disk with the token 20. */
async function bothSaved() {
  const [winner, loser] = [clusterOf('abc', 'winner'), clusterOf('f', 'loser').a]
  const [ours, theirs] = [await winner.a.claim('job', 10), await loser.claim('job', 20)]
  await Promise.all([ours.save(BYTES), theirs.save(BYTES)])
  const bring = {
    disk: () => void winner.c.disk.records.set('job', loser.disk.records.get('job')!),
    index() {
      for (const { directory } of winner.all)
        directory.put('kept/job', loser.directory.get('kept/job')!.value!)
    },
  }
  return { ...winner, theirs, bring }
}

function disconnect(node: LinkedNode): void {
  for (const type of ['look', 'claim', 'discard']) node.instead[type] = failure('ERR_SKEIN_TIMEOUT')
}

test.each(['disk', 'index'] as const)(
  "the loser's tombstone in the %s spares the winner's save",
  async (place) => {
    const { b, c, authority, theirs, bring } = await bothSaved()
    await theirs.discard()
    bring[place]()
    expect(await b.claim()).toMatchObject({ fence: 21, snapshot: { fence: 10 } })
    expect(b.events).toMatchObject([{ type: 'snapshotConflict', kept: { fence: 10 }, other: { fence: 20 } }])
    // The claim has saved the state again, so it no longer depends on who has won.
    authority.history = 'third'
    expect((await c.claim()).snapshot?.fence).toBe(21)
  },
)

test("the tombstone in the loser's later snapshot spares it too", async () => {
  const { b, theirs, bring } = await bothSaved()
  await theirs.discard()
  await theirs.save(BYTES)
  bring.disk()
  bring.index()
  expect((await b.claim()).snapshot?.fence).toBe(10)
  expect(b.events).toHaveLength(1)
})

test("a claim does not wait for the loser's lost snapshot", async () => {
  const { b, bring } = await bothSaved()
  bring.index()
  const claim = await b.claim()
  expect([claim.snapshot?.fence, await claim.save(BYTES)]).toEqual([10, 3])
})

test.each([false, true])(
  "a claim waits for the winner's holder; the loser has discarded: %s",
  async (discards) => {
    const { a, b, theirs, bring } = await bothSaved()
    if (discards) await theirs.discard()
    bring.disk()
    bring.index()
    disconnect(a)
    await expect(b.claim()).rejects.toMatchObject(STORAGE)
    a.instead = {}
    expect((await b.claim()).snapshot?.fence).toBe(10)
  },
)

test("the winner's discard holds after the loser's tombstone has replaced its own", async () => {
  const { a, b, theirs, bring } = await bothSaved()
  const claim = await b.claim()
  disconnect(a)
  await Promise.all([claim.discard(), theirs.discard()])
  bring.disk()
  await b.claim()
  a.instead = {}
  for (const { directory } of a.all) directory.remove('kept/job')
  expect((await b.claim()).snapshot).toBeUndefined()
})

test.each(['next', undefined])(
  'a discard in the history %s covers the saves of an earlier one',
  async (history) => {
    const { a, b, authority } = await bothSaved()
    authority.history = history
    const claim = await b.claim()
    disconnect(a)
    await claim.discard()
    a.instead = {}
    authority.history = 'third'
    expect((await b.claim()).snapshot).toBeUndefined()
  },
)

test("a disk with the loser's tombstone refuses a copy that it would not keep", async () => {
  const { a, c, theirs, bring } = await bothSaved()
  await theirs.discard()
  bring.disk()
  const [mark] = (await a.disk.look('job')).snapshots
  const target = { member: member('c'), canRepair: true }
  expect(await new ReplicaClient(a.runtime).copyTo(target, 'job', mark!, BYTES)).toBe(false)
  expect(c.heard).toContain('copy')
})

test('a unit does not start empty by itself after a losing discard has reached all holders', async () => {
  const { a, b, theirs, bring } = await bothSaved()
  // `a` was on the losing side.
  await theirs.discard()
  const discarded = { ...markOf('f', 20), history: 'loser' }
  await a.disk.discard('job', { ...markOf('f', 20), discarded })
  bring.index()
  await expect(b.claim()).rejects.toThrow('acceptOlderSnapshots')
})

test("after the winner's discard, a claim does not wait for the loser's lost snapshot", async () => {
  const { a, b, bring } = await bothSaved()
  await (await a.claim('job', 11)).discard()
  bring.index()
  expect((await b.claim()).snapshot).toBeUndefined()
})

test("a claim waits for the winner's holder if the loser has continued from an unindexed copy", async () => {
  const [{ a, b, c, all }, loser] = [clusterOf('abc', 'winner'), clusterOf('f', 'loser').a]
  const ours = await a.claim('job', 10)
  await ours.save(BYTES)
  loser.disk.records.set('job', a.disk.records.get('job')!)
  await (await loser.claim('job', 20)).save(BYTES)
  await ours.save(BYTES)
  c.disk.records.set('job', loser.disk.records.get('job')!)
  for (const { directory } of all) directory.put('kept/job', loser.directory.get('kept/job')!.value!)
  disconnect(a)
  await expect(b.claim()).rejects.toMatchObject(STORAGE)
  a.instead = {}
  expect((await b.claim()).snapshot).toMatchObject({ fence: 10, version: 2 })
})
