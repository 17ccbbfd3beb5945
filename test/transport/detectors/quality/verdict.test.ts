import { describe, expect, it } from 'vitest'
import { falseVerdictsPerDay } from '../../../../src/transport/detectors/quality/verdict.js'

const link = { mistakesPerDay: 10, stallsPerDay: 0, mistakenShare: 0.01 }

describe('false verdicts', () => {
  it('equal the false positives of a single observer', () => {
    expect(falseVerdictsPerDay(link, 1, 'quorum')).toBeCloseTo(10, 12)
    expect(falseVerdictsPerDay(link, 1, 'any')).toBeCloseTo(10, 12)
  })

  it('of a quorum combine common causes and coincidences', () => {
    // Two of three: 10 * (0.1 + 0.9 * 3 * 2 * 0.01)
    expect(falseVerdictsPerDay(link, 3, 'quorum')).toBeCloseTo(1.54, 12)
    // Three of five: 10 * (0.1 + 0.9 * 5 * 6 * 0.01^2)
    expect(falseVerdictsPerDay(link, 5, 'quorum')).toBeCloseTo(1.027, 12)
  })

  it('from subject pauses do not depend on the observer count', () => {
    const stalling = { mistakesPerDay: 0, stallsPerDay: 3, mistakenShare: 0 }
    expect(falseVerdictsPerDay(stalling, 10, 'quorum')).toBe(3)
  })

  it('grow with the observer count under the any policy', () => {
    // 10 * (0.1 + 0.9 * 5)
    expect(falseVerdictsPerDay(link, 5, 'any')).toBeCloseTo(46, 12)
  })
})
