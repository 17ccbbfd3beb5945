import { describe, expect, it } from 'vitest'
import { detectionFigures } from '../../../src/lab/accuracy/figures.js'
import type { AccuracyResult } from '../../../src/lab/accuracy/result.js'
import { timeAtRate } from '../../../src/lab/accuracy/summary/curve.js'
import { atRateText, withinText } from '../../../src/lab/accuracy/summary/format.js'
import { panelsOf } from '../../../src/lab/accuracy/summary/panel.js'
import { atBudget, bestAtBudget, standingsOf, winnerOf } from '../../../src/lab/accuracy/summary/standing.js'
import { result } from './fixed-results.js'

/** False positives in ten days at 1, 2, 4, .. times `firstMs`. */
const curve = (mistakes: readonly number[], firstMs = 1000, own: Partial<AccuracyResult> = {}) =>
  mistakes.map((count, i) => result({ mistakes: count, isDefault: i === 0, ...own }, firstMs * 2 ** i))

describe('the detection time at one false positive per day', () => {
  it.each([
    ['between two settings', [1000, 1], '1.67 s', '1–2 s'],
    ['around settings that may be either', [1000, 12, 9, 0], '3.27 s', '1–8 s'],
    ['at the fast end of the sweep', [1, 0], '<= 1 s', '<= 1 s'],
    ['beyond its slow end', [1000, 100], '> 2 s', '> 2 s'],
    ['reached, but not for sure', [1000, 10], '2 s', '> 1 s'],
  ])('is formatted if %s', (_, mistakes, text, within) => {
    const time = timeAtRate(curve(mistakes), 1)
    expect([atRateText(time), withinText(time)]).toEqual([text, within])
  })
})

describe('the star of a replayed detector', () => {
  const stars = (...results: AccuracyResult[][]) =>
    standingsOf(panelsOf(results.flat())[0]!).flatMap(({ isWinner, series }) =>
      isWinner ? series.detector : [],
    )
  const fixed = curve([1000, 1])

  it('requires an interval below all others', () => {
    expect(stars(fixed, curve([1000, 1], 3000, { detector: 'b' }))).toEqual(['fixed'])
  })

  it('is withheld for overlapping or open intervals, and for a single detector', () => {
    expect(stars(fixed, curve([1000, 1], 1900, { detector: 'b' }))).toEqual([])
    expect(stars(fixed, curve([1, 0], 3000, { detector: 'b' }))).toEqual([])
    expect(stars(fixed)).toEqual([])
  })

  it('requires a win at every plausible comparison rate', () => {
    const other = curve([10_000, 50, 50, 50, 1], 1000, { detector: 'b' })
    const never = curve([10_000, 50], 1000, { detector: 'c' })
    expect(stars(curve([10_000, 1]), other, never)).toEqual(['fixed'])
    expect(stars(curve([10_000, 1]), curve([10_000, 50, 50, 50, 9], 1000, { detector: 'b' }), never)).toEqual(
      [],
    )
  })

  it('is withheld if the other sweep merely ended too early', () => {
    const short = curve([1000, 100], 5000, { detector: 'b', mistakesAtEqualTime: { 9.5: [100] } })
    expect(stars(curve([1000, 100, 1], 5000), short)).toEqual([])
  })

  it('uses the best settings of each detector', () => {
    const usual = curve([1000, 1], 3000, { detector: 'b', settings: { window: 1 } })
    const tuned = curve([1000, 1], 300, { detector: 'b', settings: { window: 2 }, isDefault: false })
    expect(stars(fixed, usual, tuned)).toEqual(['b'])
  })
})

describe('whole protocols', () => {
  const simulated = (detector: string, ms: number, mistakes = 0, own: Partial<AccuracyResult> = {}) => {
    const detected = { faults: 9, undetected: 0, tdMeanLowerMs: 0.9 * ms, tdMeanUpperMs: 1.1 * ms }
    return result({ engine: 'B', detector, mistakes, isAtBudget: true, ...detected, ...own }, ms)
  }
  const star = (...results: AccuracyResult[]) => winnerOf(panelsOf(results)[0]!)?.detector

  it('win if significantly better in one metric and worse in none', () => {
    expect(star(simulated('a', 100), simulated('b', 200))).toBe('a')
    expect(star(simulated('a', 100), simulated('b', 110, 100))).toBe('a')
    expect(star(simulated('a', 100), simulated('b', 110))).toBeUndefined()
    expect(star(simulated('a', 100, 100), simulated('b', 200))).toBeUndefined()
  })

  it('do not win by few false positives if they leave faults undetected', () => {
    expect(star(simulated('a', Number.NaN, 0, { undetected: 9 }), simulated('b', 200, 100))).toBeUndefined()
    expect(star(simulated('a', Number.NaN, 0, { undetected: 9 }), simulated('b', 200))).toBe('b')
  })

  it('beat one that detects only some faults if they are faster than its fastest detection', () => {
    const some = (ms: number) =>
      result({
        engine: 'B',
        detector: 'b',
        mistakes: 0,
        isAtBudget: true,
        ...detectionFigures([[ms], [Infinity], [Infinity]]),
      })
    expect(star(simulated('a', 100), some(200))).toBe('a')
    expect(star(simulated('a', 100), some(50))).toBeUndefined()
  })

  it('are compared only at an equal message rate, with all their tunings', () => {
    const hasty = simulated('b', 10, 0, { isAtBudget: false, isDefault: true })
    expect(star(simulated('a', 100), simulated('b', 200), hasty)).toBe('a')
    expect(star(simulated('a', 100), hasty)).toBeUndefined()
    const tuned = simulated('b', 50, 0, { settings: { suspicion: 2 } })
    expect(star(simulated('a', 100), simulated('b', 200), hasty, tuned)).toBe('b')
    const [series] = panelsOf([simulated('b', 200), hasty, tuned])[0]!.series
    expect([atBudget(series!)?.tdMeanMs, bestAtBudget(series!)]).toEqual([200, tuned])
  })
})
