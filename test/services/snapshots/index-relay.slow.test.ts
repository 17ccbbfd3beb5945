/** Claims and saves in a large cluster with leases, where the coordinator reads and writes the index. */
import { expect, test } from 'vitest'
import { keepMajority } from '../../../src/node/index.js'
import type { Authority } from '../../../src/services/authority/authority.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import { json, WIRE_TOPICS } from '../../../src/services/snapshots/replication/replica-server.js'
import { failure, gate, lower, outcome, uidOf } from '../units/scripted-node.js'
import { BYTES, type LinkedNode, linked, markOf, STORAGE } from './backends.js'

const stamp = { history: 'one', term: 1, version: 0 }

/** Fifteen voters. `1` coordinates, and `1` to `8` are its first choice of a quorum. */
function cluster() {
  const authority = {
    coordinator: uidOf('1'),
    history: stamp.history,
    indexQuorum: () => ({ stamp, isMetBy: (uids: ReadonlySet<string>) => uids.size >= 8 }),
    isOutdated: () => false,
  }
  const { all } = linked('123456789abcdef', {
    downing: keepMajority(),
    authority: authority as unknown as Authority,
  })
  for (const one of all) one.members = one.members.map((member, i) => ({ ...member, upNumber: i + 1 }))
  const node = (nodeId: string) => all.find((one) => one.nodeId === nodeId) as LinkedNode
  /** The outcome after at most `withinMs`, by default half of the request timeout. */
  async function soon<T>(task: Promise<T>, withinMs = 1000): Promise<T> {
    for (let ms = 0; ms < withinMs && (await outcome(task)) === 'pending'; ms += 50)
      await Promise.all(all.map((one) => one.pass(50)))
    return outcome(task) as Promise<T>
  }
  /** The number of requests of each type since the last call. */
  function counts() {
    const total: Record<string, number> = {}
    for (const type of all.flatMap(({ heard }) => heard.splice(0))) total[type] = (total[type] ?? 0) + 1
    return total
  }
  const claim = (nodeId: string, fence: number) => soon(node(nodeId).claim('job', fence))
  const save = async (nodeId: string, fence: number) => soon((await claim(nodeId, fence)).save(BYTES))
  /** Sends an index entry to the coordinator, and returns the reply. */
  async function publish(unit: string, version = 1) {
    const request = { type: 'publish', unit, record: { key: `kept/${unit}`, version }, stamp }
    return JSON.parse(`${await node('1').receive('a', WIRE_TOPICS.index, json(request))}`)
  }
  return { all, authority, node, soon, counts, claim, save, publish }
}

test('units on different members share one quorum read and one quorum write', async () => {
  const { node, soon, counts } = cluster()
  const start = async (owners: string, fence: number) => {
    const claims = await soon(Promise.all([...owners].map((one, i) => node(one).claim(`unit-${i}`, fence))))
    return soon(Promise.all(claims.map((claim) => claim.save(BYTES))))
  }
  expect(await start('abc', 10)).toEqual([1, 1, 1])
  // The first survey of a unit asks all members.
  expect(counts()).toEqual({ locate: 3, survey: 14, look: 12, claim: 6, keep: 6, publish: 3, store: 7 })
  expect(await start('def', 20)).toEqual([2, 2, 2])
  expect(counts()).toEqual({
    locate: 3,
    survey: 7,
    look: 18,
    claim: 9,
    read: 3,
    keep: 6,
    publish: 3,
    store: 7,
  })
})

test('a further save contacts only the holders, even after a membership change', async () => {
  const { node, soon, counts, claim } = cluster()
  const held = await claim('a', 10)
  await soon(held.save(BYTES))
  counts()
  node('a').emit('memberExited')
  expect([await soon(held.save(BYTES)), counts()]).toEqual([2, { keep: 2 }])
})

test('a round with more units than fit into one request serves them all', async () => {
  const { node, soon, counts } = cluster()
  await node('f').disk.add('64', markOf('f'))
  const claims = await soon(Promise.all(Array.from({ length: 65 }, (_, i) => node('a').claim(`${i}`, 10))))
  expect(await soon(Promise.all(claims.map((claim) => claim.save(BYTES))))).toEqual([...Array(64).fill(1), 2])
  expect(counts()).toMatchObject({ survey: 28, store: 14 })
})

test.each([
  ['is silent', 'silence' as const],
  ['fails', failure('ERR_SKEIN_UNREACHABLE')],
  ['refuses', json(false)],
  ['sends nonsense', json([null])],
])('other members stand in if one of the chosen quorum %s', async (_, reply) => {
  const { node, save } = cluster()
  await save('a', 10)
  node('2').instead = { survey: reply, store: reply }
  expect(await save('b', 20)).toBe(2)
})

test('another coordinator finds the snapshot through a quorum that overlaps in one member', async () => {
  const { authority, node, save } = cluster()
  await save('1', 10)
  authority.coordinator = uidOf('9')
  for (const nodeId of '1234567') node(nodeId).instead['survey'] = json(false)
  expect(await save('f', 20)).toBe(2)
})

// With 0, the claim counts its own fencing token, which a quorum must store.
test.each([10, 0])('a claim with token %i and a save succeed if every answer is late', async (fence) => {
  const { all, node, soon } = cluster()
  for (const one of all) one.delayMs = 3500
  const held = await soon(node('a').claim('job', fence), 30_000)
  expect(await soon(held.save(BYTES), 30_000)).toBe(1)
})

test('a save waits until a quorum has its entry on disk', async () => {
  const { all, soon, claim } = cluster()
  for (const one of all.slice(0, 8)) one.directory.stored = async () => false
  const saved = (await claim('a', 10)).save(BYTES)
  expect(await soon(saved)).toBe('pending')
  all[3]!.directory.stored = async () => true
  expect(await soon(saved)).toBe(1)
})

test.each([
  ['the voters know a later record', { isOutdated: () => true }],
  ['the coordinator is in another history', { history: 'two' }],
])('claims and saves wait if %s', async (_, change) => {
  const { authority, soon, claim } = cluster()
  const held = await claim('a', 10)
  Object.assign(authority, change)
  expect([await soon(held.save(BYTES)), await claim('b', 20)]).toEqual(['pending', 'pending'])
})

test('a claim fails if the indexed holders have lost the snapshot', async () => {
  const { all, claim, save } = cluster()
  await save('a', 10)
  for (const { disk } of all) disk.records.clear()
  expect(await claim('b', 20)).toMatchObject(STORAGE)
})

test.each([...'cdef'])('a snapshot outside the index is found once %s has joined with it', async (nodeId) => {
  const { all, node, claim } = cluster()
  const { members } = node('1')
  for (const one of all) one.members = members.filter((member) => member.nodeId !== nodeId)
  await node(nodeId).disk.add('job', markOf(nodeId, 3, 7))
  expect((await claim('a', 10)).snapshot).toBeUndefined()
  for (const one of all) one.members = members
  for (const fence of [20, 30]) expect((await claim('b', fence)).snapshot?.version).toBe(7)
})

test('a discarded snapshot stays discarded, although its holders have missed that', async () => {
  const { all, node, soon, claim } = cluster()
  const held = await claim('a', 10)
  await soon(held.save(BYTES))
  const owner = all.findLast(({ disk, nodeId }) => nodeId !== 'a' && disk.records.has('job'))!
  for (const one of all) if (one.disk.records.has('job')) one.instead['discard'] = json({})
  await soon(held.discard())
  node('a').disk.records.clear()
  expect(await claim(owner.nodeId, 20)).toMatchObject({ fence: 20, snapshot: undefined })
})

test.each([
  ['only its own snapshot', []],
  ['an older snapshot of the winner too', [{ ...markOf('2', 5), branch: { history: 'one', forks: [] } }]],
])('the winning history comes first if the index names a loser that has %s', async (_, older) => {
  const { all, node, soon, claim, save } = cluster()
  // The winner's holders are outside the coordinator's quorum, and are not the next holders.
  await save('a', 10)
  const [winner] = node('a').disk.records.get('job')!.snapshots
  const holder = all.findLast(({ disk }) => !disk.records.has('job'))!
  for (const { disk } of all) disk.records.clear()
  await holder.disk.add('job', { ...winner!, from: 1, version: 2 })
  const loser = { ...markOf('2', 15, 4), branch: { history: 'two', forks: [] } }
  for (const mark of [...older, loser]) await node('2').disk.add('job', mark)
  node('2').believe(loser, '2')
  expect((await soon(node('a').store.history('job')))[0]?.fence).toBe(10)
  expect((await claim('a', 20)).snapshot?.fence).toBe(10)
  expect(node('a').events).toMatchObject([{ type: 'snapshotConflict', other: { fence: 15 } }])
})

test("a claim completes although the coordinator's disk has stalled", async () => {
  const { node, soon } = cluster()
  node('1').disk.look = () => gate<never>().passed
  node('1').instead = { look: 'silence', claim: 'silence' }
  expect(await soon(node('a').claim('job', 10), 10_000)).toMatchObject({ fence: 10 })
})

test("a write without a quorum ends although the coordinator's disk has stalled", async () => {
  const { all, node, soon, publish } = cluster()
  node('1').directory.stored = () => gate<never>().passed
  for (const one of all) one.instead = { store: json(false) }
  expect(await soon(publish('job'), 3000)).toBe(false)
  for (const one of all) one.instead = {}
  expect(await soon(publish('job'))).toBe(true)
})

test('a repeated entry is written once, and does not displace a later one', async () => {
  const { node, soon, counts, publish } = cluster()
  await soon(Promise.all(Array.from({ length: 100 }, (_, i) => publish('job', i === 50 ? 2 : 1))))
  expect([counts(), node('2').directory.get('kept/job')?.version]).toEqual([{ store: 7 }, 2])
})

test('the coordinator answers after each bounded round, and refuses what exceeds its queue', async () => {
  lower(SNAPSHOT_LIMITS, { indexRoundUnits: 2, indexRoundsMax: 2 })
  const { node, soon, publish } = cluster()
  const replies = [...'uvwxyzu'].map((unit) => publish(unit))
  await node('1').pass(4)
  expect(await Promise.all(replies.map(outcome))).toEqual([
    true,
    true,
    'pending',
    'pending',
    false,
    false,
    true,
  ])
  expect(node('1').warnings).toEqual([expect.stringContaining('queue is full')])
  expect(await soon(Promise.all([replies[2], publish('y')]))).toEqual([true, true])
})

test.each(['fails after the survey', 'fails after an earlier survey', 'is removed'])(
  'a discarded snapshot stays discarded if the source of its tombstone %s',
  async (fault) => {
    const { all, node, soon, claim } = cluster()
    await claim('2', 1)
    // These two are outside the coordinator's quorum, and are not the next holders.
    const [source, other] = all.filter(({ disk }) => !disk.records.has('job')).slice(-2)
    const { members } = node('1')
    // A member that returns to the coordinator's view is surveyed again.
    node('1').members = members.filter(({ nodeId }) => nodeId !== source!.nodeId && nodeId !== other!.nodeId)
    await claim('2', 2)
    node('1').members = members
    const mark = { ...markOf('2', 10), branch: { history: 'one', forks: [] } }
    await node('2').disk.add('job', mark)
    for (const one of [source!, other!]) await one.disk.claim('job', { ...mark, discarded: mark })
    if (fault !== 'fails after the survey') expect(await soon(node('2').store.history('job'))).toEqual([])
    source!.instead['look'] = failure('ERR_SKEIN_TIMEOUT')
    if (fault === 'is removed')
      for (const one of all) one.members = members.filter(({ nodeId }) => nodeId !== source!.nodeId)
    expect(await claim('2', 20)).toMatchObject({ fence: 20, snapshot: undefined })
  },
)

test('an unreachable bystander does not make the owner ask all members', async () => {
  const { all, counts, save } = cluster()
  for (const one of all) one.change('f', { reachability: 'unreachable' })
  expect([await save('a', 10), counts()]).toMatchObject([1, { look: 4, claim: 2 }])
})

test('a founder does not wait for a node that has returned under another nodeId', async () => {
  const { all, node, claim } = cluster()
  await claim('a', 10)
  node('1').emit('clusterFounded', { returning: ['old'] })
  all.findLast(({ disk }) => !disk.records.has('job'))!.instead['look'] = json({ formerly: ['old'] })
  expect(await claim('a', 20)).toMatchObject({ fence: 20 })
})

test("a member that sends one unit's entry for another does not count towards the quorum", async () => {
  const { all, node, soon } = cluster()
  const summary = { holders: { key: 'kept/x', version: 1 } }
  for (const one of all) one.instead['survey'] = json([summary, summary])
  expect(await soon(Promise.race([...'xy'].map((unit) => node('a').claim(unit, 10))))).toBe('pending')
})

test.each([
  null,
  { type: 'locate', unit: 'job' },
  { type: 'locate', unit: 7, stamp },
  { type: 'other', unit: 'job', stamp },
  { type: 'survey', units: Array(65).fill('job'), stamp },
])('malformed request %# is rejected', async (request) => {
  await expect(cluster().node('1').receive('2', WIRE_TOPICS.index, json(request))).rejects.toThrow()
})
