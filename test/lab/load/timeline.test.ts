/** The timeline of a scenario, and the story and cards that follow from it. */
import { describe, expect, it } from 'vitest'
import type { LoadLine, LoadResult } from '../../../src/lab/load/result.js'
import { nodesText } from '../../../src/lab/load/verdicts/format.js'
import { happeningsOf } from '../../../src/lab/load/verdicts/story.js'
import { summaryOf } from '../../../src/lab/load/verdicts/summary.js'
import { Journal } from '../../../src/lab/load/work/journal.js'
import { Ledger } from '../../../src/lab/load/work/ledger.js'
import { measured, result } from './results.js'

/** The test starts at 50 s. After another 10 s, it kills the owner of a unit. */
function crash(line: Partial<LoadLine> = {}, hasMoved = true): LoadResult {
  const [ledger, journal] = [new Ledger([]), new Journal()]
  const [owner, other] = [
    { nodeId: 'node-2', uid: 'a' },
    { nodeId: 'node-0', uid: 'b' },
  ]
  journal.happened({ type: 'unitStarted', unit: 'u', fence: 1, atMs: 51_000, ...owner })
  ledger.add(journal.take())
  ledger.close({ beforeMs: undefined, fromMs: 50_000, toMs: 60_000, endMs: 60_000 })
  ledger.timeline.bounds = { detectionMs: 3500, failoverMs: 5000 }
  ledger.timeline.note('killed', ['node-2'], 60_100)
  ledger.signalled('stood', ['a'], 60_100)
  for (const dueMs of [60_000, 61_000]) {
    journal.begun('bid', dueMs)
    journal.failed('bid', dueMs, 5, 'ERR_SKEIN_UNREACHABLE')
  }
  journal.happened({
    type: 'decided',
    strategy: '',
    decision: '',
    why: '',
    down: [owner],
    atMs: 64_100,
    ...other,
  })
  if (hasMoved) journal.happened({ type: 'unitStarted', unit: 'u', fence: 2, atMs: 66_100, ...other })
  journal.happened({ type: 'joined', atMs: 68_100, nodeId: 'node-2', uid: 'c' })
  if (hasMoved) {
    // The unit returns to the restarted node, which is no part of the failover.
    journal.happened({ type: 'unitStopped', unit: 'u', atMs: 68_500, ...other })
    journal.happened({ type: 'unitStarted', unit: 'u', fence: 3, atMs: 68_600, nodeId: 'node-2', uid: 'c' })
  }
  ledger.add(journal.take())
  const consequences = ledger.close({ beforeMs: undefined, fromMs: 60_000, toMs: 69_000, endMs: 70_100 })
  return result({ scenario: 'crash:1', ...line }, consequences)
}

const cardsOf = (...results: LoadResult[]) =>
  summaryOf(measured(results))
    .answers.filter(({ question }) => question.endsWith(' time'))
    .map(({ answer, isBad }) => [answer, isBad])

describe('a crash', () => {
  it('is told in order, with the nodes that it hit', () => {
    expect(summaryOf(measured([result({}), crash()])).story).toEqual([
      '10.1 s into the test (crash:1), node-2 was killed. 2 calls failed or were lost. Every node detected the failure within 40 ms. node-2 was downed 4 s after the kill. 1 unit of work moved to 1 node, 6 s after the kill. node-2 rejoined 8 s after the kill.',
    ])
  })

  it('gives each row the time of what it describes', () => {
    const timesOf = (one: LoadResult) =>
      Object.fromEntries(happeningsOf(one).map((row) => [row.kind, row.atMs]))
    const others = { fault: 100, failed: 100, downed: 4100, moved: 6100, joined: 8100, rebalanced: 8500 }
    expect(timesOf(crash())).toEqual({ ...others, detected: 140 })
    expect(timesOf(crash({ ok: false, lastMs: null }))).toEqual({ ...others, missed: 10_100 })
  })

  it('has cards with its times beside their bounds', () => {
    expect(cardsOf(crash())).toEqual([
      ['40 ms (bound: 3.5 s)', false],
      ['6 s (over its bound of 5 s)', true],
    ])
  })

  it('shows no time for a wait that never ended', () => {
    expect(cardsOf(crash(), crash({ ok: false, lastMs: null }, false))).toEqual([
      ['Incomplete', true],
      ['Unfinished after 10 s', true],
    ])
  })
})

it('has no story and no such cards without a fault', () => {
  expect([summaryOf(measured([result({})])).story, cardsOf(result({}))]).toEqual([[], []])
})

it('lists nodes as ranges, within a bound', () => {
  const nodes = (count: number, step: number) =>
    Array.from({ length: count }, (_, i) => `node-${990 + step * i}`)
  expect(nodesText(['node-3', ...nodes(20, 1)].reverse())).toBe('node-3, node-990 to node-1009')
  expect(nodesText(nodes(500, 2))).toMatch(/^node-990, .*, node-1008 and 490 more$/)
})
