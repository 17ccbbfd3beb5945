/** The pure rules for retention, holders and replica counts. */
import { expect, test } from 'vitest'
import type { Holding, SnapshotMeta } from '../../../src/services/snapshots/model/backend.js'
import { obsoleteSnapshots } from '../../../src/services/snapshots/model/order.js'
import { isLastFound } from '../../../src/services/snapshots/model/restore-choice.js'
import { copiesMissing, inOrder } from '../../../src/services/snapshots/replication/placement.js'
import { owner } from './store-contract.js'

const mark = (fence: number, version: number): SnapshotMeta => ({
  fence,
  version,
  owner: owner('a', fence),
  from: 0,
  savedAtMs: 0,
})

test('the two newest are kept, and the last one of each of the two owners before', () => {
  const all = [mark(5, 9), mark(5, 8), mark(5, 7), mark(4, 6), mark(4, 5), mark(3, 4), mark(3, 3), mark(2, 2)]
  const gone = new Set(obsoleteSnapshots(all))
  expect(all.filter((one) => !gone.has(one)).map(({ version }) => version)).toEqual([9, 8, 6, 4])
  expect(obsoleteSnapshots(all.slice(0, 2))).toEqual([])
})

test('the latest snapshot is found on an indexed holder, or from a later owner', () => {
  const holding: Holding = { ...mark(3, 5), at: ['a', 'b'] }
  const found = (...given: [string, SnapshotMeta | undefined][]) => isLastFound(holding, new Map(given))
  expect(isLastFound(undefined, new Map())).toBe(true)
  expect(found()).toBe(false)
  expect(found(['a', undefined], ['b', mark(3, 4)])).toBe(false)
  expect(found(['a', undefined], ['b', mark(3, 5)])).toBe(true)
  expect(found(['b', mark(3, 7)])).toBe(true)
  // It may have been away since.
  expect(found(['c', mark(3, 7)])).toBe(false)
  expect(found(['c', mark(4, 1)])).toBe(true)
  expect(found(['a', mark(2, 9)], ['c', mark(2, 9)])).toBe(false)
})

test('copies are missing where there are too few, or all on one host', () => {
  const at = (...hosts: string[]) =>
    hosts.map((host, i) => ({ nodeId: `${host}${i}`, address: { host, port: i } }))
  const missing = (taken: string, all: string) => copiesMissing(at(...taken), at(...all), 3)
  expect(missing('x', 'x')).toBe(0)
  expect(missing('x', 'xyz')).toBe(2)
  expect(missing('xyz', 'xyzw')).toBe(0)
  expect(missing('xxx', 'xxxx')).toBe(0)
  expect(missing('xxx', 'xxxy')).toBe(1)
  expect(missing('xxy', 'xxyz')).toBe(1)
  // Each of the other hosts once, before any of them twice, and that of the owner last.
  const first = inOrder('job', at(...'xxyyz'), at('x')).map(({ address }) => address.host)
  expect(new Set(first.slice(0, 2))).toEqual(new Set(['y', 'z']))
  expect(first).toHaveLength(5)
})
