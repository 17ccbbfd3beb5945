/** Fencing tokens rise, and do not run ahead of the clock (T1). */
import { describe, expect, test } from 'vitest'
import { ceilingAbove, floorAfter, floorAt } from '../../../src/services/locks/table-server.js'
import { UnitTokens } from '../../../src/services/units/allocation/coordinator.js'
import { termAt, termOf, termStart } from '../../../src/services/units/allocation/fencing-token.js'
import { START_DATE_MS, testCluster } from '../../support/test-cluster.js'

const DATE_MS = Date.UTC(2027, 0, 1, 0, 0, 0, 400)
const SECOND = termAt(DATE_MS).number

describe('the ceiling of locks', () => {
  test('stays below the first token of a table that starts a millisecond later', () => {
    expect(ceilingAbove(floorAt(DATE_MS), DATE_MS, 0)).toBe(floorAt(DATE_MS + 1) - 1)
  })

  test('waits for a clock that is slightly behind, but not for one that stands still', () => {
    const reached = floorAt(DATE_MS + 100)
    expect(floorAfter(reached, DATE_MS)).toBe(reached)
    expect(ceilingAbove(reached, DATE_MS, 0)).toBeUndefined()
    expect(ceilingAbove(reached, DATE_MS + 100, 100)).toBeGreaterThan(reached)
    expect(ceilingAbove(reached, DATE_MS, 1000)).toBeGreaterThan(reached)
  })

  test('rises at once above the tokens of a clock that is far ahead', () => {
    const reached = floorAt(DATE_MS + 60_000)
    expect(floorAfter(reached, DATE_MS)).toBeGreaterThan(reached)
    expect(ceilingAbove(reached, DATE_MS, 0)).toBeGreaterThan(reached)
  })
})

describe('the tokens of units', () => {
  const tokensOf = (term: number) => new UnitTokens(termStart(term, termAt(DATE_MS)))

  test('stay within the second through ten elections in that second', () => {
    let previous = { term: SECOND, highest: tokensOf(SECOND).highest }
    for (let term = SECOND + 1; term <= SECOND + 10; term++) {
      const tokens = tokensOf(term)
      tokens.continueFrom(previous, DATE_MS)
      const token = tokens.next('job', DATE_MS)
      tokens.use('job', token)
      expect(token).toBeGreaterThan(previous.highest)
      expect([termOf(token), tokens.waitMs(token, DATE_MS)]).toEqual([SECOND, 0])
      previous = { term, highest: tokens.highest }
    }
  })

  test('wait for the date if the previous table is unknown, unless the clocks disagree', () => {
    const waitMs = (term: number) => tokensOf(term).waitMs(tokensOf(term).next('job', DATE_MS), DATE_MS)
    expect([SECOND, SECOND + 2, SECOND + 3600].map(waitMs)).toEqual([0, 1600, 0])
  })

  test('come from the term if another history has raised it', () => {
    const tokens = tokensOf(SECOND + 3600)
    tokens.continueFrom({ term: SECOND, highest: tokensOf(SECOND).highest }, DATE_MS)
    expect(termOf(tokens.next('job', DATE_MS))).toBe(SECOND + 3600)
  })
})

test('quick changes of coordinator take no token ahead of the clock', async () => {
  await using cluster = await testCluster(8)
  const last = cluster.nodes[7]
  const [units, locks]: [number[], number[]] = [[], []]
  for (const node of cluster.nodes) node.singleton('job', ({ fence }) => void units.push(fence))
  await cluster.advanceUntil(() => units.length === 1)
  const sinceMs = cluster.nowMs
  for (const node of cluster.nodes.slice(0, 7)) {
    await cluster.advanceUntil(node.leave())
    const lock = await cluster.advanceUntil(last.lock('x'))
    locks.push(lock.fence)
    void lock.release()
    expect(lock.fence).toBeLessThan(floorAt(START_DATE_MS + cluster.nowMs + 1))
    await cluster.advanceUntil(() => units.length > locks.length)
  }
  for (const tokens of [units, locks]) expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
  const seconds = Math.ceil((cluster.nowMs - sinceMs) / 1000)
  expect(seconds).toBeLessThan(5)
  expect(termOf(units[7] as number) - termOf(units[0] as number)).toBeLessThanOrEqual(seconds + 1)
})
