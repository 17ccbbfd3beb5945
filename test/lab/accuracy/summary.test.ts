import { describe, expect, it } from 'vitest'
import { resultJson } from '../../../src/lab/accuracy/result-json.js'
import { rateCompared, settingAtRate, timeAtRate } from '../../../src/lab/accuracy/summary/curve.js'
import {
  caseText,
  falsePositivesText,
  shareText,
  timeText,
} from '../../../src/lab/accuracy/summary/format.js'
import { panelsOf } from '../../../src/lab/accuracy/summary/panel.js'
import { atHealthy, pool } from '../../../src/lab/accuracy/summary/pool.js'
import { RESULTS, result } from './fixed-results.js'

describe('a line of JSON', () => {
  it('starts with the required fields in order, with null for missing values', () => {
    const line = resultJson({ ...result({ mistakes: 0 }), threshold: Number.NaN })
    expect(Object.keys(JSON.parse(line)).slice(0, 12)).toEqual([
      'scenario',
      'engine',
      'detector',
      'threshold',
      'level',
      'mistakesPerNodeDay',
      'mistakesUpper95',
      'tdP50Ms',
      'tdP99Ms',
      'tmMeanMs',
      'pA',
      'bytesPerNodeSecond',
    ])
    expect(JSON.parse(line)).toMatchObject({ threshold: null, tmMeanMs: null })
  })

  it('rounds numbers without losing precision near 1', () => {
    expect(resultJson({ ...result({ mistakes: 1 }), threshold: 0.93 })).toContain('"threshold":0.93,')
    const line = JSON.parse(resultJson(result({ mistakes: 1, pA: 0.999999876543, tdP50Ms: 1234.56789 })))
    expect(line).toMatchObject({ pA: 0.99999987654, tdP50Ms: 1234.6 })
  })
})

describe('pooled results', () => {
  it('add up false positives and time, and average the rest by time', () => {
    const both = pool([
      result({ mistakes: 10, nodeDays: 10, bytesPerNodeSecond: 10 }),
      result({ mistakes: 0, mistakesPerNodeDay: 0, nodeDays: 30, bytesPerNodeSecond: 50 }),
    ])
    expect(both).toMatchObject({
      mistakes: 10,
      nodeDays: 40,
      mistakesPerNodeDay: 0.25,
      bytesPerNodeSecond: 40,
    })
    expect(both.mistakesUpper95).toBeCloseTo(13 / 40)
  })

  it('without a false positive have the bound of the whole time', () => {
    const clean = result({ mistakes: 0, nodeDays: 10 })
    expect(pool([clean, clean, clean]).mistakesUpper95).toBeCloseTo(0.1)
  })

  it('have the faults and message rates of all results', () => {
    const both = pool([
      result({ mistakes: 0, faults: 4, undetected: 0, messagesPerNodeSecond: 10 }),
      result({ mistakes: 0, faults: 4, undetected: 3, messagesPerNodeSecond: 30 }),
    ])
    expect(both).toMatchObject({ faults: 8, undetected: 3, messagesPerNodeSecond: 20 })
  })

  it('have the detection times of all crashes', () => {
    const both = pool([result({ mistakes: 0 }, 100), result({ mistakes: 0 }, 10_000)])
    expect(both.tdQuantilesMs?.[0]).toBe(50)
    expect(both.tdP50Ms).toBeGreaterThan(100)
    expect(both.tdQuantilesMs?.[100]).toBe(15_000)
  })

  it('can be restricted to healthy observers', () => {
    const all = result({ mistakes: 50, mistakesAtHealthy: 0 })
    expect(atHealthy(all)).toMatchObject({ mistakesPerNodeDay: 0, mistakesUpper95: 0.3 })
  })
})

describe('comparison at an equal false-positive rate', () => {
  const settings = [
    result({ mistakes: 1000 }, 1000),
    result({ mistakes: 1 }, 4000),
    result({ mistakes: 0 }, 9000),
  ]

  it('interpolates between two settings', () => {
    // From 100 a day to 0.1 in 3 s: 1 a day is two thirds of the way.
    expect(timeAtRate(settings, 1).ms).toBeCloseTo(3000)
    expect(settingAtRate(settings, 1)).toBe(settings[1])
  })

  it('has no result if no setting demonstrably reaches the rate', () => {
    expect(timeAtRate(settings.slice(0, 1), 1).ms).toBeNaN()
    expect(timeAtRate([result({ mistakes: 0, mistakesUpper95: 3 })], 1).ms).toBeNaN()
  })

  it('uses one per day, or the lowest power of ten that half of the detectors reach', () => {
    const reaching = (mistakes: number) => [result({ mistakes })]
    expect(rateCompared([reaching(1), reaching(2), reaching(5000)])).toBe(1)
    expect(rateCompared([reaching(1), reaching(400), reaching(5000)])).toBe(100)
    expect(rateCompared([])).toBe(1)
  })
})

describe('panels', () => {
  it('separate cases, pool grids and exclude ablations', () => {
    const names = panelsOf(RESULTS).map((panel) => [
      panel.scenario.id,
      panel.engine,
      panel.case,
      panel.series.length,
    ])
    expect(names).toEqual([
      ['S0', 'A', '', 2],
      ['S3', 'A', 'loss 0.01', 1],
      ['S3', 'A', 'loss 0.1', 1],
      ['S7', 'B', '', 2],
      ['S12', 'B', '', 2],
      ['S12', 'C', '', 1],
    ])
  })
})

it('formats numbers with a useful precision', () => {
  expect([0.1234, 45.678, 999, 1234, 65_432, 3e6].map(timeText)).toEqual([
    '0.123 ms',
    '45.7 ms',
    '999 ms',
    '1.23 s',
    '65.4 s',
    '50 min',
  ])
  expect([1, 0.99, 0.999987, 0.5, Number.NaN].map(shareText)).toEqual([
    '100 %',
    '99.0 %',
    '99.9987 %',
    '50 %',
    '–',
  ])
  expect(falsePositivesText(result({ mistakes: 0 }))).toBe('< 0.3')
  expect(caseText({ intervalMs: 200, loss: 0.1, carrier: 'stream' })).toBe(
    'interval 200 ms, loss 0.1, stream',
  )
})
