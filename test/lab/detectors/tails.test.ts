/** The distributions under the detectors, against values computed with 50 digits. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { normalTailInverse, normalTailLn } from '../../../src/lab/detectors/phi-normal.js'
import { inverseShape, lnGamma } from '../../../src/lab/detectors/weibull.js'

function expectClose(actual: number, expected: number, relative: number): void {
  expect(Math.abs(actual - expected)).toBeLessThanOrEqual(relative * Math.abs(expected))
}

describe('the normal tail', () => {
  it.each([
    [-8, -6.220960574271786e-16],
    [-1, -0.17275377902344988],
    [0, -Math.LN2],
    [0.5, -1.1759117615936185],
    [2, -3.783184333682032],
    [2.999, -6.6044435875705805],
    [3, -6.607726221510349],
    [5, -15.064998393988725],
    [38, -726.5572160188201],
    [1000, -500007.82669481216],
  ])('beyond %d deviations has the logarithm %d', (z, ln) => {
    expectClose(normalTailLn(z), ln, 1e-13)
  })

  it.each([
    [0.1, -0.8215316028830921],
    [1, 1.2815515655446006],
    [8, 5.612001244174789],
    [16, 8.222082216130435],
    [300, 37.0470962993612],
    [1000, 67.78568559660262],
  ])('reaches phi %d at %d deviations', (phi, z) => {
    expectClose(normalTailInverse(phi), z, 1e-13)
  })

  it('and its inverse undo each other', () => {
    fc.assert(
      fc.property(fc.double({ min: 1e-6, max: 1e6, noNaN: true }), (phi) => {
        expectClose(-normalTailLn(normalTailInverse(phi)) / Math.LN10, phi, 1e-9)
      }),
    )
  })
})

describe('the shape of a Weibull distribution', () => {
  it.each([
    [0.5, Math.sqrt(Math.PI)],
    [1, 1],
    [1.5, Math.sqrt(Math.PI) / 2],
    [10, 362_880],
    [15, 87_178_291_200],
  ])('uses gamma(%d) = %d', (x, gamma) => {
    expect(lnGamma(x)).toBeCloseTo(Math.log(gamma), 12)
  })

  it('is recovered from the coefficient of variation', () => {
    fc.assert(
      fc.property(fc.double({ min: 0.2, max: 1e4, noNaN: true }), (shape) => {
        const x = 1 / shape
        const variation = Math.sqrt(Math.expm1(lnGamma(1 + 2 * x) - 2 * lnGamma(1 + x)))
        expectClose(1 / inverseShape(variation), shape, 1e-4)
      }),
    )
  })
})
