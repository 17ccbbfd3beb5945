import { expect, it } from 'vitest'
import { EpochAcks } from '../../../src/membership/convergence/epoch-acks.js'
import { Epochs } from '../../../src/membership/convergence/epochs.js'
import { at, peer, range, Scene, type Setup, uid } from '../scene.js'

function setUp(count = 3, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const acks = new EpochAcks(s.context, { children: () => [], towardsRoot: () => undefined })
  const epochs = new Epochs(s.context, acks)
  const step = s.stepper(() => epochs.startIfNeeded())
  return { s, epochs, acks, epochAt: (ms?: number) => step(ms).state.ownPresence.cut }
}

it('selects the leader by status, then founder, then address and uid', () => {
  const { s, epochs } = setUp(0, { self: peer(5) })
  s.add(1, { status: 'exiting' })
  s.admit(2, { status: 'leaving' })
  s.admit(5)
  s.admit(6, { status: 'weaklyUp' })
  s.add(7, { status: 'leaving' })
  s.add(8)
  s.add(9, { address: at(8) })
  for (const n of [7, 8, 9, 6, 5, 2, 1]) {
    expect(epochs.leader()?.uid).toBe(uid(n))
    s.move(n, 'down')
  }
  expect(epochs.leader()).toBeUndefined()
})

it('starts a new epoch when the last has converged and is stale, subject to a rate limit', () => {
  const { s, epochs, epochAt } = setUp()
  epochAt()
  s.admit(4)
  expect(epochAt(50)).toBe(1)
  expect(s.context.currentMembers().map((m) => epochs.covers(m))).toEqual([true, true, true, false])
  s.ack(2, 3)
  expect(epochAt()).toBe(2)
  s.ack(2, 3)
  epochAt()
  s.move(4, 'up', { upNumber: 4 })
  expect([epochAt(51), epochs.nextDeadline()]).toEqual([2, 52])
  s.setVerdicts([], [1])
  epochAt()
  expect(epochs.nextDeadline()).toBeUndefined()
  s.setVerdicts([])
  expect(epochAt(52)).toBe(3)
})

it('ignores an ack in a view that it never had, and starts a new epoch if its view changed', () => {
  const { s, epochs, epochAt } = setUp(4)
  epochAt()
  s.ack(2, 3, 4)
  s.setPresence(2, { view: { high: 1, low: 1 } })
  s.move(4, 'down')
  expect(epochs.hasConverged).toBe(false)
  expect([102, 103].map(epochAt)).toEqual([1, 2])
})

it('starts a new epoch for an ack in another view, but not for a missing ack', () => {
  const { s, epochs, epochAt } = setUp()
  epochAt()
  s.ack(2)
  expect(epochAt(5000)).toBe(1)
  s.ack(3)
  s.setPresence(3, { view: { high: 1, low: 1 } })
  expect(epochAt()).toBe(2)
  s.ack(2, 3)
  s.setPresence(3, { view: { high: 1, low: 1 } })
  expect([epochAt(6001), epochs.nextDeadline(), epochAt(6002)]).toEqual([2, 6002, 3])
  s.ack(2, 3)
  expect([epochs.hasConverged, epochAt(9000)]).toEqual([true, 3])
})

it('does so for the oldest member too, but not while a member is unreachable', () => {
  const { s, epochs, epochAt } = setUp(0, { self: peer(2) })
  s.add(1, { address: at(9) })
  s.add(2)
  s.add(3)
  for (const number of [1, 2]) {
    expect(epochAt()).toBe(number)
    s.ack(1, 3)
    s.setPresence(1, { view: { high: 1, low: 1 } })
    if (number === 2) s.setVerdicts([3])
    epochAt()
    epochs.isUnblocked(epochs.highest())
    expect(epochAt(number * 5000)).toBe(2)
  }
})

it.each([
  [31, true],
  [32, false],
])('after %i view changes, accepts an ack in the last view: %s', (changes, expected) => {
  const { s, epochs, epochAt } = setUp(2)
  epochAt()
  for (const n of range(3, changes + 2)) {
    s.admit(n, { status: 'down' })
    epochAt()
  }
  s.ack(2)
  expect(epochs.hasConverged).toBe(expected)
})

it.each([
  ['any', 2],
  ['quorum', 1],
] as const)('under %s, is at epoch %i after a suspicion', (aggregation, expected) => {
  const { s, epochAt } = setUp(3, { aggregation })
  epochAt()
  s.ack(2, 3)
  s.suspects(2, [3])
  expect(epochAt(50)).toBe(expected)
})

it('outbids any started or acknowledged epoch, at most ten times a second', () => {
  const { s, epochs, epochAt } = setUp()
  epochAt()
  s.setPresence(2, { reportNumber: 5, reportLeader: uid(9) })
  expect(epochAt()).toBe(6)
  s.setPresence(2, { cut: 6 })
  s.ack(3)
  epochs.acknowledge()
  expect([epochs.hasConverged, epochAt(99), epochs.nextDeadline(), epochAt(100)]).toEqual([false, 6, 100, 7])
})

it('lists the members that block convergence, with reasons', () => {
  const { s, epochs, epochAt } = setUp(9)
  s.move(6, 'down')
  s.move(7, 'exiting')
  s.move(8, 'exiting')
  s.setPresence(8, { exitConfirmed: true })
  s.admit(10)
  epochAt()
  s.ack(9)
  s.setPresence(5, { reportNumber: 1, reportLeader: uid(9) })
  s.setVerdicts([2, 7], [4], [3])
  expect(epochs.blockers(epochs.highest()).map((b) => `${b.nodeId} ${b.reason}`)).toEqual([
    'n2 unreachable',
    'n3 unconfirmed',
    'n4 stalled',
    'n5 unseen',
  ])
})

it('converges only while all voters are reachable and form a quorum', () => {
  const { s, epochs, acks, epochAt } = setUp()
  epochAt()
  epochs.trackHighest()
  expect(epochs.hasConverged).toBe(false)
  acks.receive(uid(2), { type: 'report', ...epochs.highest(), members: [uid(2), uid(3)] })
  epochs.trackHighest()
  expect([epochs.hasConverged, epochs.isKnownToAll()]).toEqual([true, true])
  s.setVerdicts([2])
  expect(epochs.hasConverged).toBe(false)
  s.move(2, 'down')
  s.move(3, 'down')
  expect(epochs.hasConverged).toBe(false)
})

it('commits, once, the covered members that are not down', () => {
  const { s, epochs, epochAt } = setUp()
  s.add(4)
  s.add(5, { status: 'down' })
  epochAt()
  s.add(6)
  epochs.conclude()
  const { version } = s.state
  epochs.conclude()
  expect([4, 5, 6].filter((n) => s.state.committed.has(uid(n)))).toEqual([4])
  expect(s.state.version).toBe(version)
  s.setVerdicts([5], [3], [2])
  expect(epochs.isUnblocked(epochs.highest())).toBe(true)
  s.setPresence(3, { rollCall: 1 })
  expect(epochs.isUnblocked(epochs.highest())).toBe(false)
})

it('finds the members alive since a given time with a single epoch', () => {
  const { s, epochs, epochAt } = setUp()
  epochAt()
  s.ack(2, 3)
  s.time(10)
  expect([...epochs.seenSince(10)]).toEqual([uid(1)])
  epochs.ensureStartedSince(10)
  s.ack(2)
  epochs.ensureStartedSince(10)
  expect([...epochs.seenSince(10)]).toEqual([uid(1), uid(2)])
  s.setVerdicts([], [1])
  epochs.ensureStartedSince(20)
  expect(s.state.ownPresence.cut).toBe(2)
})

it.each([
  [31, 'quorum', '', 0],
  [32, 'any', '', 0],
  [32, 'quorum', '', 3480],
  [32, 'quorum', 'concluded', undefined],
  [32, 'quorum', 'missing', undefined],
] as const)(
  'among %i members under %s %s, acknowledges by gossip at %s',
  (count, aggregation, how, expected) => {
    const { s, epochs } = setUp(count, { aggregation })
    const step = s.stepper(() => epochs.acknowledge())
    s.setPresence(2, { cut: 1 })
    if (how === 'concluded') s.ack(2)
    if (how === 'missing') s.setVerdicts([3])
    expect([0, 1160, 3479, 3480].find((ms) => step(ms).state.ownPresence.reportNumber === 1)).toBe(expected)
  },
)
