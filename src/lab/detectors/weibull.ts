/** A phi accrual detector that assumes Weibull-distributed intervals. */
import { INTERVAL_MS_MIN, IntervalDetector } from '../../transport/detectors/interval-detector.js'
import { SampleWindow } from '../../transport/detectors/sample-window.js'
import type { PhiNormalOptions } from './phi-normal.js'

const DEVIATION_MS_MIN = 0.1

/**
 * Implements Liu, Wu, Wu, Dong, Zhao and Wen, "A Weibull distribution accrual failure detector for cloud
 * computing" (2017): `phi = (t / scale)^shape / ln 10`. It fits shape and scale by the method of moments. A
 * maximum-likelihood fit would scan the window on every heartbeat and is sensitive to bursts.
 */
export class WeibullDetector extends IntervalDetector {
  private readonly intervals: SampleWindow
  private scaleMs = 0
  /** 1 / shape. */
  private reciprocalShape = 0

  constructor(private readonly options: PhiNormalOptions) {
    super(options.learnOutages ?? false)
    this.intervals = new SampleWindow(options.windowSize)
    this.intervals.addExpected(options.expectedIntervalMs)
    this.fit()
  }

  protected learn(intervalMs: number): void {
    this.intervals.add(intervalMs)
    this.fit()
  }

  protected levelAfter(silentMs: number): number {
    return Math.min((silentMs / this.scaleMs) ** (1 / this.reciprocalShape) / Math.LN10, Number.MAX_VALUE)
  }

  protected suspectAfterMs(): number {
    return this.scaleMs * (this.options.phiThreshold * Math.LN10) ** this.reciprocalShape
  }

  private fit(): void {
    const meanMs = Math.max(this.intervals.mean, INTERVAL_MS_MIN)
    this.reciprocalShape = inverseShape(this.intervals.deviation(DEVIATION_MS_MIN) / meanMs)
    this.scaleMs = meanMs / Math.exp(lnGamma(1 + this.reciprocalShape))
  }
}

// The shape of a Weibull distribution from its coefficient of variation (deviation / mean). The relation has
// no closed-form inverse, and the detector needs it for every sample. So it is solved once for a table, and
// then interpolated.

const HALF_LN_2PI = Math.log(2 * Math.PI) / 2
/** From this argument on, the terms of Stirling's series below reach full precision. */
const STIRLING_FROM = 12
const BISECTIONS = 25

/** The table covers variations from 6e-6 to 148, more than a window of 20,000 samples can produce. */
const LN_FROM = -12
const LN_TO = 5
/** Table entries per unit of the logarithm. Linear interpolation is then accurate to 4 digits. */
const DENSITY = 32

let table: Float64Array | undefined

/** Computes `ln gamma(x)` for `x > 0`, using `gamma(x + 1) = x gamma(x)` to reach `STIRLING_FROM`. */
export function lnGamma(x: number): number {
  let product = 1
  while (x < STIRLING_FROM) {
    product *= x
    x += 1
  }
  const inverse = 1 / x
  const square = inverse * inverse
  const series =
    inverse * (1 / 12 - square * (1 / 360 - square * (1 / 1260 - square * (1 / 1680 - square / 1188))))
  return (x - 0.5) * Math.log(x) - x + HALF_LN_2PI + series - Math.log(product)
}

/** Returns `1 / shape` for a coefficient of variation. Builds the table on first use. */
export function inverseShape(variation: number): number {
  table ??= makeTable()
  const position = (Math.min(LN_TO, Math.max(LN_FROM, Math.log(variation))) - LN_FROM) * DENSITY
  const index = Math.min(Math.floor(position), table.length - 2)
  const below = table[index]!
  return Math.exp(below + (position - index) * (table[index + 1]! - below))
}

/**
 * For each variation the `ln x` at which `gamma(1 + 2x) / gamma(1 + x)^2 = 1 + variation^2`, by bisection,
 * since the left side rises with `x`. It starts at `x = variation sqrt(6) / pi`, the limit for small ones,
 * and never rises twice as fast as the variation.
 */
function makeTable(): Float64Array {
  const entries = new Float64Array((LN_TO - LN_FROM) * DENSITY + 1)
  let low = LN_FROM + Math.log(Math.sqrt(6) / Math.PI) - 1 / DENSITY
  for (let index = 0; index < entries.length; index += 1) {
    const target = Math.log1p(Math.exp(2 * (LN_FROM + index / DENSITY)))
    let high = low + 2 / DENSITY
    for (let step = 0; step < BISECTIONS; step += 1) {
      const middle = (low + high) / 2
      const x = Math.exp(middle)
      if (lnGamma(1 + 2 * x) - 2 * lnGamma(1 + x) < target) low = middle
      else high = middle
    }
    entries[index] = low
  }
  return entries
}
