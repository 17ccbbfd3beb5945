import { expect, test } from 'vitest'
import { RecentChanges } from '../../../../src/services/snapshots/changes/change-log.js'
import { SNAPSHOT_LIMITS } from '../../../../src/services/snapshots/limits.js'
import { lower } from '../../units/scripted-node.js'

test('the latest changes are kept within the limit, and no position gives other bytes', () => {
  lower(SNAPSHOT_LIMITS, { recentBytesMax: 256 * 1024 })
  const recent = new RecentChanges()
  const changes = Array.from({ length: 300 }, (_, i) => Buffer.alloc((i * 977) % 9000, i))
  const found = changes.map((change) => recent.add(change)!).map((position) => recent.get(position))
  const kept = found.slice(found.lastIndexOf(undefined) + 1) as Uint8Array[]
  expect(kept.every((change, i) => changes.at(i - kept.length)!.equals(change))).toBe(true)
  expect(found.filter(Boolean)).toHaveLength(kept.length)
  expect(Math.ceil(Buffer.concat(kept).length / 2 ** 17)).toBe(2)
})

test('a chunk is released with its last change', () => {
  const recent = new RecentChanges()
  const [a, b] = [recent.add(Uint8Array.of(1))!, recent.add(Uint8Array.of(2))!]
  recent.release(a)
  expect(recent.get(b)).toEqual(Buffer.of(2))
  recent.release(b)
  const c = recent.add(Uint8Array.of(3))!
  expect([recent.get(b), recent.get(c)]).toEqual([undefined, Buffer.of(3)])
})

test('a large change is not kept', () => {
  expect(new RecentChanges().add(new Uint8Array(70_000))).toBeUndefined()
})

test('the release of old or evicted changes leaves later ones intact', () => {
  lower(SNAPSHOT_LIMITS, { recentBytesMax: 128 * 1024 })
  const recent = new RecentChanges()
  const positions = Array.from({ length: 9 }, (_, i) => recent.add(Buffer.alloc(16_000, i))!)
  const last = positions.pop()!
  for (const position of positions) recent.release(position)
  recent.add(Uint8Array.of(9))
  expect(recent.get(last)?.[0]).toBe(8)
})

test('a released chunk is reused, but no chunk is evicted while it may have a reader', () => {
  lower(SNAPSHOT_LIMITS, { recentBytesMax: 128 * 1024 })
  const recent = new RecentChanges()
  const first = recent.add(Uint8Array.of(1))!
  const { buffer } = recent.get(first)!
  recent.release(first)
  const view = recent.get(recent.add(Uint8Array.of(2))!)!
  for (let i = 0; i < 20; i += 1) recent.add(Buffer.alloc(16_000))
  expect([view.buffer === buffer, view[0]]).toEqual([true, 2])
})

test('eviction resumes after a release, and needs no new memory', () => {
  lower(SNAPSHOT_LIMITS, { recentBytesMax: 128 * 1024 })
  const recent = new RecentChanges()
  const [first] = Array.from({ length: 8 }, () => recent.add(Buffer.alloc(16_000))!)
  const { buffer } = recent.get(first!)!
  expect(recent.add(Buffer.alloc(16_000))).toBeUndefined()
  recent.release(first!)
  expect(recent.get(recent.add(Buffer.alloc(16_000))!)?.buffer).toBe(buffer)
})
