import { expect, it } from 'vitest'
import { NO_UID, type Uid } from '../../../src/base/address.js'
import { GossipLinks, MembershipCheck } from '../../../src/membership/gossip/gossip-links.js'
import { neighboursOf } from '../../../src/membership/gossip/gossip-peers.js'
import type { Message } from '../../../src/membership/model/messages.js'
import { nextGeneration } from '../../../src/membership/state/lineage.js'
import { delta, numberOf, peer, range, Scene, uid } from '../scene.js'

/** Links this node to node 2, which is up to date. Digests are compared at each full second. */
function setUp(count = 3) {
  const s = new Scene(count, { random: () => 0.5 })
  const greeted: Uid[] = []
  const links = new GossipLinks(s.context, (to) => greeted.push(to))
  const step = s.stepper(() => links.flush())
  const vector = (n: number, more: Partial<Extract<Message, { type: 'vector' }>> = {}) => {
    links.receiveVector(uid(n), {
      type: 'vector',
      vector: [...s.state.vector],
      floor: NO_UID,
      reply: false,
      ...more,
    })
    return s
  }
  const digest = (n: number, more = {}) => {
    links.receiveDigest(uid(n), { type: 'digest', ...s.state.digest, ...more })
    return s
  }
  links.up(peer(2), 1)
  // In a large cluster, this node is the root and follows no peer.
  if (s.context.isLarge) links.receiveFollow(uid(2), true)
  step()
  vector(2)
  step().effects()
  return { s, links, greeted, step, vector, digest, update: () => s.state.putMetadata([]) }
}

it('closes a link only for the matching session, or when its peer is downed and removed', () => {
  const { s, links, step } = setUp()
  links.up(peer(3), 2)
  links.up(peer(9), 3)
  links.down(uid(3), 1)
  expect(links.peers()).toEqual([peer(2), peer(3), peer(9)])
  const { version } = links
  s.remove(2)
  s.remove(3, 'left')
  step()
  expect(links.peers()).toEqual([peer(3), peer(9)])
  expect(links.version).toBeGreaterThan(version)
})

it('rate-limits pushes, delays answers longer, and sends the lineage once', () => {
  const { s, links, step, update } = setUp(50)
  const lineage = nextGeneration(undefined, uid(1), 3)
  s.state.lineage = lineage
  s.setPresence(3, {})
  expect(links.nextDeadline()).toBe(10)
  update()
  expect(step(5).sent()).toEqual([])
  expect(step(6).sent()).toMatchObject([{ delta: { lineage } }])
  update()
  expect(links.nextDeadline()).toBe(12)
  expect(step(12).sent()).toEqual([
    { type: 'gossip', delta: delta({ metadata: [...s.state.metadata.values()] }) },
  ])
  // Only the announcement remains.
  expect(links.nextDeadline()).toBe(637)
})

it('stops pushing after a failed send, and retries the vector exchange at intervals', () => {
  const { links, step, update } = setUp(150)
  links.sendFailed(uid(2))
  update()
  expect(
    [10, 1000, 2000, 3000, 4000].map((ms) =>
      step(ms)
        .effects()
        .filter((one) => one !== 'digest 2')
        .join(),
    ),
  ).toEqual(['', '', 'vector 2', '', 'vector 2'])
})

it('repeats the initial sync whenever a link carries gossip again', () => {
  const { s, links, step, vector, digest } = setUp()
  s.suspects(1, [2])
  step(50).effects()
  expect(links.nextDeadline()).toBe(100)
  expect(step(100).effects()).toEqual(['unfollow 2'])
  for (const _ of [1, 2]) {
    links.receiveFollow(uid(2), true)
    expect(step().effects()).toEqual(['vector 2'])
    links.receiveFollow(uid(2), false)
  }
  vector(2)
  expect(digest(2, { asks: 1 }).effects()).toEqual(['vector 2'])
  links.receiveFollow(uid(2), true)
  expect(vector(2).sent()).toMatchObject([{ type: 'vector', reply: false }])
})

it('replaces its last gossip peer at once, and follows an unreachable one only as a last resort', () => {
  const { s, links, step } = setUp(4)
  s.move(4, 'down')
  s.setVerdicts([3])
  links.up(peer(3), 2)
  links.up(peer(4), 3)
  expect(step(100).effects()).toEqual(['gossip 2'])
  links.down(uid(2), 1)
  expect(step().effects()).toEqual(['follow 3', 'vector 3'])
  links.up(peer(2), 4)
  expect(step(199).effects()).toEqual([])
  expect(step(200).effects()).toContain('unfollow 3')
  s.setVerdicts([])
  expect(step(300).effects()).toContain('follow 3')
})

it('answers a vector according to its flags', () => {
  const { s, vector } = setUp()
  expect(vector(2).effects()).toEqual([])
  expect(vector(2, { reply: true }).effects()).toEqual(['vector 2'])
  expect(vector(2, { insists: true }).sent()).toMatchObject([{ answers: true }])
  expect(vector(2, { vector: [] }).events()).toEqual([
    { type: 'messageDropped', from: uid(2), reason: 'malformed' },
  ])
  expect(vector(2, { vector: [...s.state.vector].slice(0, 2), floor: uid(3) }).status(3)).toBe('removed')
  s.effects()
  s.remove(2, 'left')
  expect(vector(2, { reply: true }).effects()).toEqual(['vector 2'])
})

it('keeps requesting a resync until it gets the answer', () => {
  const { links, step } = setUp()
  links.expandGossip(uid(2), {
    type: 'gossip',
    delta: delta({ settledTo: { upNumber: 9, digest: { high: 1, low: 1 } } }),
  })
  expect(step(1000).sent()).toMatchObject([
    { insists: true, reply: false },
    { insists: true, reply: true },
  ])
  links.expandGossip(uid(2), { type: 'gossip', delta: delta(), answers: true })
  expect(step(2000).effects()).not.toContain('vector 2')
})

it('offers admission to an unknown peer after two seconds, and syncs with it once it is a member', () => {
  const { s, links, greeted, step, vector } = setUp()
  links.up(peer(8), 2)
  links.up(peer(9), 3)
  for (const ms of [1000, 2000]) {
    step(ms)
    vector(9)
  }
  expect(greeted).toEqual([])
  step(3000).effects()
  s.admit(9)
  expect(
    step(4000)
      .sent()
      .filter((m) => m.type === 'vector'),
  ).toMatchObject([{ reply: true }])
  expect(greeted).toEqual([uid(9)])
  s.suspects(1, [9])
  step(4100).effects()
  links.receiveFollow(uid(9), true)
  expect(step().sent()).toMatchObject([{ reply: false }])
})

it('exchanges vectors on a digest mismatch, subject to a rate limit', () => {
  const { s, links, digest } = setUp()
  links.up(peer(9), 2)
  digest(9, { high: 0 })
  expect(digest(2).effects()).toEqual([])
  expect(digest(2, { high: 0 }).sent()).toMatchObject([{ reply: true }])
  s.time(29)
  expect(digest(2, { low: 0 }).effects()).toEqual([])
  s.time(30)
  expect(digest(2, { low: 0 }).effects()).toEqual(['vector 2'])
})

it('confirms a membership check after pushing all changes, but not to a downed member', () => {
  const { s, digest, update } = setUp()
  update()
  expect(digest(2, { asks: 7 }).sent()).toMatchObject([{ type: 'gossip' }, { answers: 7 }])
  s.move(2, 'down')
  expect(digest(2, { asks: 8 }).effects()).toEqual(['gossip 2'])
})

it('compares digests when idle, and otherwise every eleventh interval', () => {
  const { step, update } = setUp()
  expect(
    range(1, 25).filter((n) => {
      if (n < 25) update()
      return step(n * 1000)
        .effects()
        .includes('digest 2')
    }),
  ).toEqual([11, 22, 25])
})

it('pushes at once before terminating, or sends the full state to three peers', () => {
  const { s, links, update } = setUp(6)
  for (const n of [9, 3, 4, 5, 6]) links.up(peer(n), n)
  update()
  links.flushNow()
  expect(s.effects()).toEqual(['gossip 2'])
  links.down(uid(2), 1)
  links.flushNow()
  expect(s.effects()).toEqual(['gossip 3', 'gossip 4', 'gossip 5'])
})

it('lists committed members explicitly in its last push', () => {
  const { s, links } = setUp()
  for (const n of [4, 5, 6]) s.add(n)
  s.state.commit([4, 5, 6].map(uid))
  links.flushNow()
  expect(s.sent()).toMatchObject([{ delta: { settled: [4, 5, 6].map(uid) } }])
})

it('repeats an unanswered membership check', () => {
  const { links, step } = setUp()
  links.checkMembership(1)
  expect(step().sent()).toMatchObject([{ type: 'digest', asks: 1 }])
  expect(links.nextDeadline()).toBe(100)
  expect(step(100).sent()).toMatchObject([{ type: 'digest', asks: 1 }])
})

it('asks two neighbours at a time, and backs off up to ten seconds', () => {
  const s = new Scene(3)
  const check = new MembershipCheck(s.context)
  const step = s.stepper(() => check.tick())
  const asked = (ms?: number) => {
    step(ms)
    return [2, 3, 4].filter((n) => check.mayAsk(uid(n)))
  }
  check.begin(1)
  expect([0, 99, 100, 200].map(asked)).toEqual([[2, 3], [], [4], [2, 3]])
  expect(check.nextDeadline()).toBe(400)
  for (const _ of range(1, 20)) asked(check.nextDeadline())
  expect(check.nextDeadline()).toBe(s.context.nowMs + 10_000)
  for (const n of range(4, 60)) s.add(n)
  check.begin(2)
  expect([asked(), check.nextDeadline()]).toEqual([[2, 3], s.context.nowMs + 120])
})

it('truncates the change log when idle, once the view and all links have consumed it', () => {
  const { step, update } = setUp()
  for (const _ of range(1, 300)) update()
  step(1000)
  expect(new Set(step(2000).state.changedSince(0)).size).toBe(3)
  expect(step(3000).state.changedSince(0)).toEqual([])
})

it('follows the nearest peer in both directions on each ring', () => {
  const peers = [
    [50, 50, 50],
    [11, 60, 60],
    [9, 61, 61],
    [60, 11, 62],
    [61, 62, 9],
    [62, 9, 11],
  ].map((positions, n) => ({ uid: uid(n), positions }))
  expect([...neighboursOf([10, 10, 10], peers)].map(numberOf)).toEqual([1, 2, 3, 5, 4])
})

it('keeps pending suspicions in the change log even if all neighbours have synced them', () => {
  const { s, step, vector } = setUp(1200)
  for (const n of range(3, 8)) s.suspects(n, [20])
  s.setVerdicts([20])
  step(100).suspects(9, [20])
  s.state.changedSince(0)
  vector(2)
  expect(() => [200, 1000, 2000, 2500].map(step)).not.toThrow()
})
