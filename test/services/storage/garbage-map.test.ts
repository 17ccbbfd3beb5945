import { expect, test } from 'vitest'
import { GarbageMap } from '../../../src/services/storage/garbage-map.js'

const keyOf = (series: string, i: number) => `${series}${String(i).padStart(8, '0')}`

/** Adds `megabytes` of rising keys, and returns them. */
function fill(map: GarbageMap, series: string, megabytes: number, valueBytes = 10_000): string[] {
  const keys = Array.from({ length: (megabytes * 1e6) / valueBytes }, (_, i) => keyOf(series, i))
  for (const key of keys) map.add(key, valueBytes)
  return keys
}

test('a large cold state is left alone beside hot keys, even if a few of its own keys die', () => {
  const map = new GarbageMap()
  const cold = fill(map, 'a', 500)
  for (const [i, key] of cold.entries()) if (i % 50 === 0) map.remove(key)
  expect(map.isDue).toBe(false)
  for (const key of fill(map, 'b', 40, 1000)) map.remove(key)
  expect(map.isDue).toBe(true)
  const keys = map.takeRanges().flatMap((range) => range.keys)
  expect(keys[0]! > cold.at(-400)!).toBe(true)
  expect(keys.at(-1)! > keyOf('b', 39_000)).toBe(true)
  expect([map.isDue, map.takeRanges()]).toEqual([false, []])
})

test('thin garbage is remembered until its range is mostly dead, and is then taken in steps', () => {
  const map = new GarbageMap()
  const keys = fill(map, 'a', 200, 200_000)
  for (const [i, key] of keys.entries()) if (i % 4 === 0) map.remove(key)
  expect(map.takeRanges()).toEqual([])
  for (const key of keys) map.remove(key)
  const ranges = map.takeRanges()
  expect(ranges.flatMap((range) => range.keys)).toEqual(keys)
  expect(ranges).toHaveLength(4)
})

test('writers that take turns are all sampled', () => {
  const map = new GarbageMap()
  // With its overhead, each entry has exactly 1 KiB.
  for (let i = 0; i < 20_000; i += 1) for (const series of 'ab') map.add(keyOf(series, i), 982)
  const share = map.liveKeys.filter((key) => key < 'b').length / map.liveKeys.length
  expect(share).toBeCloseTo(0.5, 0.7)
})

test('garbage is overdue only if it exceeds the live data too', () => {
  const map = new GarbageMap()
  const cold = fill(map, 'a', 100)
  for (const key of fill(map, 'b', 80)) map.remove(key)
  expect([map.isDue, map.isOverdue]).toEqual([true, false])
  for (const key of cold.slice(0, 2000)) map.remove(key)
  expect(map.isOverdue).toBe(true)
})

test('a postponed key makes nothing due, and returns with the next ranges', () => {
  const map = new GarbageMap()
  map.postpone('a', 40e6)
  expect(map.isDue).toBe(false)
  expect(map.takeRanges()).toEqual([{ keys: ['a'], bytes: 40e6, deadBytes: 40e6 }])
})
