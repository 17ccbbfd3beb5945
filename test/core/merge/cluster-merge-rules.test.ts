import { expect, it } from 'vitest'
import { Meeting, notePeak } from '../../../src/core/merge/cluster-merge.js'
import type { UniqueAddress } from '../../../src/core/model/address.js'
import { digestOf } from '../../../src/core/model/config-check.js'
import type { ClusterCard } from '../../../src/core/model/model.js'
import { begunAnew } from '../../../src/core/state/lineage.js'
import { at, peer, range, Scene, type Setup, uid } from '../scene.js'

const cardOf = (peak: number, founder = 9): ClusterCard => ({
  lineage: { generation: 0, founder: uid(founder), peak },
})

function setUp(count = 3, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const node = { leader: 1, isFenced: false, peers: [] as UniqueAddress[], flushes: 0 }
  s.state.lineage = cardOf(3, 1).lineage
  const meeting = new Meeting(
    s.env,
    () => s.state.living(uid(node.leader)),
    () => node.isFenced,
    { peer: () => undefined, peers: () => node.peers, flushNow: () => void node.flushes++ },
  )
  return { s, node, meeting, step: s.stepper(() => meeting.settle()) }
}

it('calls seeds, lost members and fifteen of the last cluster, while it leads and they are not here', () => {
  const { s, node, step } = setUp(4, {
    seeds: [1, 2, 8].map(at),
    lastMembers: [peer(4, 4, 50), ...range(10, 30).map((n) => peer(n))],
  })
  expect(step().did()).toEqual([8, ...range(10, 24)].map((n) => `connect ${n}`))
  s.move(2, 'down')
  s.remove(3)
  s.add(8)
  expect(step().did()).toEqual(['disconnect 8', 'connect 2', 'connect 3'])
  s.env.seeds = [at(2), at(7)]
  expect(step().did(), 'without a seed also where a member was before').toEqual(['connect 7', 'connect 50'])
  node.leader = 4
  expect(step().did(), 'no seed is a member').toEqual([])
  s.env.seeds = [2, 4, 7].map(at)
  expect(step().did()).toHaveLength(19)
  node.leader = 1
  expect(step().did()).toHaveLength(18)
})

it('reminds whoever is sought and linked, every five seconds', () => {
  const { node, meeting, step } = setUp(3, { seeds: [at(8)] })
  node.peers = [peer(2, 2, 8), peer(7), peer(8)]
  expect(step().did()).toEqual(['connect 8', 'initJoinAck 8'])
  expect(step(4999).did()).toEqual(['probe 8'])
  expect(step(5000).did()).toEqual(['initJoinAck 8'])
  node.peers = []
  step(10_000)
  meeting.linkUp(peer(7))
  expect(meeting.nextDeadline()).toBeUndefined()
  meeting.linkUp(peer(8))
  step(11_000)
  meeting.linkUp(peer(8))
  expect(meeting.nextDeadline()).toBe(15_000)
})

it('calls once more where a quarantine stood in the way, if it still looks there', () => {
  const { s, meeting, step } = setUp(3, { seeds: [6, 7, 8].map(at) })
  step().did()
  expect(step(500).did(), 'no seed is a member').toEqual(['probe 6', 'probe 7', 'probe 8'])
  meeting.quarantinedAnswers(at(5))
  expect(meeting.nextDeadline()).toBeUndefined()
  meeting.quarantinedAnswers(at(6))
  meeting.refusedBy(uid(2), at(7))
  meeting.quarantinedAnswers(at(8))
  s.add(8)
  step(10_499).did()
  // The other side calls as well.
  meeting.quarantinedAnswers(at(6))
  expect(meeting.nextDeadline()).toBe(10_500)
  expect(step(10_500).did()).toEqual(['probe 6', 'probe 7'])
  expect(step().did()).toEqual([])
})

it('answers a strange founder once a second on each link, and not while in doubt', () => {
  const { s, node, meeting } = setUp()
  const hear = s.stepper(() => meeting.hearOf(peer(9), uid(9)))
  meeting.hearOf(peer(8), uid(1))
  expect([0, 999, 1000].map((ms) => hear(ms).did().length)).toEqual([1, 0, 1])
  expect(meeting.card().leader).toBeUndefined()
  node.leader = 2
  meeting.linkDown(uid(9))
  expect(hear().sent()).toEqual([
    {
      type: 'initJoinAck',
      evidence: expect.anything(),
      ...cardOf(3, 1),
      configuration: digestOf([]),
      leader: at(2),
    },
  ])
  node.isFenced = true
  meeting.hear(peer(9), cardOf(5))
  meeting.settle()
  expect(hear(5000).did()).toEqual([])
})

it('greets a smaller cluster, calls its leader, and lists it as it is', () => {
  const { node, meeting, step } = setUp()
  meeting.hear(peer(9), { ...cardOf(1), leader: at(8) })
  expect(step().did()).toEqual(['otherCluster', 'initJoinAck 9', 'connect 8'])
  expect(meeting.search.isSought(peer(8))).toBe(true)
  const list = meeting.others()
  expect(step(999).did()).toEqual([])
  expect(meeting.nextDeadline()).toBe(1000)
  expect(meeting.others()).toBe(list)
  node.leader = 2
  expect(step(1000).did()).toEqual(['initJoinAck 9', 'disconnect 8'])
  meeting.hear(peer(9), cardOf(2))
  step()
  expect(meeting.others()).toMatchObject([{ ...peer(9), ...cardOf(2), outcome: 'waits' }])
  meeting.hear(peer(9), cardOf(2, 1))
  step()
  expect(meeting.others()).toEqual([])
})

it('tells of a cluster again after a minute without it, or when something else comes of it', () => {
  const { meeting, step } = setUp()
  meeting.hear(peer(9), cardOf(1))
  expect([0, 59_999, 60_000, 120_000].map((ms) => step(ms).events().length)).toEqual([1, 0, 0, 1])
  meeting.hear(peer(9), cardOf(5))
  expect(step().events()).toMatchObject([{ by: peer(9), ...cardOf(5), outcome: 'yields' }])
})

it('keeps 64 contacts, and remembers the 64 clusters that were heard last', () => {
  const { meeting, step } = setUp()
  for (const n of range(10, 80)) meeting.hear(peer(n), cardOf(1, n))
  expect(step().events()).toHaveLength(64)
  meeting.linkDown(uid(20))
  meeting.hear(peer(80), cardOf(1, 80))
  expect(step().events()).toHaveLength(1)
  meeting.linkDown(uid(80))
  meeting.hear(peer(20), cardOf(1, 20))
  expect(step().events()).toMatchObject([{ by: peer(20) }])
})

it.each([true, false])('goes over when all know (%s), or after five seconds', (allKnow) => {
  const { s, node, meeting, step } = setUp(2)
  meeting.hear(peer(9), { ...cardOf(5), leader: at(8) })
  meeting.hear(peer(7), cardOf(5))
  step(100)
  meeting.linkDown(uid(9))
  meeting.linkDown(uid(7))
  step(5099).did()
  expect(meeting.nextDeadline()).toBe(5100)
  if (allKnow) s.says(2, { shuttingDown: true })
  else s.time(5100)
  expect(step().env.takeEffects()).toMatchObject([{ reason: 'yielded', next: { seeds: [at(8), at(9)] } }])
  expect(node.flushes).toBe(1)
})

it('leaves it to its leader for ten seconds in a row', () => {
  const { node, meeting, step } = setUp()
  node.leader = 2
  for (const [ms, peak] of [
    [0, 5],
    [1000, 1],
    [2000, 5],
  ] as const) {
    meeting.hear(peer(9), cardOf(peak))
    step(ms)
  }
  expect(step(11_999).state.yieldsTo).toEqual([])
  expect(step(12_000).state.yieldsTo).toEqual([at(9)])
})

it.each([true, false])('follows a leader that goes on speaking for a larger cluster: %s', (goesOn) => {
  const { node, meeting, step } = setUp()
  node.leader = 2
  meeting.hear(peer(2), cardOf(5))
  expect(step(4999).did()).toEqual(['initJoinAck 2'])
  expect(meeting.nextDeadline()).toBe(5000)
  if (goesOn) meeting.hear(peer(2), cardOf(5))
  expect(step(5000).state.yieldsTo).toEqual(goesOn ? [at(2)] : [])
})

it('does not give way at once to a cluster that was giving way to its last lineage', () => {
  const { s, meeting, step } = setUp()
  meeting.hear(peer(9), cardOf(2))
  step()
  s.state.lineage = begunAnew(s.state.lineage, uid(1), 1)
  expect(step(4999).state.yieldsTo).toEqual([])
  expect(step(5000).state.yieldsTo).toEqual([at(9)])
})

it('is left over while it is fenced and all others are down or elsewhere', () => {
  const { s, node, meeting, step } = setUp()
  meeting.hear(peer(9), cardOf(1))
  step()
  s.move(3, 'down')
  meeting.hear(peer(2), cardOf(1))
  expect(meeting.isLeftOver).toBe(false)
  node.isFenced = true
  for (const back of [() => meeting.linkDown(uid(2)), () => meeting.hear(peer(2), cardOf(3, 1))]) {
    expect(meeting.card().lineage?.peak).toBe(0)
    back()
    meeting.hear(peer(2), {})
    expect(meeting.isLeftOver).toBe(false)
    meeting.hear(peer(2), cardOf(1))
  }
  expect(step().did().at(-1)).toBe('terminate yielded')
})

it('joins an older release when alone, and else only tells of it after a while', () => {
  const [alone, three] = [setUp(1), setUp()]
  for (const { meeting } of [alone, three]) meeting.hear(peer(9), {})
  expect(alone.step().env.ended).toBe(true)
  expect(three.step(4999).events()).toEqual([])
  expect(three.step(5000).events()).toMatchObject([{ outcome: 'stays' }])
})

it.each([{ high: 0 }, { low: 0 }])('stays beside a configuration that differs by %o', (half) => {
  const { meeting, step } = setUp()
  meeting.hear(peer(9), { ...cardOf(5), configuration: { ...digestOf([]), ...half } })
  expect(step().events()).toMatchObject([{ outcome: 'stays' }])
})

it.each([
  [1, true],
  [1, false],
  [9, true],
  [9, false],
])('refused by %i, gives way as it is set up to: %s', (by, yieldsToOthers) => {
  const { s, node, meeting, step } = setUp(2, { self: peer(2), yieldsToOthers })
  node.leader = 2
  s.remove(1)
  for (const ms of [0, 10_000]) {
    step(ms)
    meeting.refusedBy(uid(by), at(by))
  }
  expect(meeting.nextDeadline()).toBe(12_500)
  expect(step(12_500).env.ended).toBe(yieldsToOthers)
})

it('waits for those that it has told of a higher peak, before it gives way with a lower one', () => {
  const { s, meeting, step } = setUp(1)
  meeting.card()
  s.time(1000)
  for (const peak of [2, 1]) {
    s.state.lineage = begunAnew(s.state.lineage, uid(1), peak)
    meeting.card()
  }
  s.time(2000)
  meeting.hear(peer(9), cardOf(2))
  expect([step(5999).env.ended, meeting.nextDeadline()]).toEqual([false, 6000])
  expect(step(6000).env.ended).toBe(true)
})

it.each([
  [0, 9, true, false],
  [1, 1, true, false],
  [1, 9, true, true],
  [0, 9, false, true],
])(
  'a member of generation %i by %i that has spoken here: %s, is of another cluster: %s',
  (generation, by, hasSpoken, isOther) => {
    const { s, meeting, step } = setUp(1)
    s.add(2)
    if (hasSpoken) s.says(2, { reportNumber: 1 })
    s.state.lineage = { generation: 2, founder: uid(1), peak: 2 }
    for (const ms of [0, 4000, 5000]) {
      s.time(ms)
      meeting.hear(peer(2), { lineage: { generation, founder: uid(by), peak: 3 } })
    }
    step()
    expect(meeting.others()).toHaveLength(isOther ? 1 : 0)
  },
)

it('raises the peak, but not beside an older release nor while giving way', () => {
  const { s } = setUp()
  notePeak(s.env, 5)
  notePeak(s.env, 4)
  s.state.yieldsTo = [at(9)]
  notePeak(s.env, 6)
  expect(s.state.lineage?.peak).toBe(5)
  const old = new Scene(2)
  old.says(2, { reportNumber: 1 })
  notePeak(old.env, 2)
  expect(old.state.lineage).toBeUndefined()
})

it.each([true, false])(
  'counts a removed member that answers, unless its successor is linked: %s',
  (isSucceeded) => {
    const { s, meeting, step } = setUp()
    s.remove(2)
    s.remove(3)
    for (const ms of [0, 10_000]) {
      step(ms)
      meeting.refusedBy(uid(2), at(2))
      meeting.quarantinedAnswers(at(3))
    }
    expect([s.events(), meeting.others()]).toMatchObject([[{ outcome: 'waits' }], [peer(2)]])
    if (isSucceeded) meeting.linkUp(peer(9, 3))
    expect(step(12_500).env.ended).toBe(!isSucceeded)
  },
)

it('says nothing of clusters before it is in one', () => {
  const { s, meeting, step } = setUp(0)
  meeting.hearOf(peer(9), uid(9))
  meeting.hear(peer(9), cardOf(5))
  s.add(1)
  expect(step().did()).toEqual([])
})
