/** Batches of saves, on disks that answer when the test says so. */
import { expect, test, vi } from 'vitest'
import { Deferred } from '../../../../src/base/time/deferred.js'
import type { Appended, Update } from '../../../../src/services/snapshots/model/backend.js'
import { AvoidedDisks } from '../../../../src/services/snapshots/replication/avoided-disks.js'
import { Committer } from '../../../../src/services/snapshots/replication/committer.js'
import { failure, member, outcome, ScriptedNode, settled } from '../../units/scripted-node.js'
import { BYTES, markOf } from '../backends.js'

const later = markOf('f', 7)
const IN_FULL = { since: () => undefined }
const heldBy = (nodeIds: string) => ({ action: 'acknowledge', holders: [...nodeIds] })

/** Node a saves the units x and y. */
async function batch(nodeIds = 'abc', localAnswer = async (): Promise<Appended> => ({})) {
  const node = new ScriptedNode(nodeIds, 'a')
  const sent: string[] = []
  const replies = new Map<string, Deferred<(Appended | undefined)[]>>()
  const send = (nodeId: string, what: number | 'full') => {
    sent.push(`${nodeId} ${what}`)
    return replies.set(nodeId, new Deferred()).get(nodeId)!.promise
  }
  const [{ clock }, avoided] = [node.runtime, new AvoidedDisks(node.runtime)]
  const committer = new Committer({
    local: { append: localAnswer, write: async () => undefined },
    peers: {
      append: ({ nodeId }, records) => send(nodeId, records.length),
      write: async ({ nodeId }) => (await send(nodeId, 'full'))[0],
    },
    avoided,
    clock,
    copies: 2,
  })
  const members = [...nodeIds].map((nodeId) => member(nodeId))
  const update = { size: 1, since: () => BYTES, bytes: async () => BYTES }
  const save = (unit: string, given: Partial<Update> = {}) =>
    committer.commit(unit, markOf('a', 1, 5), { ...update, ...given }, members).catch((error) => error)
  const saves = [save('x'), save('y')]
  const outcomes = () => Promise.all(saves.map((one) => outcome(one)))
  const reply = async (nodeId: string, ...answers: (Appended | undefined)[]) => {
    replies.get(nodeId)!.resolve(answers)
    await settled()
    return outcomes()
  }
  await settled()
  return { replies, node, clock, avoided, sent, save, reply, outcomes }
}

test('saves share one message per holder and one timer, and wait for all copies', async () => {
  const { node, clock, avoided, sent, reply } = await batch()
  const schedule = vi.spyOn(clock, 'schedule')
  expect(await reply('b', {}, {})).toEqual(['pending', 'pending'])
  expect(await reply('c', {}, {})).toMatchObject([heldBy('abc'), heldBy('abc')])
  expect([sent, schedule.mock.calls.length]).toEqual([['b 2', 'c 2'], 1])
  await node.pass(2000)
  expect(avoided.isFailing(member('c'))).toBe(false)
})

test('a holder fences only the unit that it refuses', async () => {
  const { reply } = await batch()
  await reply('b', { later }, {})
  expect(await reply('c', {}, {})).toMatchObject([
    { action: 'fence', later, isKnownLocally: false },
    heldBy('abc'),
  ])
})

test('a holder that fails one unit is replaced for that unit', async () => {
  const { reply } = await batch('abcd')
  await reply('b', {}, undefined)
  expect(await reply('c', {}, {})).toMatchObject([heldBy('abc'), 'pending'])
  expect(await reply('d', {})).toMatchObject([heldBy('abc'), heldBy('acd')])
})

test('a unit that is behind gets its missed changes and then its full state, and delays no other', async () => {
  const { node, sent, save, reply, outcomes } = await batch()
  await reply('b', {}, {})
  expect(await reply('c', { has: 2 }, {})).toMatchObject(['pending', heldBy('abc')])
  await reply('c', { has: 2 })
  await node.pass(500)
  await node.pass(500)
  expect(await outcomes()).toMatchObject([heldBy('ab'), heldBy('abc')])
  await node.pass(1000)
  void save('x')
  await settled()
  expect(sent.splice(0)).toEqual(['b 2', 'c 2', 'c 1', 'c full', 'b 1'])
  await reply('c', {})
  expect(sent).toEqual(['c 1'])
})

test('no disk is late while only one has the save', async () => {
  const { node, avoided, outcomes } = await batch()
  await node.pass(5000)
  expect([await outcomes(), avoided.isFailing(member('b'))]).toEqual([['pending', 'pending'], false])
})

test('a save waits for a trial while only one disk has it', async () => {
  const { node, save, reply } = await batch('ab')
  await reply('b')
  await node.pass(1000)
  const saved = save('x')
  await settled()
  expect(await outcome(saved)).toBe('pending')
  await reply('b', {})
  expect(await saved).toMatchObject(heldBy('ab'))
})

test('only a save that no disk has stored fails with the error of the local disk', async () => {
  const full = failure('ERR_SKEIN_STORAGE')
  const { reply } = await batch('ab', () => Promise.reject(full))
  expect(await reply('b', undefined, {})).toMatchObject([full, { ...heldBy('b'), hasLocalCopy: false }])
})

test('any other error of the local disk fails the saves at once', async () => {
  const closed = failure('ERR_SKEIN_CLOSED')
  const { outcomes } = await batch('ab', () => Promise.reject(closed))
  expect(await outcomes()).toEqual([closed, closed])
})

test('the local disk fences a save', async () => {
  const { reply } = await batch('ab', async () => ({ later }))
  expect((await reply('b', {}, {}))[0]).toEqual({ action: 'fence', later, isKnownLocally: true })
})

test('a message does not wait for the reply to the previous one', async () => {
  const { sent, save } = await batch('ab')
  void save('z')
  await settled()
  expect(sent).toEqual(['b 2', 'b 1'])
})

test('a change waits for the last of two full snapshots in flight', async () => {
  const { sent, save, replies } = await batch('ab')
  void save('z', IN_FULL)
  await settled()
  const first = replies.get('b')!
  void save('z', IN_FULL)
  first.resolve([{}])
  await settled()
  void save('z')
  await settled()
  expect(sent).toEqual(['b 2', 'b full', 'b full'])
})

test.each([{ has: 0 }, { later: {} }])(
  'the malformed reply %j neither repeats nor fences a full snapshot',
  async (answer) => {
    const { save, reply } = await batch('ab')
    const saved = save('z', IN_FULL)
    await settled()
    await reply('b', answer as Appended)
    expect(await outcome(saved)).toMatchObject({ action: 'acknowledge' })
  },
)

test('a late reply does not end the avoidance of its disk', async () => {
  const { node, avoided, reply } = await batch()
  await reply('b', {}, {})
  await node.pass(1000)
  await reply('c', {}, {})
  expect(avoided.isFailing(member('c'))).toBe(true)
})

test('an acknowledged save asks no further disk', async () => {
  const { node, avoided, sent, reply } = await batch('abcd')
  await reply('b', {}, {})
  await node.pass(500)
  avoided.failed(member('d'), false)
  await node.pass(500)
  avoided.succeeded(member('d'))
  await reply('c')
  expect(sent).toEqual(['b 2', 'c 2'])
})

test('a disk that catches up in time is not late', async () => {
  const { node, avoided, reply } = await batch()
  await reply('b', {}, {})
  await reply('c', { has: 2 }, {})
  await reply('c', {})
  await node.pass(2000)
  expect(avoided.isFailing(member('c'))).toBe(false)
})

test('the third disk gets another second for 5 MB', async () => {
  const { node, save, reply } = await batch()
  const saved = save('z', { ...IN_FULL, size: 5_000_000 })
  await settled()
  await reply('b', {})
  await node.pass(1900)
  expect(await outcome(saved)).toBe('pending')
  await node.pass(100)
  expect(await outcome(saved)).toMatchObject(heldBy('ab'))
})

test('a shared timer ends with its last write', async () => {
  const { node, reply } = await batch()
  await reply('b', {}, {})
  await reply('c', {}, {})
  expect(node.waitMs).toBeUndefined()
})

test('a write that has ended is not late when its shared timer fires', async () => {
  const { node, avoided, reply } = await batch()
  await reply('b', {}, {})
  await reply('c', { has: 2 }, {})
  await node.pass(600)
  await reply('c', {})
  await node.pass(600)
  expect(avoided.isFailing(member('c'))).toBe(false)
})

test.each([
  [100, false],
  [600, true],
])('a disk that catches up on 6 MB in %i ms is slow: %s', async (diskMs, isSlow) => {
  const { node, avoided, save, reply } = await batch()
  await reply('b', {}, {})
  await reply('c', {}, {})
  for (let period = 0; period < 4; period++) {
    await node.pass(1000)
    void save('x', { size: 6e6, since: (base) => (base === 4 ? BYTES : undefined) })
    await settled()
    await reply('b', {})
    await reply('c', { has: 1 })
    await node.pass(diskMs)
    await reply('c', { diskMs })
  }
  expect(avoided.isSlow(member('c'))).toBe(isSlow)
})
