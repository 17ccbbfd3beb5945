import { expect, it } from 'vitest'
import type { UniqueAddress } from '../../../src/base/address.js'
import { ClusterMerge, notePeak } from '../../../src/membership/merge/cluster-merge.js'
import { digestOf } from '../../../src/membership/model/config-check.js'
import type { ClusterCard } from '../../../src/membership/model/model.js'
import { nextGeneration } from '../../../src/membership/state/lineage.js'
import { at, peer, range, Scene, type Setup, uid } from '../scene.js'

const cardOf = (peak: number, founder = 9): ClusterCard => ({
  lineage: { generation: 0, founder: uid(founder), peak },
})

function setUp(count = 3, setup: Setup = {}, absentVoters: readonly UniqueAddress[] = []) {
  const s = new Scene(count, setup)
  const node = { leader: 1, isFenced: false, peers: [] as UniqueAddress[], flushes: 0 }
  s.state.lineage = cardOf(3, 1).lineage
  const clusterMerge = new ClusterMerge(
    s.context,
    () => s.state.currentMember(uid(node.leader)),
    () => node.isFenced,
    { peer: () => undefined, peers: () => node.peers, flushNow: () => void node.flushes++ },
    { absentVoters, movedVoters: [] },
  )
  return { s, node, clusterMerge, step: s.stepper(() => clusterMerge.evaluate()) }
}

it('the leader dials absent seeds, downed members and 15 remembered members', () => {
  const { s, node, step } = setUp(4, {
    seeds: [1, 2, 8].map(at),
    lastMembers: [peer(4, 4, 50), ...range(10, 30).map((n) => peer(n))],
  })
  expect(step().effects()).toEqual([8, ...range(10, 24)].map((n) => `connect ${n}`))
  s.move(2, 'down')
  s.remove(3)
  s.add(8)
  expect(step().effects()).toEqual(['disconnect 8', 'connect 2', 'connect 3'])
  s.context.seeds = [at(2), at(7)]
  expect(step().effects(), 'without a seed also where a member was before').toEqual([
    'connect 7',
    'connect 50',
  ])
  node.leader = 4
  expect(step().effects(), 'no seed is a member').toEqual([])
  s.context.seeds = [2, 4, 7].map(at)
  expect(step().effects(), 'as the deputy, it keeps one configured seed').toHaveLength(18)
  node.leader = 1
  expect(step().effects()).toHaveLength(17)
})

it('the leader dials 15 absent voters', () => {
  const voters = range(10, 30).map((n) => peer(n))
  const { step } = setUp(3, { seeds: [at(1)] }, voters)
  expect(step().effects()).toEqual(range(10, 24).map((n) => `connect ${n}`))
})

it.each([
  [2, [], ['connect 50']],
  [3, [], []],
  [3, [2], ['connect 50']],
])('beside the leader, only one member dials absent seeds: %i, with %j stalled', (self, stalled, dials) => {
  const { s, node, step } = setUp(20, { self: peer(self), seeds: [1, 50].map(at) })
  node.leader = 1
  s.setVerdicts([], stalled)
  expect(step().effects()).toEqual(dials)
})

it('repeats its card to searched peers every 5 s', () => {
  const { node, clusterMerge, step } = setUp(3, { seeds: [at(8)] })
  node.peers = [peer(2, 2, 8), peer(7), peer(8)]
  expect(step().effects()).toEqual(['connect 8', 'initJoinAck 8'])
  expect(step(4999).effects()).toEqual(['probe 8'])
  expect(step(5000).effects()).toEqual(['initJoinAck 8'])
  node.peers = []
  step(10_000)
  clusterMerge.linkUp(peer(7))
  expect(clusterMerge.nextDeadline()).toBeUndefined()
  clusterMerge.linkUp(peer(8))
  step(11_000)
  clusterMerge.linkUp(peer(8))
  expect(clusterMerge.nextDeadline()).toBe(15_000)
})

it('redials a searched address after a quarantine', () => {
  const { s, clusterMerge, step } = setUp(3, { seeds: [6, 7, 8].map(at) })
  step().effects()
  expect(step(500).effects(), 'no seed is a member').toEqual(['probe 6', 'probe 7', 'probe 8'])
  clusterMerge.quarantinedAnswers(at(5))
  expect(clusterMerge.nextDeadline()).toBeUndefined()
  clusterMerge.quarantinedAnswers(at(6))
  clusterMerge.refusedBy(uid(2), at(7))
  clusterMerge.quarantinedAnswers(at(8))
  s.add(8)
  expect(step(999).effects()).not.toContain('probe 6')
  expect(step(1000).effects(), 'a removed seed may restart at any time').toEqual(['probe 6'])
  step(10_499).effects()
  // The other side calls as well.
  clusterMerge.quarantinedAnswers(at(6))
  expect(clusterMerge.nextDeadline()).toBe(10_500)
  expect(step(10_500).effects()).toEqual(['probe 6', 'probe 7'])
  expect(step().effects()).toEqual([])
})

it("answers another founder's ack once a second per link, unless fenced", () => {
  const { s, node, clusterMerge } = setUp()
  const receiveCard = s.stepper(() => clusterMerge.receiveJoinAck(peer(9), uid(9)))
  clusterMerge.receiveJoinAck(peer(8), uid(1))
  expect([0, 999, 1000].map((ms) => receiveCard(ms).effects().length)).toEqual([1, 0, 1])
  expect(clusterMerge.card().leader).toBeUndefined()
  node.leader = 2
  clusterMerge.linkDown(uid(9))
  expect(receiveCard().sent()).toEqual([
    {
      type: 'initJoinAck',
      // Other releases compare these hashes with their own.
      members: [
        { nodeId: 2473097140, address: 649159213 },
        { nodeId: 1669070470, address: 2400435265 },
        { nodeId: 1267166560, address: 2582217606 },
      ],
      evidence: expect.anything(),
      ...cardOf(3, 1),
      configuration: digestOf([]),
      leader: at(2),
    },
  ])
  node.isFenced = true
  clusterMerge.receiveCard(peer(9), cardOf(5))
  clusterMerge.evaluate()
  expect(receiveCard(5000).effects()).toEqual([])
})

it('sends its card to a smaller cluster, dials its leader, and lists it', () => {
  const { node, clusterMerge, step } = setUp()
  clusterMerge.receiveCard(peer(9), { ...cardOf(1), leader: at(8) })
  expect(step().effects()).toEqual(['otherCluster', 'initJoinAck 9', 'connect 8'])
  expect(clusterMerge.search.isSought(peer(8))).toBe(true)
  const list = clusterMerge.others()
  expect(step(999).effects()).toEqual([])
  expect(clusterMerge.nextDeadline()).toBe(1000)
  expect(clusterMerge.others()).toBe(list)
  node.leader = 2
  expect(step(1000).effects()).toEqual(['initJoinAck 9', 'disconnect 8'])
  clusterMerge.receiveCard(peer(9), cardOf(2))
  step()
  expect(clusterMerge.others()).toMatchObject([{ ...peer(9), ...cardOf(2), outcome: 'waits' }])
  clusterMerge.receiveCard(peer(9), cardOf(2, 1))
  step()
  expect(clusterMerge.others()).toEqual([])
})

it('reports a cluster again after a minute of absence, or when the outcome changes', () => {
  const { clusterMerge, step } = setUp()
  clusterMerge.receiveCard(peer(9), cardOf(1))
  expect([0, 59_999, 60_000, 120_000].map((ms) => step(ms).events().length)).toEqual([1, 0, 0, 1])
  clusterMerge.receiveCard(peer(9), cardOf(5))
  expect(step().events()).toMatchObject([{ by: peer(9), ...cardOf(5), outcome: 'yields' }])
})

it('keeps 64 contacts, and remembers the 64 clusters that were heard last', () => {
  const { clusterMerge, step } = setUp()
  for (const n of range(10, 80)) clusterMerge.receiveCard(peer(n), cardOf(1, n))
  expect(step().events()).toHaveLength(64)
  clusterMerge.linkDown(uid(20))
  clusterMerge.receiveCard(peer(80), cardOf(1, 80))
  expect(step().events()).toHaveLength(1)
  clusterMerge.linkDown(uid(80))
  clusterMerge.receiveCard(peer(20), cardOf(1, 20))
  expect(step().events()).toMatchObject([{ by: peer(20) }])
})

it.each([true, false])('moves when all members know (%s), or after 5 s', (allKnow) => {
  const { s, node, clusterMerge, step } = setUp(2)
  clusterMerge.receiveCard(peer(9), { ...cardOf(5), leader: at(8) })
  clusterMerge.receiveCard(peer(7), cardOf(5))
  step(100)
  clusterMerge.linkDown(uid(9))
  clusterMerge.linkDown(uid(7))
  step(5099).effects()
  expect(clusterMerge.nextDeadline()).toBe(5100)
  if (allKnow) s.setPresence(2, { shuttingDown: true })
  else s.time(5100)
  expect(step().context.takeEffects()).toMatchObject([{ reason: 'yielded', next: { seeds: [at(8), at(9)] } }])
  expect(node.flushes).toBe(1)
})

it('leaves the decision to its leader for 10 s', () => {
  const { node, clusterMerge, step } = setUp()
  node.leader = 2
  for (const [ms, peak] of [
    [0, 5],
    [1000, 1],
    [2000, 5],
  ] as const) {
    clusterMerge.receiveCard(peer(9), cardOf(peak))
    step(ms)
  }
  expect(step(11_999).state.yieldsTo).toEqual([])
  expect(step(12_000).state.yieldsTo).toEqual([at(9)])
})

it.each([true, false])('follows a leader that keeps sending the card of a larger cluster: %s', (goesOn) => {
  const { node, clusterMerge, step } = setUp()
  node.leader = 2
  clusterMerge.receiveCard(peer(2), cardOf(5))
  expect(step(4999).effects()).toEqual(['initJoinAck 2'])
  expect(clusterMerge.nextDeadline()).toBe(5000)
  if (goesOn) clusterMerge.receiveCard(peer(2), cardOf(5))
  expect(step(5000).state.yieldsTo).toEqual(goesOn ? [at(2)] : [])
})

it('does not yield at once to a cluster that was yielding to its previous lineage', () => {
  const { s, clusterMerge, step } = setUp()
  clusterMerge.receiveCard(peer(9), cardOf(2))
  step()
  s.state.lineage = nextGeneration(s.state.lineage, uid(1), 1)
  expect(step(4999).state.yieldsTo).toEqual([])
  expect(step(5000).state.yieldsTo).toEqual([at(9)])
})

it('is left over while it is fenced and all others are down or elsewhere', () => {
  const { s, node, clusterMerge, step } = setUp()
  clusterMerge.receiveCard(peer(9), cardOf(1))
  step()
  s.move(3, 'down')
  clusterMerge.receiveCard(peer(2), cardOf(1))
  expect(clusterMerge.isLeftOver).toBe(false)
  node.isFenced = true
  for (const back of [
    () => clusterMerge.linkDown(uid(2)),
    () => clusterMerge.receiveCard(peer(2), cardOf(3, 1)),
  ]) {
    expect(clusterMerge.card().lineage?.peak).toBe(0)
    back()
    clusterMerge.receiveCard(peer(2), {})
    expect(clusterMerge.isLeftOver).toBe(false)
    clusterMerge.receiveCard(peer(2), cardOf(1))
  }
  expect(step().effects().at(-1)).toBe('terminate yielded')
})

it('joins a cluster without a lineage if alone, and otherwise only reports it', () => {
  const [alone, three] = [setUp(1), setUp()]
  for (const { clusterMerge } of [alone, three]) clusterMerge.receiveCard(peer(9), {})
  expect(alone.step().context.ended).toBe(true)
  expect(three.step(4999).events()).toEqual([])
  expect(three.step(5000).events()).toMatchObject([{ outcome: 'stays' }])
})

it.each([{ high: 0 }, { low: 0 }])('stays beside a configuration that differs by %o', (half) => {
  const { clusterMerge, step } = setUp()
  clusterMerge.receiveCard(peer(9), { ...cardOf(5), configuration: { ...digestOf([]), ...half } })
  expect(step().events()).toMatchObject([{ outcome: 'stays' }])
})

it.each([
  [1, true],
  [1, false],
  [9, true],
  [9, false],
])('rejected by %i, yields if configured to: %s', (by, yieldsToOthers) => {
  const { s, node, clusterMerge, step } = setUp(2, { self: peer(2), yieldsToOthers })
  node.leader = 2
  s.remove(1)
  for (const ms of [0, 10_000]) {
    step(ms)
    clusterMerge.refusedBy(uid(by), at(by))
  }
  expect(clusterMerge.nextDeadline()).toBe(12_500)
  expect(step(12_500).context.ended).toBe(yieldsToOthers)
})

it('delays yielding after it has announced a higher peak', () => {
  const { s, clusterMerge, step } = setUp(1)
  clusterMerge.card()
  s.time(1000)
  for (const peak of [2, 1]) {
    s.state.lineage = nextGeneration(s.state.lineage, uid(1), peak)
    clusterMerge.card()
  }
  s.time(2000)
  clusterMerge.receiveCard(peer(9), cardOf(2))
  expect([step(5999).context.ended, clusterMerge.nextDeadline()]).toEqual([false, 6000])
  expect(step(6000).context.ended).toBe(true)
})

it.each([
  [0, 9, true, false],
  [1, 1, true, false],
  [1, 9, true, true],
  [0, 9, false, true],
])(
  'a member of generation %i with founder %i (active here: %s) belongs to another cluster: %s',
  (generation, by, hasSpoken, isOther) => {
    const { s, clusterMerge, step } = setUp(1)
    s.add(2)
    if (hasSpoken) s.setPresence(2, { reportNumber: 1 })
    s.state.lineage = { generation: 2, founder: uid(1), peak: 2 }
    for (const ms of [0, 4000, 5000]) {
      s.time(ms)
      clusterMerge.receiveCard(peer(2), { lineage: { generation, founder: uid(by), peak: 3 } })
    }
    step()
    expect(clusterMerge.others()).toHaveLength(isOther ? 1 : 0)
  },
)

it('raises the peak, except while yielding', () => {
  const { s } = setUp()
  notePeak(s.context, 5)
  notePeak(s.context, 4)
  s.state.yieldsTo = [at(9)]
  notePeak(s.context, 6)
  expect(s.state.lineage?.peak).toBe(5)
})

it.each([true, false])(
  'counts a removed member that answers, unless its successor is linked: %s',
  (isSucceeded) => {
    const { s, clusterMerge, step } = setUp()
    s.remove(2)
    s.remove(3)
    for (const ms of [0, 10_000]) {
      step(ms)
      clusterMerge.refusedBy(uid(2), at(2))
      clusterMerge.quarantinedAnswers(at(3))
    }
    expect([s.events(), clusterMerge.others()]).toMatchObject([[{ outcome: 'waits' }], [peer(2)]])
    if (isSucceeded) clusterMerge.linkUp(peer(9, 3))
    expect(step(12_500).context.ended).toBe(!isSucceeded)
  },
)

it('sends no card before it is a member', () => {
  const { s, clusterMerge, step } = setUp(0)
  clusterMerge.receiveJoinAck(peer(9), uid(9))
  clusterMerge.receiveCard(peer(9), cardOf(5))
  s.add(1)
  expect(step().effects()).toEqual([])
})
