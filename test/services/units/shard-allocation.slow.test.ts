/** Tests that shards are spread evenly with as few moves as possible. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Member } from '../../../src/membership/model/model.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { AllocationCluster } from './allocation-cluster.js'

const SHARDS = 64
const CARTS: Offer = { group: 'carts', placement: 'spread', shards: SHARDS, standBy: undefined }

test('four equal nodes have a quarter each', () => {
  const cluster = new AllocationCluster()
  for (const nodeId of ['a', 'b', 'c', 'd']) cluster.add(nodeId, [CARTS])
  cluster.pass(5000)
  expect(cluster.loads).toEqual({ a: 16, b: 16, c: 16, d: 16 })
})

test('under churn, loads differ by at most one, each shard has one owner, and moves are minimal', () => {
  const step = fc.record({ comes: fc.boolean(), which: fc.nat(9) })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const cluster = new AllocationCluster()
      const members: Member[] = [cluster.add('n0', [CARTS])]
      for (const { comes, which } of steps) {
        const begun = [...cluster.starts.values()].reduce((sum, count) => sum + count, 0)
        const [gone] = comes || members.length === 1 ? [] : members.splice(which % members.length, 1)
        const held = cluster.loads[gone?.nodeId ?? ''] ?? 0
        if (gone === undefined) members.push(cluster.add(`n${cluster.nowMs + 1}`, [CARTS]))
        else cluster.leave(gone)
        cluster.pass(5000)
        const loads = members.map(({ nodeId }) => cluster.loads[nodeId] ?? 0)
        expect(loads.reduce((sum, load) => sum + load, 0)).toBe(SHARDS)
        expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1)
        const moved = [...cluster.starts.values()].reduce((sum, count) => sum + count, 0) - begun
        expect(moved).toBeLessThanOrEqual(gone === undefined ? Math.ceil(SHARDS / members.length) : held)
      }
      for (const owners of cluster.owners.values()) expect(owners).toHaveLength(1)
    }),
    { numRuns: 40 },
  )
})

/** Replaces all nodes by those of the next version. Returns the versions that each shard has gone to. */
function rollOut(count: number, order: 'comesFirst' | 'goesFirst'): readonly string[] {
  const cluster = new AllocationCluster()
  const old = Array.from({ length: count }, (_, i) => cluster.add(`n${i}.1`, [CARTS], { appVersion: '1' }))
  cluster.pass(5000)
  cluster.begun.length = 0
  for (const [i, member] of old.entries()) {
    const steps = [() => cluster.add(`n${i}.2`, [CARTS], { appVersion: '2' }), () => cluster.leave(member)]
    for (const step of order === 'comesFirst' ? steps : steps.reverse()) {
      step()
      cluster.pass(20_000)
    }
  }
  const loads = Object.values(cluster.loads)
  expect([loads.length, Math.min(...loads), Math.max(...loads)]).toEqual([
    count,
    Math.floor(SHARDS / count),
    Math.ceil(SHARDS / count),
  ])
  const ways = new Map<string, string>()
  for (const [unit, nodeId] of cluster.begun) ways.set(unit, `${ways.get(unit) ?? ''}${nodeId.at(-1)}`)
  return [...ways.values()]
}

test.each([1, 2, 3, 4, 5, 7, 9, 12, 15])(
  'each shard moves once if each of %i nodes leaves after its replacement joins',
  (count) => {
    expect(rollOut(count, 'comesFirst')).toEqual(Array(SHARDS).fill('2'))
  },
)

test.each([2, 3, 4, 5, 7, 9])(
  'if each of %i nodes leaves first, only the shards of the first and last move twice',
  (count) => {
    const ways = rollOut(count, 'goesFirst')
    expect(ways.filter((way) => !/^1?22?$/.test(way))).toEqual([])
    for (const detour of [/^1/, /22/])
      expect(ways.filter((way) => detour.test(way)).length).toBeLessThanOrEqual(Math.ceil(SHARDS / count))
  },
)

test('members that stay on two versions are eventually rebalanced', () => {
  const cluster = new AllocationCluster()
  cluster.add('a', [CARTS], { appVersion: '1' })
  cluster.add('b', [CARTS], { appVersion: '2' })
  cluster.pass(60_000)
  expect(cluster.loads).toEqual({ a: 64 })
  cluster.pass(300_000)
  expect(cluster.loads).toEqual({ a: 32, b: 32 })
})

test('with any mix of versions and zones, shards come to rest on members that can load them', () => {
  const node = fc.record({ app: fc.nat(2), stateVersion: fc.nat(2), zone: fc.nat(2) })
  const scene = fc.record({
    nodes: fc.array(node, { minLength: 2, maxLength: 7 }),
    stored: fc.array(fc.nat(3), { minLength: 1, maxLength: SHARDS, size: 'max' }),
    stopOrder: fc.array(fc.nat(9), { minLength: 1 }),
    hasZones: fc.boolean(),
  })
  const property = fc.property(scene, ({ nodes, stored, stopOrder, hasZones }) => {
    const cluster = new AllocationCluster()
    const stops: (() => void)[] = []
    cluster.pendingStops = stops
    const members = nodes.map(({ app, stateVersion, zone }, at) =>
      cluster.add(`${at}`, [{ ...CARTS, shards: stored.length, stateVersion }], {
        appVersion: `${app}`,
        ...(hasZones && { zone: `z${zone}` }),
      }),
    )
    cluster.submit(
      members[0]!,
      stored.map((version, at) => ({ type: 'stateVersion', unit: `carts#${at}`, version })),
    )
    const newest = Math.max(...nodes.map(({ stateVersion }) => stateVersion))
    const canLoad = (at: number, version: number) => version > newest || nodes[at]!.stateVersion >= version
    const ownerOf = (shard: number) => Number(cluster.owners.get(`carts#${shard}`)!.join() || Number.NaN)
    for (const quietMs of [0, 300_000]) {
      cluster.stall(quietMs)
      cluster.pass(5000)
      for (let moves = 0; stops.length > 0; moves++) {
        expect(moves).toBeLessThan(2 * stored.length)
        stops.splice(stopOrder[moves % stopOrder.length]! % stops.length, 1)[0]!()
      }
      expect(stored.filter((version, shard) => !canLoad(ownerOf(shard), version))).toEqual([])
    }
    const { loads } = cluster
    const hasBetterOwner = (version: number, shard: number) =>
      nodes.some((_, at) => canLoad(at, version) && (loads[at] ?? 0) + 1 < loads[ownerOf(shard)]!)
    if (!hasZones) expect(stored.some(hasBetterOwner)).toBe(false)
  })
  // A shard that any member can load stops while one that needs version 1 is still stopping.
  const slowToStop = {
    nodes: [2, 2, 0, 0].map((app, at) => ({ app, stateVersion: 1 - (at % 2), zone: Number(at !== 1) })),
    stored: [...'0010001000000010'].map(Number),
    stopOrder: [1, 0, 0, 0, 3],
    hasZones: true,
  }
  fc.assert(property, { numRuns: 60, examples: [[slowToStop]] })
})

test('a canary returns the shards beyond its share, and is preferred again when the rollout continues', () => {
  const cluster = new AllocationCluster()
  const [, b, c] = ['a', 'b', 'c'].map((nodeId) => cluster.add(nodeId, [CARTS], { appVersion: '1' }))
  cluster.add('canary', [CARTS], { appVersion: '2' })
  cluster.leave(c!)
  cluster.add('c', [CARTS], { appVersion: '1' })
  cluster.pass(310_000)
  expect(cluster.loads).toEqual({ a: 16, b: 16, c: 16, canary: 16 })
  cluster.change(b!, { status: 'leaving' })
  expect(cluster.loads).toEqual({ a: 16, c: 16, canary: 32 })
})
