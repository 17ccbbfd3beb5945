/** Routers connect to some of their members in advance. Runs in virtual time. */
import { afterEach, describe, expect, it } from 'vitest'
import type { Deadline } from '../../../src/base/time/deadlines.js'
import type { Member } from '../../../src/membership/model/model.js'
import { Routees } from '../../../src/messaging/routing/routees.js'
import { WarmMembers } from '../../../src/messaging/routing/warm-members.js'
import { type Cluster, manual, text } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const IDLE_MS = 4000

const connected = (node: Cluster) =>
  node
    .peers()
    .filter(({ lanes }) => lanes?.some(({ isSystem }) => !isSystem))
    .map(({ uid }) => uid)
    .sort()
const uids = (...nodes: Cluster[]) => nodes.map(({ self }) => self.uid).sort()

describe('a router', () => {
  let test: Awaited<ReturnType<typeof testCluster>>
  afterEach(() => test.close())

  async function start(size: number, messaging = {}) {
    test = await testCluster(size, {
      downing: manual(),
      messaging: { laneIdleMs: IDLE_MS, ...messaging },
      setup: (node) => void node.handle('who', () => node.self.uid),
    })
    return test.nodes as unknown as [Cluster, Cluster, Cluster]
  }

  it('keeps its connections until the last router over those members closes', async () => {
    const [a, b, c] = await start(3)
    await test.advance(2 * IDLE_MS)
    const closed = () => test.nodes.map((node) => node.counters()['lanesClosedIdle'])
    const before = closed()
    const [router, other] = [a.router(), a.router()]
    other.close()
    other.close()
    await test.advance(100)
    expect(connected(a)).toEqual(uids(b, c))
    await test.advance(3 * IDLE_MS)
    expect([connected(a), closed()]).toEqual([uids(b, c), before])
    router.close()
    await test.advance(2 * IDLE_MS)
    expect(connected(a)).toEqual([])
  })

  it('follows the members', async () => {
    const [a, b, c] = await start(3)
    a.router()
    await test.advanceUntil(c.leave())
    const next = await test.restart(c)
    await test.advance(3000)
    expect(connected(a)).toEqual(uids(b, next))
  })

  it('follows the providers of a service', async () => {
    const [a, b] = await start(3)
    a.registry.router('prices')
    await test.advance(1000)
    b.registry.register('prices')
    await test.advance(3000)
    expect(connected(a)).toEqual(uids(b))
  })

  it('reconnects after a failed link, and reports nothing', async () => {
    const [, a, b] = await start(5)
    const events: unknown[] = []
    a.on('deadLetter', (event) => void events.push(event))
    a.on('laneStalled', (event) => void events.push(event))
    a.router()
    await test.advance(2 * IDLE_MS)
    test.cut(a, b)
    await test.advance(45_000)
    test.heal()
    await test.advance(35_000)
    expect([connected(b), connected(a).length, events]).toEqual([uids(a), 4, []])
  })

  it('does not keep reopening lanes beyond lanesMax', async () => {
    const [a] = await start(4, { lanesMax: 2 })
    a.router()
    await test.advance(3 * IDLE_MS)
    const before = a.counters()['lanesClosedIdle']
    await test.advance(3 * IDLE_MS)
    expect([connected(a).length, a.counters()['lanesClosedIdle']]).toEqual([2, before])
  })

  it('sends sparse requests only to connected members, and comes to use all', async () => {
    const [a] = await start(12)
    const router = a.router({ includeSelf: false })
    await test.advance(100)
    expect(connected(a)).toHaveLength(8)
    const used = new Set<string>()
    for (let i = 0; i < 200; i++) {
      const before = connected(a)
      const uid = text(await test.advanceUntil(router.request('who', '')))
      expect(before).toContain(uid)
      used.add(uid)
      await test.advance(10)
    }
    expect(used.size).toBe(11)
  })
})

describe('the warm members among 1,000', () => {
  const members = Array.from({ length: 1000 }, (_, i) => ({
    uid: `uid-${i}`,
    nodeId: `n${i}`,
    zone: `zone-${i % 2}`,
    roles: ['all', `role-${i % 25}`],
    status: 'up',
    reachability: 'reachable',
  })) as unknown as Member[]

  function keptBy(self: Member, pools: Routees[], size = 1000): Member[] {
    const [kept, due]: [Member[], Deadline[]] = [[], []]
    const plane = {
      kept: { keep: (all: Iterable<Member>) => kept.push(...all), open: () => {} },
      isClosing: false,
      get: () => undefined,
      nowMs: () => 0,
      set: (deadline: Deadline) => due.push(deadline),
    }
    const warm = new WarmMembers(() => plane)
    for (const routees of pools) warm.retain({ routees, state: { self, members: members.slice(0, size) } })
    for (const deadline of due) deadline.run()
    return kept
  }

  it('are one for each node, in its zone, and spread evenly', () => {
    const routees = new Routees('all', true)
    const callers = new Map<Member, number>()
    for (const self of members) {
      const kept = keptBy(self, [routees])
      expect(kept.map(({ zone }) => zone)).toEqual([self.zone])
      for (const member of kept) callers.set(member, (callers.get(member) ?? 0) + 1)
    }
    expect(Math.max(...callers.values())).toBeLessThan(10)
  })

  it('are at most 64, shared among all roles', () => {
    const pools = Array.from({ length: 25 }, (_, i) => new Routees(`role-${i}`, false))
    const kept = keptBy(members[0]!, pools, 250)
    expect([kept.length, new Set(kept.map(({ roles }) => roles[1])).size]).toEqual([64, 25])
  })
})
