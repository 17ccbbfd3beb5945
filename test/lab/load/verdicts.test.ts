/** The limits, verdict and summary of a load test. */
import { describe, expect, it } from 'vitest'
import { adviceFor } from '../../../src/lab/load/capacity.js'
import { byMachine } from '../../../src/lab/load/machines/shared-cores.js'
import { readScenarios } from '../../../src/lab/load/scenarios.js'
import { checkLimits, limitLines, readLimit } from '../../../src/lab/load/verdicts/limits.js'
import { summaryOf } from '../../../src/lab/load/verdicts/summary.js'
import { CUT, measured, result } from './results.js'

const scenarios = readScenarios('partition:6|2:30s,loss:0.5%,crash:2')
const MEASURABLE = { scenarios, flows: ['bid'], hasProgram: true }
/** The test was aborted before the crash scenario. */
const RESULTS = [result({}), CUT, result({ scenario: 'loss:0.5%', lastMs: null })]

const verdictsOf = (text: string) =>
  checkLimits([readLimit(text, MEASURABLE)], [{ nodes: 8, scenarios }], RESULTS)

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
    ['partition.work.copiesPerUpdate<1.5', [true]],
    ['partition.work.messagesByType.initJoin<20', [false]],
    ['partition.work.entriesByKind.presences==0', [true]],
    ['*.ok==true', [true, true, true, false]],
    ['*.before.failed==0', [true, false, false]],
  ])('%s evaluates to %j', (text, holds) => {
    expect(verdictsOf(text).map((verdict) => verdict.holds)).toEqual(holds)
  })

  it.each([
    'loss:0.5%.lastMs<2000',
    'crash.lastMs<2000',
    'form.work.steps<10',
    'partition.counts.misspelt==0',
    'form.flows.other.after.lost!=1',
  ])('%s fails because it was not measured', (text) => {
    expect(verdictsOf(text)).toMatchObject([{ value: null, holds: false }])
  })

  it.each([
    ['crash.lastMs<2s', 'a number without a unit'],
    ['pause.lastMs<1', 'begin with one of form, partition, loss, crash or *'],
    ['crash.lastms<1', 'Did you mean lastMs?'],
    ['crash.work.step<1', 'Did you mean work.steps?'],
    ['crash.noticedMs<1', 'requires --traffic or --program'],
    ['crash.counts.x<1', "Unknown metric 'counts.x'"],
  ])('%s is refused', (text, why) => {
    expect(() => readLimit(text, { scenarios, flows: [], hasProgram: false })).toThrow(why)
  })

  it('is read from each non-comment line of a file', () => {
    expect(limitLines('# ours\n\n a<1 # why\nb<2')).toEqual([
      [3, 'a<1'],
      [4, 'b<2'],
    ])
  })
})

describe('the summary', () => {
  it('passes only if the test completed, converged and met all limits', () => {
    const passes = (...given: Parameters<typeof measured>) => summaryOf(measured(...given)).hasPassed
    expect(passes([CUT])).toBe(true)
    expect(passes([result({ ok: false })])).toBe(false)
    expect(passes([CUT], { verdicts: verdictsOf('partition.downed==0') })).toBe(false)
    expect(passes([], { breakdown: 'interrupted' })).toBe(false)
  })

  it('reports the impact on calls and the downed members', () => {
    const [noticed, downed] = summaryOf(measured([result({}), CUT])).answers
    expect(noticed).toMatchObject({ answer: 'Late or failed calls for 30 s', isBad: true })
    expect(downed!.details).toEqual([
      'partition:6|2:30s: node-6, node-7 downed by node-0 after 24 s; 2 still running at the time, all rejoined after 31 s',
    ])
  })

  it('reports an overload with measurements instead of a forecast', () => {
    const machine = { descriptors: 1, memoryMiB: 1, cores: 2 }
    const late = result({ nodes: 1000, loopLagP99Ms: 2000 })
    expect(adviceFor(result({ loopLagP99Ms: 500 }), 500, [machine])).toBeUndefined()
    const advice = adviceFor(late, 500, [machine])
    expect(advice).toMatchObject({
      text: expect.stringMatching(/^Event loop lag was 2000 ms.*more machines \(--hosts\)\.$/),
    })
    const { answers } = summaryOf(measured([result({ nodes: 200 }), { ...late, advice }]))
    expect(answers.at(-1)!.answer).toBe('Between 200 and 1,000 nodes')
  })

  it('claims no scaling limit unless the nodes used up the CPU', () => {
    const blocked = { ...result({ loopLagP99Ms: 2000 }), coresUsed: 1.1 }
    const advice = adviceFor(blocked, 500, [{ descriptors: 1, memoryMiB: 1, cores: 2 }])
    for (const troubled of [{ ...blocked, advice }, result({ ok: false })])
      expect(summaryOf(measured([troubled])).answers.at(-1)!.answer).toBe('Not determined')
  })

  it('names the size that a scale-out reached', () => {
    const { answers } = summaryOf(measured([result({ nodes: 1000 }, { size: 11 })]))
    expect(answers.at(-1)!.answer).toBe('Not reached at 1,000 nodes')
  })

  it('counts cores that hosts share once', () => {
    const host = (id: string, own: number, cores: number) => ({
      capacity: { descriptors: 1, memoryMiB: 1, cores: own },
      hardware: { id, cores },
    })
    const shared = byMachine(new Array(4).fill(host('a', 2, 2)))
    expect(adviceFor(result({ nodes: 1000, loopLagP99Ms: 2000 }), 500, shared)?.text).toContain(
      'used 2 of 2 cores',
    )
    const apart = byMachine([host('a', 2, 16), host('b', 4, 4), host('a', 2, 16)])
    expect(apart.map(({ cores }) => cores)).toEqual([4, 4])
  })
})

describe('the headline', () => {
  it('says if a test passed without calls', () => {
    expect(summaryOf(measured([result({})])).verdict).toMatch(/^Passed: .*calls were not tested/)
    expect(summaryOf(measured([result({}), CUT])).verdict).not.toContain('not tested')
  })

  it('states failures that do not fail the test', () => {
    const { verdict } = summaryOf(measured([result({ falseUnreachable: 1 }), { ...CUT, isPartial: true }]))
    expect(verdict).toMatch(
      /^Passed with warnings: 20 of 20,000 calls failed; .*unreachable in cluster formation; too few nodes/,
    )
  })

  it('names the limits that failed before any other failure', () => {
    const check = { scenario: 'form', size: 8, value: 1234, holds: false }
    const verdicts = [
      { ...check, limit: 'form.views<2000', holds: true },
      { ...check, limit: 'form.lastMs<5' },
    ]
    expect(
      summaryOf(measured([result({ ok: false })], { verdicts, breakdown: 'a timeout' })).verdict,
    ).toMatch(
      /^Failed: form.lastMs<5 was not met in cluster formation \(1,234\); 1 of 2 limit checks failed; the test was aborted/,
    )
  })

  it('tells an owner that resumed after a pause from a second start', () => {
    const verdictOf = (doubleStarts: number) =>
      summaryOf(measured([result({}, { units: { ...CUT.units!, ownersMax: 2, doubleStarts } })])).verdict
    expect(verdictOf(0)).toMatch(/^Passed with warnings: a paused owner resumed .*held back its messages/)
    expect(verdictOf(1)).toMatch(/^Passed with warnings: a unit had two owners in cluster formation; calls/)
  })

  it('warns of a fault that stopped no owner of a unit', () => {
    const judged = (scenario: string, ownersStopped: number) =>
      summaryOf(measured([result({ scenario }, { units: { ...CUT.units!, ownersMax: 1, ownersStopped } })]))
    expect(judged('crash:1', 0)).toMatchObject({
      verdict: expect.stringContaining('no node that runs units was stopped in crash:1'),
      notes: [expect.stringContaining('crash:1@worker')],
    })
    expect([judged('crash:1@worker', 1), judged('add:1', 0)]).toMatchObject([{ notes: [] }, { notes: [] }])
  })

  it('fails a flow only if it succeeded in no scenario of a cluster', () => {
    const failing = { ...CUT.users!.after, failed: 9000, lost: 1000 }
    const broken = { ...CUT, users: { ...CUT.users!, flows: { bid: { during: failing, after: failing } } } }
    expect(summaryOf(measured([CUT, broken])).hasPassed).toBe(true)
    expect(summaryOf(measured([CUT, { ...broken, size: 16 }])).verdict).toMatch(
      /^Failed: flow "bid" had no successful call at 16 nodes/,
    )
  })

  it('fails a flow that made no call', () => {
    expect(summaryOf(measured([CUT], { flows: { rare: '' } })).verdict).toMatch(
      /^Failed: flow "rare".*none was due/,
    )
  })
})

it('takes the cost per node only from scenarios that delivered measurements', () => {
  const unmeasured = result({ scenario: 'quiet', cpuMsPerNodeSecond: Number.NaN })
  expect(summaryOf(measured([unmeasured])).answers[2]!.answer).toBe('Not measured')
  expect(summaryOf(measured([result({}), unmeasured])).answers[2]!.answer).toBe('0.2 % of a core, 2 MiB')
})
