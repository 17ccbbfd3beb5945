/** So many members leave that the others are no quorum (V2). All times are virtual. */
import { expect, test } from 'vitest'
import { dispatch, message, on } from '../../../src/node/index.js'
import type { Context } from '../../../src/services/authority/protocol/context.js'
import type { AuthorityEffect } from '../../../src/services/authority/protocol/machine-io.js'
import type { Status } from '../../../src/services/authority/protocol/messages.js'
import { NextRecord, type Term } from '../../../src/services/authority/protocol/next-record.js'
import type { AnsweredPeer } from '../../../src/services/authority/protocol/peers.js'
import { MAJORITY } from '../../../src/services/authority/protocol/quorum.js'
import { voterOf } from '../../../src/services/authority/protocol/reconfiguration.js'
import { type AuthorityRecord, ISOLATING_RULES } from '../../../src/services/authority/protocol/record.js'
import { sharedStore } from '../../support/bucket.js'
import { DISKS, deploy } from './deployment.js'

test('leavers whose units call another unit as they stop save their state, although the remaining disk hangs', async () => {
  await using run = await deploy(3, { ...DISKS, snapshots: sharedStore() })
  const [a, b, c] = run.test.nodes
  const read = message<void, string>('read')
  for (const node of [a, b, c]) node.singleton('callee', { handle: dispatch(on(read, () => 'answered')) })
  for (const node of [a, b])
    node.host(node.self.nodeId, {
      state: { call: 'none' },
      async run(state, { signal }) {
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
        await run.test.sleep(4000)
        state.call = await node.unit('callee').request(read)
      },
    })
  await run.test.advance(2000)
  run.test.failDisk(c, 'hung')
  const closed = await run.test.advanceUntil(Promise.all([a.shutdown(), b.shutdown()]))
  expect(closed).toMatchObject([{ reason: 'left' }, { reason: 'left' }])
  run.test.repairDisk(c)
  for (const node of await run.restart(a, b)) {
    const { nodeId } = node.self
    node.host(nodeId, {
      state: { call: 'none' },
      handle: dispatch(on(read, (_, state: { call: string }) => state.call)),
    })
    expect(await run.test.advanceUntil(node.unit(nodeId).request(read))).toBe('answered')
  }
})

test('when one leaver gives up its vote, the coordinator also drops a leaver that still drains', async () => {
  await using run = await deploy(3, DISKS)
  const [a, b, c] = run.test.nodes
  for (const node of [a, b]) node.beforeExit(() => new Promise(() => {}))
  void b.shutdown()
  await run.test.advance(100)
  void a.shutdown({ timeoutMs: 2000 })
  await run.test.advance(600)
  for (const node of [b, c]) expect(node.explain().authority).toMatchObject({ voters: 1, hasLease: true })
})

/** The coordinator `a` has committed a joint record that drops `b` and `c`. `disk` describes its own disk. */
function changeOfVoters(isQuorumAtRisk: boolean, disk: Partial<Status> = {}) {
  const rules = ISOLATING_RULES
  const followers = ['a', 'b', 'c'].map((id) => ({
    member: { uid: id, nodeId: id, address: { host: id, port: 1 }, status: id === 'a' ? 'up' : 'leaving' },
    status: { id, ...(id === 'a' && disk) },
  })) as AnsweredPeer[]
  const all = followers.map((peer) => voterOf(peer, 1))
  const joint: AuthorityRecord = {
    history: { id: 'h', reason: 'firstStart', term: 1, startedBy: 'a', replaces: [] },
    term: 1,
    version: 1,
    leaseMs: 1000,
    holders: all,
    voters: all.slice(0, 1),
    previous: all,
    rules,
    previousRules: rules,
  }
  const effects: AuthorityEffect[] = []
  const context = {
    settings: { rule: MAJORITY },
    emit: (effect: AuthorityEffect) => effects.push(effect),
    peers: new Map(followers.map((peer) => [peer.member.uid, peer])),
    self: followers[0]?.member,
    nowMs: 0,
    leaseMs: joint.leaseMs,
    isQuorumAtRisk,
  } as unknown as Context
  const next = new NextRecord()
  const after = (record = joint) =>
    next.after(context, { record, followers, loserTerm: 0 } as unknown as Term)
  return { next, context, joint, followers, effects, after }
}

test.each([
  { disk: 'late', isAtRisk: true, proceeds: true },
  { disk: 'late', isAtRisk: false, proceeds: false },
  { disk: 'failed', isAtRisk: true, proceeds: false },
])('the new voter has a $disk disk (at risk: $isAtRisk, change proceeds: $proceeds)', (row) => {
  const disk = { isDiskBehind: true, isIndexBehind: row.disk === 'failed' }
  const { next, context, joint, followers } = changeOfVoters(row.isAtRisk, disk)
  expect(next.change.mayStart(context, joint, followers)).toBe(row.proceeds)
  next.change.noteWait(context, joint, followers)
  expect(next.change.mustTurnBack({ ...context, nowMs: 500 }, joint, followers)).toBe(!row.proceeds)
})

test.each([true, false])('a change of standby waits for the copy of the index (success: %s)', (isCopied) => {
  const { next, joint, effects, after } = changeOfVoters(true)
  const copies = { term: 1, uids: ['a'] }
  after()
  next.copies = copies
  expect(after(after())).toBe(joint)
  expect(effects).toEqual([{ type: 'copyIndex', record: joint }])
  next.change.indexCopied(joint, isCopied)
  expect(after()).toMatchObject({ copies, previous: isCopied ? undefined : joint.previous })
})

test('a failed copy of the index lets a change of standby through, even if the next attempt is due', () => {
  const { next, context, joint, after } = changeOfVoters(true)
  const copies = { term: 1, uids: ['a'] }
  next.copies = copies
  expect(after()).toBe(joint)
  Object.assign(context, { nowMs: joint.leaseMs / 2 })
  next.change.indexCopied(joint, false)
  expect(after()).toMatchObject({ copies, previous: joint.previous })
})
