/** Limits hold only where they were measured to, and the summary says what decides. */
import { describe, expect, it } from 'vitest'
import { adviceFor } from '../../../src/lab/load/capacity.js'
import { byMachine } from '../../../src/lab/load/machines/shared-cores.js'
import { readScenarios } from '../../../src/lab/load/scenarios.js'
import { judge, limitLines, readLimit } from '../../../src/lab/load/verdicts/limits.js'
import { summaryOf } from '../../../src/lab/load/verdicts/summary.js'
import { CUT, measured, result } from './results.js'

const scenarios = readScenarios('partition:6|2:30s,loss:0.5%,crash:2')
const MEASURABLE = { scenarios, flows: ['bid'], hasProgram: true }
/** The test has broken off before the crash. */
const RESULTS = [result({}), CUT, result({ scenario: 'loss:0.5%', lastMs: null })]

const verdictsOf = (text: string) => judge([readLimit(text, MEASURABLE)], [{ nodes: 8, scenarios }], RESULTS)

describe('a limit', () => {
  it.each([
    ['form.lastMs<41', [true]],
    ['form.lastMs < 40', [false]],
    ["'form.lastMs<=40'", [true]],
    ['form.overloaded=false', [true]],
    ['partition.downed==0', [false]],
    ['partition:6|2:30s.flows.bid.during.p99Ms>20000.5', [true]],
    ['partition.units.ownersMax!=1', [false]],
    ['partition.counts.pricesFallen==0', [true]],
    ['*.ok==true', [true, true, true, false]],
    ['*.before.failed==0', [true, false, false]],
  ])('%s comes to %j', (text, holds) => {
    expect(verdictsOf(text).map((verdict) => verdict.holds)).toEqual(holds)
  })

  it.each([
    'loss:0.5%.lastMs<2000',
    'crash.lastMs<2000',
    'partition.counts.misspelt==0',
    'form.flows.other.after.lost!=1',
  ])('%s does not hold, since it was not measured', (text) => {
    expect(verdictsOf(text)).toMatchObject([{ value: null, holds: false }])
  })

  it.each([
    ['crash.lastMs<2s', 'a number without a unit'],
    ['pause.lastMs<1', 'begin with one of form, partition, loss, crash or *'],
    ['crash.lastms<1', 'is lastMs meant?'],
    ['crash.noticedMs<1', 'give --traffic or --program'],
    ['crash.counts.x<1', "there is no figure 'counts.x'"],
  ])('%s is refused', (text, why) => {
    expect(() => readLimit(text, { scenarios, flows: [], hasProgram: false })).toThrow(why)
  })

  it('stands on a line of its own in a file', () => {
    expect(limitLines('# ours\n\n a<1 # why\nb<2')).toEqual([
      [3, 'a<1'],
      [4, 'b<2'],
    ])
  })
})

describe('the summary', () => {
  it('passes only with one view each, all limits, and an end', () => {
    const passes = (...given: Parameters<typeof measured>) => summaryOf(measured(...given)).hasPassed
    expect(passes([CUT])).toBe(true)
    expect(passes([result({ ok: false })])).toBe(false)
    expect(passes([CUT], { verdicts: verdictsOf('partition.downed==0') })).toBe(false)
    expect(passes([], { breakdown: 'interrupted' })).toBe(false)
  })

  it('says what users noticed, and who was downed', () => {
    const [noticed, downed] = summaryOf(measured([result({}), CUT])).answers
    expect(noticed).toMatchObject({ answer: '30 s, in partition:6|2:30s', isBad: true })
    expect(downed!.details).toEqual([
      'partition:6|2:30s: node-6, node-7 downed by node-0 after 24 s; 2 of them ran, all were back after 31 s',
    ])
  })

  it('says where the machine gives way, and what it would take', () => {
    const machine = { descriptors: 1, memoryMiB: 1, cores: 2 }
    const late = result({ nodes: 1000, loopLagP99Ms: 2000 })
    expect(adviceFor(result({ loopLagP99Ms: 500 }), 500, [machine])).toBeUndefined()
    const advice = adviceFor(late, 500, [machine])
    expect(advice).toMatchObject({
      nodesMax: 500,
      coresNeeded: 8,
      text: expect.stringContaining('--hosts 4'),
    })
    const { answers } = summaryOf(measured([result({ nodes: 200 }), { ...late, advice }]))
    expect(answers.at(-1)!.answer).toBe('Between 200 and 1,000 nodes')
  })

  it('counts cores that hosts share once', () => {
    const host = (id: string, own: number, cores: number) => ({
      capacity: { descriptors: 1, memoryMiB: 1, cores: own },
      hardware: { id, cores },
    })
    const shared = byMachine(new Array(4).fill(host('a', 2, 2)))
    expect(adviceFor(result({ nodes: 1000, loopLagP99Ms: 2000 }), 500, shared)?.text).toContain(
      '2 cores answer for about 500 nodes; 1000 take about 8 cores, on 4 such machines',
    )
    const apart = byMachine([host('a', 2, 16), host('b', 4, 4), host('a', 2, 16)])
    expect(apart.map(({ cores }) => cores)).toEqual([4, 4])
  })
})
