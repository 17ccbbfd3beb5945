import { expect, test } from 'vitest'
import { LockTable } from '../../../src/services/locks/table.js'

test('a batch of grants stops at the ceiling, and continues when the ceiling rises', () => {
  const table = new LockTable(10)
  const claims = ['a', 'b', 'c'].map((name, id) => [id, name, 0, false] as const)
  table.receive('uid', 'node', { table: 0, number: 1, isWhole: true, claims, ended: [], above: 0 })
  const tokens = () => table.takeVerdicts('uid').map(([, token]) => token)
  table.decide(12)
  expect(tokens()).toEqual([11, 12])
  table.decide(20)
  expect(tokens()).toEqual([13])
})
