/** Shards are spread evenly, and move as seldom as they can. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Member } from '../../../src/core/model/model.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { Crew } from './allocation-cluster.js'

const SHARDS = 64
const CARTS: Offer = { group: 'carts', placement: 'spread', shards: SHARDS, standBy: undefined }

test('four equal nodes have a quarter each', () => {
  const crew = new Crew()
  for (const nodeId of ['a', 'b', 'c', 'd']) crew.add(nodeId, [CARTS])
  crew.pass(5000)
  expect(crew.loads).toEqual({ a: 16, b: 16, c: 16, d: 16 })
})

test('under churn, loads differ by at most one, each shard has one owner, and moves are minimal', () => {
  const step = fc.record({ comes: fc.boolean(), which: fc.nat(9) })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const crew = new Crew()
      const members: Member[] = [crew.add('n0', [CARTS])]
      for (const { comes, which } of steps) {
        const begun = [...crew.starts.values()].reduce((sum, count) => sum + count, 0)
        const [gone] = comes || members.length === 1 ? [] : members.splice(which % members.length, 1)
        const held = crew.loads[gone?.nodeId ?? ''] ?? 0
        if (gone === undefined) members.push(crew.add(`n${crew.nowMs + 1}`, [CARTS]))
        else crew.leave(gone)
        crew.pass(5000)
        const loads = members.map(({ nodeId }) => crew.loads[nodeId] ?? 0)
        expect(loads.reduce((sum, load) => sum + load, 0)).toBe(SHARDS)
        expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1)
        const moved = [...crew.starts.values()].reduce((sum, count) => sum + count, 0) - begun
        expect(moved).toBeLessThanOrEqual(gone === undefined ? Math.ceil(SHARDS / members.length) : held)
      }
      for (const owners of crew.owners.values()) expect(owners).toHaveLength(1)
    }),
    { numRuns: 40 },
  )
})

/** Replaces all nodes by those of the next version. Returns the versions that each shard has gone to. */
function rollOut(count: number, order: 'comesFirst' | 'goesFirst'): readonly string[] {
  const crew = new Crew()
  const old = Array.from({ length: count }, (_, i) => crew.add(`n${i}.1`, [CARTS], { appVersion: '1' }))
  crew.pass(5000)
  crew.begun.length = 0
  for (const [i, member] of old.entries()) {
    const steps = [() => crew.add(`n${i}.2`, [CARTS], { appVersion: '2' }), () => crew.leave(member)]
    for (const step of order === 'comesFirst' ? steps : steps.reverse()) {
      step()
      crew.pass(20_000)
    }
  }
  const loads = Object.values(crew.loads)
  expect([loads.length, Math.min(...loads), Math.max(...loads)]).toEqual([
    count,
    Math.floor(SHARDS / count),
    Math.ceil(SHARDS / count),
  ])
  const ways = new Map<string, string>()
  for (const [unit, nodeId] of crew.begun) ways.set(unit, `${ways.get(unit) ?? ''}${nodeId.at(-1)}`)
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
  const crew = new Crew()
  crew.add('a', [CARTS], { appVersion: '1' })
  crew.add('b', [CARTS], { appVersion: '2' })
  crew.pass(60_000)
  expect(crew.loads).toEqual({ a: 64 })
  crew.pass(300_000)
  expect(crew.loads).toEqual({ a: 32, b: 32 })
})
