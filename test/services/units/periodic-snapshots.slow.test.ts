/** When the shards of a group take their periodic snapshots. All times are virtual. */
import { expect, test } from 'vitest'
import { testCluster } from '../../support/test-cluster.js'

const INTERVAL_MS = 10_000

/** Returns the times at which each entity was asked for its state. */
async function snapshotTimes(shards: number, entities: number, intervals: number): Promise<number[][]> {
  await using cluster = await testCluster(1)
  const times = Array.from({ length: entities }, (): number[] => [])
  const carts = cluster.nodes[0].sharded('carts', {
    shards,
    remember: true,
    autoSave: false,
    intervalMs: INTERVAL_MS,
    factory: (id) => ({
      snapshot: () => Uint8Array.of(times[Number(id)]!.push(cluster.nowMs)),
      handle: () => '',
    }),
  })
  await cluster.advanceUntil(Promise.all(times.map((_, id) => carts.entity(`${id}`).request(''))))
  await cluster.advance(intervals * INTERVAL_MS)
  return structuredClone(times)
}

test('shards that start together take turns, and none exceeds the interval', async () => {
  const times = await snapshotTimes(16, 200, 3.5)
  const seconds = new Set(times.map(([, , third]) => Math.floor(third! / 1000)))
  expect(seconds.size).toBeGreaterThanOrEqual(9)
  const gaps = times.flatMap((own) => own.slice(1).map((atMs, i) => atMs - own[i]!))
  expect(Math.max(...gaps)).toBeLessThanOrEqual(INTERVAL_MS)
})

test('a large shard asks each entity once per interval', async () => {
  const times = await snapshotTimes(1, 300, 2.5)
  expect(new Set(times.map(({ length }) => length))).toEqual(new Set([2]))
})
