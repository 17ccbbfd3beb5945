/** T1: when an assignment waits for the wall clock. */
import { expect, test } from 'vitest'
import { UnitTokens } from '../../../src/services/units/allocation/coordinator.js'

const DATE_MS = 1_800_000_000_000
const aheadBy = (seconds: number) =>
  new UnitTokens({ number: DATE_MS / 1000 + seconds, assignmentNumbers: 0 })

test('a term that is a little ahead waits for the date', () => {
  const tokens = aheadBy(3)
  expect(tokens.waitMs(tokens.next('a', DATE_MS), DATE_MS)).toBe(3000)
})

test('a term from a faster clock does not begin to wait as the date catches up', () => {
  const tokens = aheadBy(6)
  const first = tokens.next('a', DATE_MS)
  expect(tokens.waitMs(first, DATE_MS)).toBe(0)
  tokens.use('a', first)
  for (const unit of ['a', 'b'])
    expect(tokens.waitMs(tokens.next(unit, DATE_MS + 2000), DATE_MS + 2000)).toBe(0)
})
