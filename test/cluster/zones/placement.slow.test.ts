import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type Cluster, keepMajority, manual, text } from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'
import { copiesMissing, inOrder } from '../../../src/services/snapshots/replication/placement.js'
import type { Candidate } from '../../../src/services/units/allocation/placement.js'
import { ShardAllocation } from '../../../src/services/units/allocation/shard-allocation.js'
import { testCluster } from '../../support/test-cluster.js'
import { inZone } from './support.js'

describe('copies of a snapshot', () => {
  // Two nodes on each of two hosts in each of three zones; every one has an address of its own, as pods have.
  const nodes = Array.from({ length: 12 }, (_, i) => ({
    nodeId: `n${i}`,
    address: { host: `10.0.0.${i}`, port: 1 },
    host: `m${i >> 1}`,
    zone: `z${i >> 2}`,
  }))

  it('are placed on other hosts, preferring other zones', () => {
    for (let unit = 0; unit < 50; unit++) {
      const order = inOrder(`unit${unit}`, nodes.slice(1), nodes.slice(0, 1))
      expect(
        order
          .slice(0, 2)
          .map(({ zone }) => zone)
          .sort(),
      ).toEqual(['z1', 'z2'])
      expect(new Set(order.slice(0, 5).map(({ host }) => host)).size).toBe(5)
      expect(order.at(-1)).toBe(nodes[1])
    }
  })

  it('are recreated while a zone has none', () => {
    const at = (...places: number[]) => places.map((place) => nodes[place]!)
    expect(copiesMissing(at(0, 2, 4), nodes, 3)).toBe(1)
    expect(copiesMissing(at(0, 4, 8), nodes, 3)).toBe(0)
  })
})

describe('a backup owner', () => {
  const job = { create: () => 0, snapshot: () => Uint8Array.of(0), restore: () => 0 }
  // Placement by age alone would choose the oldest member.
  const sites = [
    { zone: 'a', host: 'm1' },
    { zone: 'a', host: 'm1' },
    { zone: 'a', host: 'm2' },
    { zone: 'b', host: 'm3' },
  ]

  it.each([
    ['the coordinator', 0],
    ['another member', 1],
  ])('of %s is on another host, and in another zone if possible', async (_, owner) => {
    for (const count of [3, 4]) {
      await using test = await testCluster(count, (i) => ({
        ...sites[i],
        downing: keepMajority({ stableAfterMs: 2000 }),
        setup: (node) =>
          node.host('job', {
            ...job,
            handle: () => node.self.nodeId,
            standBy: i !== owner && { afterMs: 5000 },
          }),
      }))
      const where = async () => text(await test.advanceUntil(test.nodes[2]!.unit('job').request('')))
      await test.advance(6000)
      expect(await where()).toBe(`node-${owner}`)
      test.crash(test.nodes[owner]!)
      await test.advance(5000)
      expect(await where()).toBe(`node-${count - 1}`)
    }
  })
})

describe('shards', () => {
  async function shardsByZone(test: Pick<TestCluster, 'advance'>, running: ReadonlyMap<string, Cluster>) {
    await test.advance(20_000)
    const counts: Record<string, number> = {}
    for (const { self } of running.values()) counts[self.zone!] = (counts[self.zone!] ?? 0) + 1
    return counts
  }

  it('are balanced across zones, and do not move while a member is unreachable', async () => {
    const running = new Map<string, Cluster>()
    await using test = await testCluster(6, (i) => ({
      zone: 'abbccc'[i],
      downing: manual(),
      setup: (node) => {
        node.on('unitStarted', ({ unit }) => void running.set(unit, node))
        node.sharded('carts', { shards: 36, factory: () => ({ handle: () => '' }) })
      },
    }))
    expect(await shardsByZone(test, running)).toEqual({ a: 12, b: 12, c: 12 })
    const owners = () => new Map([...running].map(([unit, { self }]) => [unit, self.nodeId]))
    const before = owners()
    test.cut(test.nodes[5])
    await test.advance(20_000)
    expect(owners()).toEqual(before)
    test.heal()
    await test.advance(10_000)
    await test.advanceUntil(Promise.all(inZone(test, 'b').map((node) => node.leave())))
    expect(await shardsByZone(test, running)).toEqual({ a: 18, c: 18 })
  })

  it('stabilise with at most one move each, and no member above twice the mean', () => {
    const member = fc.record({ zone: fc.constantFrom('a', 'b', 'c'), load: fc.nat(20) })
    fc.assert(
      fc.property(
        fc.array(member, { minLength: 2, maxLength: 12 }),
        fc.integer({ min: 1, max: 5 }),
        (members, atOnce) => {
          const candidates = members.map(
            ({ zone }, i) => ({ uid: `u${i}`, nodeId: `n${i}`, site: { zone } }) as Candidate,
          )
          const loads = new Map(members.map(({ load }, i) => [`u${i}`, load]))
          const add = (uid: string, count: number) => loads.set(uid, loads.get(uid)! + count)
          const given = new Set<string>()
          for (let free = 1; free > 0; ) {
            const shares = new ShardAllocation(candidates, loads, 0, false)
            const taken = Array.from({ length: atOnce }, () =>
              shares.take(
                () => ['s'],
                () => candidates,
              ),
            ).filter((one) => one !== undefined)
            for (const [from] of taken) expect(given.has(from) || !add(from, -1)).toBe(false)
            free = taken.length
            const next = new ShardAllocation(candidates, loads, free, false)
            for (const _ of taken) {
              const { uid } = next.assign('s', candidates)!
              given.add(uid)
              add(uid, 1)
            }
          }
          const total = members.reduce((sum, { load }) => sum + load, 0)
          expect(Math.max(...loads.values())).toBeLessThanOrEqual(Math.ceil((2 * total) / members.length))
        },
      ),
      { seed: 1, numRuns: 500 },
    )
  })
})

describe('a router', () => {
  const start = () =>
    testCluster(5, (i) => ({
      zone: 'aaabb'[i],
      roles: i === 0 ? [] : ['api'],
      downing: manual(),
      setup: (node, test) => node.handle('where', () => test.sleep(50).then(() => node.self.zone!)),
    }))

  it.each(['roundRobin', 'leastInFlight', 'powerOfTwoChoices'] as const)(
    'by %s stays in its zone while that has room, and spills what is too much',
    async (strategy) => {
      await using test = await start()
      const router = test.nodes[0].router('api', { strategy, zoneInFlightMax: 3 })
      const ask = async (count: number) => {
        const asked = Array.from({ length: count }, () => router.request('where', ''))
        return (await test.advanceUntil(Promise.all(asked))).map((zone) => text(zone)).join('')
      }
      expect(await ask(6)).toBe('aaaaaa')
      expect(await ask(12)).toBe('aaaaaabbbbbb')
      expect(await ask(4)).toBe('aaaa')
      test.crash(test.nodes[1])
      test.crash(test.nodes[2])
      await test.advance(3000)
      expect(await ask(2)).toBe('bb')
    },
  )

  it.each([{ preferZone: false, strategy: 'roundRobin' }, { strategy: 'rendezvous' }] as const)(
    'knows no zones with %j',
    async (options) => {
      await using test = await start()
      const router = test.nodes[0].router('api', options)
      const asked = Array.from({ length: 16 }, (_, i) => router.request('where', '', { key: `k${i}` }))
      expect((await test.advanceUntil(Promise.all(asked))).map((zone) => text(zone))).toContain('b')
    },
  )
})
