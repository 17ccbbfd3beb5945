/** The rules of dissemination in a large cluster, one component at a time. */
import { describe, expect, it } from 'vitest'
import { NO_UID, type Uid } from '../../../src/base/address.js'
import { AggregationWindow } from '../../../src/membership/gossip/aggregation-window.js'
import { GossipLinks } from '../../../src/membership/gossip/gossip-links.js'
import { parentCandidates } from '../../../src/membership/gossip/tree-parent.js'
import { openRollCall } from '../../../src/membership/reachability/roll-call-entries.js'
import { deltaSince } from '../../../src/membership/state/deltas.js'
import { delta, entry, numberOf, peer, range, Scene, uid } from '../scene.js'

const SIZE = 40

/** The last member, linked to all its subjects and synced with its parent. */
function leaf() {
  const s = new Scene(SIZE, { self: peer(SIZE), random: () => 0.5 })
  const failed = new Set<Uid>()
  const links = new GossipLinks(
    s.context,
    () => {},
    (one) => !failed.has(one),
  )
  const step = s.stepper(() => links.flush())
  const sync = (one: Uid) =>
    links.receiveVector(one, { type: 'vector', vector: [...s.state.vector], floor: NO_UID, reply: false })
  const subjects = s.context.overlay.subjectsOf(s.context.self)
  for (const one of subjects) links.up(peer(numberOf(one)), 1)
  const [parent, next] = parentCandidates(s.context, undefined) as [Uid, Uid]
  step()
  sync(parent)
  step(1000).effects()
  const fail = (...uids: readonly Uid[]) => {
    failed.clear()
    for (const one of uids) failed.add(one)
    links.gossipPeers.healthChanged()
    return step()
  }
  return {
    s,
    links,
    step,
    sync,
    fail,
    parent,
    next,
    followed: () => subjects.filter((one) => links.follows(one)).sort(),
  }
}

it.each([3, 10])('D1: with %i observers, the parents lead every member to the root', (observersMax) => {
  const parents = range(1, SIZE).map(
    (n) => parentCandidates(new Scene(SIZE, { self: peer(n), observersMax }).context, undefined)[0],
  )
  for (let n of range(1, SIZE)) {
    for (let hops = 0; hops < (observersMax === 3 ? 6 : 3) && n !== 1; hops++)
      n = numberOf(parents[n - 1] as Uid)
    expect(n).toBe(1)
  }
  expect(parents[0]).toBeUndefined()
})

describe('D2: a node', () => {
  it('keeps its old parent until the new one has synced, and pushes before it unfollows', () => {
    const { s, step, sync, fail, parent, next, followed } = leaf()
    expect(followed()).toEqual([parent])
    fail(parent).effects()
    expect(followed()).toEqual([parent, next].sort())
    sync(next)
    s.state.putMetadata([])
    const toOld = step()
      .effects()
      .filter((effect) => effect.endsWith(` ${numberOf(parent)}`))
    expect(toOld.map((effect) => effect.split(' ')[0])).toEqual(['gossip', 'unfollow'])
    expect(followed()).toEqual([next])
  })

  it('replaces a parent at once when its link closes', () => {
    const { links, step, parent, next } = leaf()
    links.down(parent, 1)
    expect(step().effects()).toContain(`follow ${numberOf(next)}`)
  })

  it('leaves a parent that hears none of its own subjects', () => {
    const { s, step, parent, next } = leaf()
    s.suspects(numberOf(parent), s.context.overlay.subjectsOf(parent).map(numberOf))
    expect(step().effects()).toContain(`follow ${numberOf(next)}`)
  })

  it('follows several peers if the new parent does not sync in time', () => {
    const { step, fail, parent, followed } = leaf()
    fail(parent)
    step(2000)
    expect(followed().length).toBeGreaterThan(2)
    expect(followed()).not.toContain(parent)
  })

  it('requests the vector of a peer whose follow crossed its own unfollow', () => {
    const { links, step, sync, fail, parent, next } = leaf()
    fail(parent)
    sync(next)
    step().effects()
    links.receiveFollow(parent, true)
    expect(step().sent()).toMatchObject([{ type: 'vector', reply: true }])
  })
})

it.each([
  ['syncs 200 ms after a digest that differs', false, ['vector']],
  ['does not sync if an update arrives meanwhile', true, []],
])('D3: a node %s', (_, isDelivered, expected) => {
  const { s, links, step, parent, next } = leaf()
  links.receiveDigest(next, { type: 'digest', high: 1, low: 2, isLazy: true })
  if (isDelivered) s.setPresence(numberOf(parent), {})
  expect(step(1199).sent()).toEqual([])
  expect(
    step(1200)
      .sent()
      .map(({ type }) => type),
  ).toEqual(expected)
})

it('D3: constant updates do not postpone the announcement of a suspicion for long', () => {
  const { s, step } = leaf()
  s.suspects(3, [20])
  const announces = (ms: number) => {
    s.state.putMetadata([])
    return step(ms)
      .sent()
      .some(({ type }) => type === 'digest')
  }
  expect(range(10, 20).find((tenths) => announces(tenths * 100))).toBe(16)
})

it('pushes nothing on a replaced link before it has synced again', () => {
  const { s, links, parent } = leaf()
  s.state.putMetadata([])
  links.up(peer(numberOf(parent)), 2)
  expect(links.towardsRoot(new Set())).toBeUndefined()
  expect(s.effects()).toEqual([])
})

it('confirms its exit to other members if its parent is downed with it', () => {
  const { s, links, parent } = leaf()
  for (const n of [numberOf(parent), SIZE]) s.move(n, 'down', { downReason: 'strategy' })
  links.flushNow()
  expect(s.effects().filter((effect) => effect !== `gossip ${numberOf(parent)}`)).toHaveLength(3)
})

describe('D4', () => {
  function suspecting(self: number) {
    const s = new Scene(SIZE, { self: peer(self) })
    const window = new AggregationWindow(s.context)
    const withholds = () => window.withholds(self !== 1, true)
    withholds()
    return { s, window, withholds, observers: s.context.overlay.observersOf(uid(20)).map(numberOf) }
  }

  it('the root pushes the suspicions of a member once they are a majority', () => {
    const { s, withholds, observers } = suspecting(1)
    const pushes = observers.flatMap((observer, i) => {
      s.suspects(observer, [20])
      return withholds() ? [] : i + 1
    })
    expect(pushes).toEqual([Math.floor(observers.length / 2) + 1])
  })

  it.each<[string, (s: Scene, window: AggregationWindow) => void]>([
    ['its parent pushes', (_, window) => window.parentPushed()],
    ['the window ends', (s, window) => s.time(window.endMs as number)],
    ['the root is suspected', (s) => s.suspects(4, [1])],
    ['a roll call opens', (s) => openRollCall(s.context, 1)],
    ['a member is removed', (s) => s.remove(3)],
  ])('an inner node withholds a suspicion until %s', (_, change) => {
    const { s, window, withholds } = suspecting(2)
    s.suspects(3, [20])
    expect(withholds()).toBe(true)
    change(s, window)
    expect(withholds()).toBe(false)
  })
})

it('sends the stamp of a replaced entry only to peers that missed the entry', () => {
  const { state } = new Scene(SIZE)
  const missed = state.log.end
  state.merge(delta({ members: [entry(41, { status: 'joining', upNumber: 0, origin: uid(3) })] }), uid(2))
  const sent = state.log.end
  state.merge(delta({ members: [entry(41)] }), uid(2))
  expect(deltaSince(state, missed, uid(5))?.vector).toEqual([[uid(3), 2]])
  expect(deltaSince(state, sent, uid(5))?.vector).toEqual([])
  expect(deltaSince(state, missed, uid(2))).toBeUndefined()
})
