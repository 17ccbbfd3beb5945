import { expect, test } from 'vitest'
import { SeekPlan } from '../../../src/services/storage/database.js'
import type { Table } from '../../../src/services/storage/level-manifest.js'

function table(number: number, level: number, smallest: string, largest: string, bytes = 2 ** 21): Table {
  return { number, level, smallest, largest, bytes, start: `${level} ${smallest}` }
}

const planFor = (...keys: string[]) => new SeekPlan(keys, new Set(keys))
const after = (key: string) => ({ key: `${key}\0\xff`, isScan: false })

test('a plan follows a tombstone down to its value, and later tables do not prolong it', () => {
  const values = table(1, 3, 'a', 'm')
  const plan = planFor('c')
  expect(plan.next([values, table(2, 0, 'b', 'z')])).toEqual(after('c'))
  expect(plan.next([values, table(2, 0, 'b', 'z'), table(3, 0, 'a', 'z')])).toEqual(after('c'))
  expect(plan.next([values, table(4, 2, 'b', 'z'), table(5, 0, 'a', 'z')])).toEqual(after('c'))
  expect(plan.next([table(6, 3, 'a', 'z'), table(7, 1, 'a', 'z'), table(8, 0, 'a', 'z')])).toBeUndefined()
  expect(plan.keysLeft).toEqual([])
})

test('upper levels are merged first', () => {
  const tables = [table(1, 3, 'a', 'z'), table(2, 2, 'a', 'f'), table(3, 1, 'm', 'p')]
  expect(planFor('c', 'n').next(tables)).toEqual(after('n'))
})

test('the last key of a table is reached through another key that both tables cover', () => {
  const tables = [table(1, 2, 'd', 'm'), table(2, 1, 'a', 'k')]
  expect(planFor('k').next(tables)).toEqual(after('d'))
})

test.each([
  ['a large value is scanned', table(1, 2, 'c', 'c'), 'z', { key: 'c', isScan: true }],
  ['a small value is left', table(1, 2, 'c', 'c', 500), 'z', undefined],
  ['a value under the last tombstone is left', table(1, 2, 'c', 'c'), 'c', undefined],
])('alone in its table, %s', (_, values, lastTombstone, expected) => {
  const tables = [values, table(2, 1, 'a', lastTombstone)]
  const plan = planFor('c')
  expect(plan.next(tables)).toEqual(expected)
  expect(plan.keysLeft).toEqual(['c'])
})

test('a large value that was overwritten is left, because a scan stops before it', () => {
  const plan = new SeekPlan(['c'], new Set())
  expect([plan.next([table(1, 2, 'c', 'c'), table(2, 1, 'a', 'z')]), plan.keysLeft]).toEqual([
    undefined,
    ['c'],
  ])
})
