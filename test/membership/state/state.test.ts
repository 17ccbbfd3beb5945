import { expect, it } from 'vitest'
import { addressKey, isUid, lastUidOf, makeUid, NO_UID, parseAddress } from '../../../src/base/address.js'
import { uidIndexOf } from '../../../src/membership/collections/uid-index.js'
import { CommittedSummary } from '../../../src/membership/gossip/committed-summary.js'
import { ringPositionsOf } from '../../../src/membership/gossip/link.js'
import { digestOf } from '../../../src/membership/model/config-check.js'
import type { MemberEntry, PresenceEntry } from '../../../src/membership/model/model.js'
import { deltaFor, deltaSince, wholeState } from '../../../src/membership/state/deltas.js'
import { compareMemberEntries } from '../../../src/membership/state/entry-order.js'
import { HighWaterMarks } from '../../../src/membership/state/high-water-marks.js'
import { checkInvariants } from '../../../src/membership/state/invariants.js'
import { isValidDelta } from '../../../src/membership/state/validate-delta.js'
import { at, delta, entry, numberOf, peer, presence, range, Scene, uid } from '../scene.js'

const ownEntriesOf = (n: number, seq = 5) => ({
  rows: [{ observer: uid(n), seq, rollCall: 4, rows: [] }],
  presences: [presence(n, { seq, cut: 3, shuttingDown: true })],
  metadata: [{ uid: uid(n), seq, metadata: [] }],
  broadcasts: [{ uid: uid(n), seq, sent: 0, broadcasts: [] }],
})

it('keeps only the tombstone and stamp of a removed member, and nothing after pruning', () => {
  const s = new Scene(2)
  const { state } = s
  state.merge(delta(ownEntriesOf(2)), uid(2))
  expect(state.newest).toMatchObject({ rollCall: 4, shuttingDown: true })
  const { rowsVersion } = state
  s.remove(2)
  state.merge(delta(ownEntriesOf(2)), uid(2))
  for (const sent of [wholeState(state), deltaSince(state, 0, uid(9))]) {
    expect(sent).toMatchObject({
      rows: [],
      presences: [{ uid: uid(1) }],
      metadata: [],
      broadcasts: [],
      settled: [uid(1)],
    })
    expect(sent?.vector).toContainEqual([uid(2), 5])
  }
  expect([state.newest, state.rowsVersion, state.presences.seqOf(uid(2)), state.committed.size]).toEqual([
    new HighWaterMarks(),
    rowsVersion + 1,
    0,
    1,
  ])
  const { version } = state
  state.forget(uid(2))
  state.raiseFloor(uid(2))
  state.raiseFloor(uid(2))
  state.forget(uid(1))
  expect(state.members.size).toBe(2)
  state.forget(uid(2))
  expect(state.version).toBe(version + 2)
  state.merge(delta({ members: [entry(2)], vector: [[uid(2), 9]] }), uid(3))
  expect([state.slots.count, state.vector.size, state.knows(uid(2), 99), state.knows(uid(1), 99)]).toEqual([
    1,
    1,
    true,
    false,
  ])
})

it('recomputes the high-water marks after a removal', () => {
  const s = new Scene(4)
  s.state.merge(delta(ownEntriesOf(2)), uid(4))
  s.setPresence(3, { reportNumber: 3, reportLeader: uid(1) })
  s.ack(2)
  expect(s.state.newestEpochFrom).toBe(uid(4))
  expect(s.state.newest.ackedEpoch.leader).toBe(uid(2))
  s.remove(4)
  expect(s.state.newest).toMatchObject({ rollCall: 4, startedEpoch: { number: 3 } })
})

it.each<[Partial<PresenceEntry>, boolean]>([
  [{ rollCall: 1, reportNumber: 1 }, false],
  [{ rollCall: 2 }, true],
  [{ cut: 1 }, true],
  [{ exitConfirmed: true }, true],
  [{ shuttingDown: true }, true],
  [{ floor: uid(0) }, true],
])('treats %o as urgent: %s', (fields, isUrgent) => {
  const s = new Scene(3)
  s.setPresence(3, { rollCall: 1 })
  s.setPresence(2, {})
  s.setPresence(2, fields)
  expect(s.state.log.urgentEnd === s.state.log.end).toBe(isUrgent)
})

it('sends neither entries that the neighbour also sent nor stamps that an entry carries', () => {
  const s = new Scene(3)
  const { end } = s.state.log
  const changes = delta({ ...ownEntriesOf(2), members: [entry(4)], settled: [uid(4)] })
  s.state.merge(delta({ vector: [[uid(2), 3]] }), uid(2))
  s.state.merge(changes, uid(2))
  s.state.merge(changes, uid(3))
  expect([deltaSince(s.state, end, uid(3)), deltaSince(s.state, end, uid(4))]).toEqual([undefined, changes])
})

it('sends committed members to a peer that lacks the stamp that announced them', () => {
  const s = new Scene(2)
  const { state } = s
  const knowledge = []
  for (const n of [3, 4, 5]) s.add(n)
  knowledge.push(new Map(state.vector))
  state.commit([uid(3)])
  state.putPresence(state.ownPresence)
  knowledge.push(new Map(state.vector))
  state.merge(delta({ presences: [presence(2, { cut: 1 })], settled: [uid(4)] }), uid(2))
  state.merge(delta({ settled: [uid(5), uid(9)] }), uid(2))
  knowledge.push(new Map(state.vector))
  expect(knowledge.map((known) => deltaFor(state, known).settled?.map(numberOf))).toEqual([
    [3, 4, 5],
    [4, 5],
    undefined,
  ])
})

it('commits a joiner that one node downed while another promoted it', () => {
  const s = new Scene(2)
  s.admit(3, { status: 'down' })
  s.add(4)
  s.admit(5)
  s.add(6)
  s.state.merge(
    delta({
      members: [entry(3), entry(4, { status: 'down', upNumber: 0 }), entry(5), entry(6, { status: 'down' })],
    }),
    uid(2),
  )
  expect(deltaFor(s.state, s.state.vector).settled).toEqual([uid(3), uid(4)])
})

it('removes only members that a neighbour knew and has pruned', () => {
  const s = new Scene(1)
  s.add(2)
  s.add(5)
  const known = new Map([[uid(1), s.state.vector.get(uid(1)) ?? 0]])
  s.add(3)
  s.state.merge(delta({ members: [entry(4, { origin: uid(5) }), entry(0)] }), uid(5))
  s.state.removePrunedByPeer(known, uid(4))
  expect(s.context.currentMembers().map((m) => numberOf(m.uid))).toEqual([1, 3, 4, 5])
})

it('includes itself, members with changes and all uids up to the floor in its vector', () => {
  const s = new Scene(0, { self: peer(5) })
  s.state.merge(delta({ members: range(1, 5).map((n) => entry(n, { origin: uid(4) })) }), uid(4))
  s.state.raiseFloor(uid(2))
  expect(s.state.compactVector().map(([of]) => numberOf(of))).toEqual([1, 2, 4, 5])
})

it('keeps the first yield target and the first reason for a status', () => {
  const s = new Scene(2)
  s.state.clusterIdentity()
  for (const n of [8, 9]) s.state.merge(delta({ yieldsTo: [at(n)] }), uid(2))
  for (const downReason of ['operator', 'strategy'] as const) s.move(2, 'down', { downReason })
  expect(wholeState(s.state)).toMatchObject({ yieldsTo: [at(8)], members: [{}, { downReason: 'operator' }] })
})

it.each<[Partial<MemberEntry>, Partial<MemberEntry>]>([
  [{ cause: 'downed' }, { cause: 'left' }],
  [{ upNumber: 1 }, { upNumber: 2 }],
  [{ upNumber: 9 }, { upNumber: 0 }],
  [{ origin: uid(1), seq: 9 }, {}],
  [{ seq: 2 }, { seq: 3 }],
])('lets %o win over %o', (a, b) => {
  expect(compareMemberEntries(entry(1, a), entry(1, b))).toBeGreaterThan(0)
  expect(compareMemberEntries(entry(1, b), entry(1, a))).toBeLessThan(0)
})

it.each(['rows', 'presences', 'metadata', 'broadcasts'] as const)(
  'accepts %s only with a possible stamp',
  (kind) => {
    const { state } = new Scene(2)
    const own = state.vector.get(uid(1)) ?? 0
    const accepts = (n: number, seq: number) =>
      isValidDelta(state, delta({ [kind]: ownEntriesOf(n, seq)[kind] }))
    expect([accepts(1, own), accepts(2, 1), accepts(2, 2 ** 31)]).not.toContain(false)
    expect([accepts(1, own + 1), accepts(2, 0), accepts(2, 2 ** 31 + 1)]).not.toContain(true)
  },
)

it('rejects a member whose identity changed, and deltas beyond the limits', () => {
  const { state } = new Scene(2)
  const many = (count: number) => ({ members: new Array<MemberEntry>(count).fill(entry(3)) })
  for (const more of [{ address: at(9) }, { nodeId: 'x' }, { origin: NO_UID }, { cause: 'left' as const }])
    expect(isValidDelta(state, delta({ members: [entry(2, more)] }))).toBe(false)
  expect(
    [many(28_672), many(28_673), { vector: [[uid(2), 2 ** 31 + 1] as const] }].map((parts) =>
      isValidDelta(state, delta(parts)),
    ),
  ).toEqual([true, false, false])
})

it.each([
  [9, 1, 'not a member'],
  [2, 5, 'not in the vector'],
])('detects an invariant violation in entries of member %i with stamp %i', (n, seq, why) => {
  const fields = {
    ...presence(n, { seq }),
    observer: uid(n),
    rows: [],
    metadata: [],
    sent: 0,
    broadcasts: [],
  }
  for (const kind of ['rows', 'presences', 'metadata', 'broadcasts'] as const) {
    const { state } = new Scene(2)
    state.slots.allocate([uid(n)])
    state[kind].set(uid(n), fields)
    expect(() => checkInvariants(state)).toThrow(why)
  }
})

it('detects invariant violations in members and rows', () => {
  for (const [wrong, why] of [
    [entry(3), 'another uid'],
    [entry(2, { cause: 'left' }), 'cause'],
    [entry(2), 'stamp'],
  ] as const) {
    const { state } = new Scene(2)
    state.members.set(uid(2), wrong)
    expect(() => checkInvariants(state)).toThrow(why)
  }
  const s = new Scene(2)
  s.suspects(2, [2])
  expect(() => checkInvariants(s.state)).toThrow('suspects itself')
})

it('truncates the change log only before all cursors', () => {
  const { state } = new Scene(2)
  const { end } = state.log
  state.putMetadata([])
  state.log.truncate(end)
  expect(deltaSince(state, end, uid(2))?.metadata).toHaveLength(1)
  for (const _ of range(1, 256)) state.putBroadcasts(0, [])
  for (const cursor of [0, end])
    expect(deltaSince(state, cursor, uid(2))).toMatchObject({ members: [], metadata: [{}], broadcasts: [{}] })
})

it('lists unnumbered committed members beside the summary, and does not echo it to its sender', () => {
  const s = new Scene(5)
  const summary = new CommittedSummary(s.state)
  const short = () => summary.shorten(wholeState(s.state))
  summary.expand(uid(2), short())
  expect(deltaSince(s.state, 0, uid(2))?.settled).toBeUndefined()
  s.remove(3)
  s.admit(6)
  s.add(7)
  short()
  s.state.commit([uid(6)])
  expect(short()).toMatchObject({ settled: [uid(6)], settledTo: { upNumber: 5 } })
  expect(summary.expand(uid(3), short())?.settled).toEqual([1, 2, 4, 5, 6].map(uid))
  s.add(8, { upNumber: 5 })
  expect(short().settledTo).toBeUndefined()
})

it('shares the 32 most recently used uid indexes', () => {
  const ask = (first: number, last: number) => range(first, last).map((n) => uidIndexOf([uid(5000 + n)]))
  const [one, two] = ask(1, 32)
  expect(ask(1, 1)[0]).toBe(one)
  ask(33, 33)
  expect(ask(1, 1)[0]).toBe(one)
  expect(ask(2, 2)[0]).not.toBe(two)
})

it('generates increasing uids, and parses ports up to 65535', () => {
  expect([makeUid(1, 0xffffff), makeUid(1, 0, '0000000000400000'), lastUidOf(1.5), lastUidOf(0)]).toEqual([
    '00000000007fffff',
    '0000000000400001',
    '00000000007fffff',
    NO_UID,
  ])
  expect([uid(1), NO_UID, `${uid(1)}0`, 1111111111111111].map((value) => isUid(value))).toEqual([
    true,
    false,
    false,
    false,
  ])
  expect(['[::1]:65535', 'a:65536'].map((text) => parseAddress(text))).toEqual([
    { host: '::1', port: 65_535 },
    undefined,
  ])
  expect(addressKey({ host: 'A', port: 1 })).toBe('a:1')
})

it('computes the same digests and ring positions as earlier releases', () => {
  const s = new Scene(3)
  expect(
    [digestOf(['a=1', 'b=2']), s.state.digest, s.context.voters.view()]
      .flatMap(({ high, low }) => [high, low])
      .concat(ringPositionsOf(uid(1)))
      .join(' '),
  ).toBe('3219164005 4213129174 1573318703 1366844849 2834655721 2680309925 1457263681 2279510494 470113110')
})
