/** P7: the races between a seal and a save, and the appointments that must not count. */
import { describe, expect, test, vi } from 'vitest'
import { keepMajority } from '../../../src/node/index.js'
import type { Authority } from '../../../src/services/authority/authority.js'
import { HolderChanges } from '../../../src/services/snapshots/replication/holder-changes.js'
import { json, WIRE_TOPICS } from '../../../src/services/snapshots/replication/replica-server.js'
import { failure, gate, member, outcome, ScriptedNode, settled, uidOf } from '../units/scripted-node.js'
import { BYTES, type LinkedNode, linked, markOf, STORAGE } from './backends.js'

const WAITS = { ...STORAGE, message: expect.stringContaining('waits for those holders') }

/** Seven members. The owner has saved version 1 on its own disk, and on those of `holder` and `second`. */
async function saved({ hasVoters = true } = {}) {
  const quorum = { stamp: {}, isMetBy: (uids: ReadonlySet<string>) => uids.size >= 4 }
  const authority = {
    history: 'first',
    indexQuorum: () => (hasVoters ? quorum : undefined),
    isOutdated: () => false,
  }
  const downing = hasVoters ? keepMajority() : {}
  const { all } = linked('9abcdef', { downing, authority: authority as unknown as Authority })
  const owner = all[1]!
  const claim = await owner.claim('job', 10)
  await claim.save(BYTES)
  await settled()
  const rest = all.filter((node) => node !== owner)
  const isIndexed = ({ nodeId }: LinkedNode) => owner.store.holders!('job')!.includes(nodeId)
  const [holder, second] = rest.filter(isIndexed) as [LinkedNode, LinkedNode]
  const others = rest.filter((node) => !isIndexed(node))
  const loseSightOf = ({ nodeId }: LinkedNode) => {
    for (const node of rest) if (node.nodeId !== nodeId) node.change(nodeId, { reachability: 'unreachable' })
  }
  const round = (node: LinkedNode) => {
    node.emit('reachable', { members: [] })
    return node.pass(1000)
  }
  return {
    authority,
    all,
    owner,
    claim,
    holder,
    second,
    others,
    round,
    appointed: () => others.filter(({ heard }) => heard.includes('appoint')),
    /** The others consider the owner unreachable, but its saves still arrive. */
    repair(by = holder) {
      loseSightOf(owner)
      return round(by)
    },
    /** Runs `task` after the repair has chosen its snapshot, and before the seal. */
    duringCopy(task: () => Promise<unknown>) {
      for (const { disk } of others)
        vi.spyOn(disk, 'add').mockImplementationOnce(async (unit, mark) => {
          await task()
          await disk.add(unit, mark)
        })
    },
    /** The version from which a new owner starts without the indexed holders, or its error. */
    takeOver() {
      for (const node of [owner, holder, second]) loseSightOf(node)
      return outcome(others[0]!.claim('job', 100).then(({ snapshot }) => snapshot?.version))
    },
  }
}

describe('a stand-in', () => {
  test('counts for the holder that has appointed it', async () => {
    const { repair, takeOver } = await saved()
    await repair()
    expect(await takeOver()).toBe(1)
  })

  test.each([1, 2])('does not count once the owner has saved after its absence %i', async (absences) => {
    const { claim, repair, takeOver } = await saved()
    for (let i = 0; i < absences; i++) {
      await repair()
      await claim.save(BYTES)
    }
    expect(await takeOver()).toMatchObject(WAITS)
  })

  test('does not count for a renewed entry that names its snapshot', async () => {
    const { claim, holder, repair, appointed, takeOver } = await saved()
    const reply = gate()
    vi.spyOn(holder.disk, 'write').mockImplementationOnce(async (unit, mark) => {
      await holder.disk.add(unit, mark)
      await reply.passed
      return undefined
    })
    const saving = claim.save(BYTES)
    await settled()
    await repair()
    expect(appointed()).toHaveLength(1)
    reply.open()
    await saving
    await claim.save(BYTES)
    expect(await takeOver()).toMatchObject(WAITS)
  })

  test('does not count with an older snapshot', async () => {
    const { claim, holder, repair, appointed, takeOver } = await saved()
    const older = await holder.disk.look('job')
    await claim.save(BYTES)
    await repair()
    appointed()[0]!.disk.records.set('job', older)
    expect(await takeOver()).toMatchObject(WAITS)
  })

  test('rejects a malformed appointment, and keeps the valid one', async () => {
    const { holder, repair, appointed, takeOver } = await saved()
    await repair()
    const valid = { holder: holder.nodeId, entry: 1, mark: markOf('a') }
    for (const appointment of [null, ...Object.keys(valid).map((key) => ({ ...valid, [key]: null }))]) {
      const request = json({ type: 'appoint', unit: 'job', appointment })
      await expect(appointed()[0]!.receive('b', WIRE_TOPICS.ask, request)).rejects.toThrow('malformed')
    }
    expect(await takeOver()).toBe(1)
  })
})

describe('a holder', () => {
  test('appoints nobody if the owner has saved during the copy', async () => {
    const { claim, repair, duringCopy, takeOver } = await saved()
    duringCopy(() => claim.save(BYTES))
    await repair()
    expect(await takeOver()).toMatchObject(WAITS)
  })

  test('appoints nobody if the latest snapshot is damaged on its disk', async () => {
    const { claim, holder, second, repair, duringCopy, takeOver } = await saved()
    const older = await holder.disk.look('job')
    duringCopy(async () => {
      await claim.save(BYTES)
      const [incomplete] = (await holder.disk.look('job')).snapshots
      holder.disk.records.set('job', { ...older, incomplete })
      second.instead['look'] = failure('ERR_SKEIN_TIMEOUT')
    })
    await repair()
    expect(await takeOver()).toMatchObject(WAITS)
  })

  test('appoints nobody for the entry of an earlier release', async () => {
    const { all, holder, repair, appointed } = await saved()
    const { renews: _, ...entry } = holder.directory.get('kept/job')!.value as Record<string, string>
    for (const { directory } of all) directory.put('kept/job', entry)
    await repair()
    expect(appointed()).toEqual([])
  })

  test('appoints nobody without voters', async () => {
    const { repair, appointed } = await saved({ hasVoters: false })
    await repair()
    expect(appointed()).toEqual([])
  })

  test('appoints nobody while the owner is reachable', async () => {
    const { owner, holder, round, appointed } = await saved()
    owner.instead['newest'] = failure('ERR_SKEIN_TIMEOUT')
    await round(holder)
    expect(appointed()).toEqual([])
  })

  test('leaves the repair to an indexed holder with a lower uid', async () => {
    const { second, repair, appointed } = await saved()
    await repair(second)
    expect(appointed()).toEqual([])
  })

  test('appoints an unindexed copy, even on a member with a lower uid', async () => {
    const { holder, others, repair, takeOver } = await saved()
    expect(others[0]!.self.uid < holder.self.uid).toBe(true)
    others[0]!.disk.records.set('job', await holder.disk.look('job'))
    await repair()
    expect(await takeOver()).toBe(1)
  })
})

describe('an owner', () => {
  test('renews the entry once for a seal', async () => {
    const { owner, claim, repair } = await saved()
    const version = () => owner.directory.get('kept/job')!.version
    const sealed = version()
    await repair()
    for (const _ of [1, 2]) await claim.save(BYTES)
    expect(version()).toBe(sealed + 1)
  })

  test('renews nothing after a repair that has made no copy', async () => {
    const { owner, claim, others, repair } = await saved()
    const before = owner.directory.get('kept/job')
    for (const { instead } of others) instead['copy'] = failure('ERR_SKEIN_REMOTE_ERROR')
    await repair()
    await claim.save(BYTES)
    expect(owner.directory.get('kept/job')).toBe(before)
  })

  test('indexes the copies of its last save, even if no indexed holder answers', async () => {
    const { all, owner, holder, second, round } = await saved()
    const at = [holder.nodeId, second.nodeId]
    const entry = { ...(owner.directory.get('kept/job')!.value as object), at }
    for (const { directory } of all) directory.put('kept/job', entry)
    for (const { instead } of [holder, second]) instead['newest'] = failure('ERR_SKEIN_TIMEOUT')
    await round(owner)
    const having = all.filter(({ disk }) => disk.records.get('job')?.snapshots.length)
    expect(having).toContain(owner)
    expect(owner.store.holders!('job')).toEqual(having.map(({ nodeId }) => nodeId))
  })

  test('renews an entry that a repair has just written for the same save', async () => {
    const { owner, claim, repair } = await saved()
    await repair()
    const { value } = owner.directory.get('kept/job')!
    owner.directory.put('kept/job', { ...(value as object), version: 2 })
    expect(await outcome(claim.save(BYTES))).toBe(2)
  })

  test('acknowledges no save while the directory refuses the renewal', async () => {
    const { owner, claim, repair } = await saved()
    await repair()
    owner.directory.isFull = true
    await expect(claim.save(BYTES)).rejects.toThrow('the directory is full')
    owner.directory.isFull = false
    expect(await claim.save(BYTES)).toBe(3)
  })

  function indexedAtB() {
    const node = new ScriptedNode('ab')
    const changes = new HolderChanges(node)
    changes.noteReply(member('b'), undefined)
    changes.noteEntry('job')
    return { node, changes, needsRenewal: () => changes.needsRenewal('job', ['b']) }
  }

  test('renews for a new incarnation of a holder, but not for a change of another member', () => {
    const { changes, needsRenewal } = indexedAtB()
    changes.noteReply(member('c'), 1)
    expect(needsRenewal()).toBe(false)
    changes.noteReply(member('b', { uid: uidOf('f') }), undefined)
    expect(needsRenewal()).toBe(true)
  })

  test('renews once for the seal of a holder that has been removed since its reply', () => {
    const { node, changes, needsRenewal } = indexedAtB()
    changes.noteReply(member('b'), 1)
    node.emit('memberRemoved', { member: member('b') })
    expect(needsRenewal()).toBe(true)
    changes.noteEntry('job')
    changes.noteReply(member('c'), undefined)
    expect(needsRenewal()).toBe(false)
  })
})

test('a repair does not index outdated copies after the removal of the owner', async () => {
  const { all, owner, claim, holder, second, others, round, takeOver } = await saved()
  const older = await holder.disk.look('job')
  await claim.save(BYTES)
  for (const { disk } of others) disk.records.set('job', older)
  for (const node of all) node.members = node.members.filter(({ uid }) => uid !== owner.self.uid)
  for (const { instead } of [holder, second]) instead['newest'] = failure('ERR_SKEIN_TIMEOUT')
  await round(others[0]!)
  expect(await takeOver()).toMatchObject(WAITS)
})

test.each(['unreadable', 'damaged', 'suspect'])(
  'a holder whose disk is %s after the seal appoints nobody',
  async (fault) => {
    const { claim, holder, second, repair, duringCopy, takeOver } = await saved()
    const older = await holder.disk.look('job')
    const write = gate()
    vi.spyOn(second.disk, 'write').mockImplementationOnce(async (unit, mark) => {
      await write.passed
      return second.disk.write(unit, mark)
    })
    const stored = gate()
    let saving: Promise<unknown> | undefined
    // The holder stores version 2 and replies before the seal. The second holder still has version 1.
    duringCopy(() => {
      saving = claim.save(BYTES)
      return stored.passed
    })
    await repair()
    const [incomplete] = (await holder.disk.look('job')).snapshots
    expect(incomplete?.version).toBe(2)
    if (fault === 'unreadable') holder.disk.fault = 'broken'
    else
      holder.disk.records.set('job', {
        ...older,
        ...(fault === 'damaged' ? { incomplete } : { isSuspect: true }),
      })
    stored.open()
    await settled()
    write.open()
    expect(await saving).toBe(2)
    expect(await takeOver()).toMatchObject(WAITS)
  },
)

test("a stand-in for a losing history's entry does not count for the winner's", async () => {
  const { authority, all, owner, claim, holder, second, others, repair, appointed, takeOver } = await saved()
  const older = await holder.disk.look('job')
  await claim.save(BYTES)
  // Another history continues from version 1. Its entry names the same holders, and replaces the first one.
  const { value } = holder.directory.get('kept/job')!
  const forks = [{ history: 'first', fence: 10, version: 1 }]
  const fork = { ...markOf(owner.nodeId, 20, 2), from: 1, branch: { history: 'loser', forks } }
  for (const { disk } of others) disk.records.set('job', older)
  for (const { disk } of [holder, second]) await disk.add('job', fork)
  for (const { directory } of all)
    directory.put('kept/job', { ...(value as object), fence: 20, version: 2, history: 'loser' })
  authority.history = 'loser'
  await repair()
  expect(appointed()).toHaveLength(1)
  authority.history = 'first'
  expect(await takeOver()).toMatchObject(WAITS)
  others[0]!.change(holder.nodeId, { reachability: 'reachable' })
  expect((await others[0]!.claim('job', 100)).snapshot).toMatchObject({ fence: 10, version: 2 })
})

test('a repair does not lower the entry to the outdated copies of indexed holders', async () => {
  const { all, owner, claim, holder, second, others, round, takeOver } = await saved()
  const older = await holder.disk.look('job')
  await claim.save(BYTES)
  const at = [holder, ...others].map(({ nodeId }) => nodeId)
  const entry = { ...(owner.directory.get('kept/job')!.value as object), version: 2, at }
  for (const { directory } of all) directory.put('kept/job', entry)
  for (const { disk } of others.slice(0, 3)) disk.records.set('job', older)
  for (const node of all) node.members = node.members.filter(({ uid }) => uid !== owner.self.uid)
  for (const { nodeId } of [holder, second]) others[0]!.change(nodeId, { reachability: 'unreachable' })
  await round(others[0]!)
  expect(await takeOver()).toMatchObject(WAITS)
})
