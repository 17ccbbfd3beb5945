/** Bounds on the shards that move in one rebalancing pass. */
import { expect, test } from 'vitest'
import { unitsOf } from '../../../src/services/units/allocation/offer.js'
import { ShardAllocation } from '../../../src/services/units/allocation/shard-allocation.js'

const offer = { group: 'job', placement: 'spread', shards: 12, standBy: undefined } as const

function sharing(loads: number[], free: number, versions = '') {
  const all = loads.map((_, at) => ({
    uid: `${at}`,
    nodeId: `${at}`,
    host: '',
    appVersion: versions[at] ?? '',
    upNumber: at,
    offer,
  }))
  return {
    all,
    shares: new ShardAllocation(all, new Map(loads.map((load, at) => [`${at}`, load])), free, true),
  }
}

test.each([
  [[3, 3, 2], 0, ''],
  [[3, 3, 1], 0, '0'],
  [[3, 3, 0], 2, ''],
  [[2, 4, 2], 0, '1'],
  [[5, 4, 0], 0, '001'],
])('with loads %j and %i free shards, these members release one: %j', (loads, free, from) => {
  const { shares, all } = sharing(loads, free)
  for (const shard of unitsOf(offer).slice(0, free)) shares.assign(shard, all)
  expect(
    [1, 2, 3, 4]
      .map(
        () =>
          shares.take(
            () => ['job#0'],
            () => all,
          )?.[0],
      )
      .join(''),
  ).toBe(from)
})

test('the first member of a new version gets twice its share, and no more', () => {
  const { shares, all } = sharing([0, 0, 0, 0], 12, '1121')
  const places = unitsOf(offer).map((shard) => shares.assign(shard, all)?.uid)
  expect(places.sort().join('')).toBe('001122222233')
})
