/**
 * The original detector of Hayashibara, Defago, Yared and Katayama, "The phi accrual failure detector"
 * (2004), sections 4 and 5. It assumes normally distributed intervals and suspects after `mean + z
 * deviation`, where `z` is the quantile for the threshold.
 */
import { IntervalDetector } from '../../transport/detectors/interval-detector.js'
import { SampleWindow } from '../../transport/detectors/sample-window.js'

export interface PhiNormalOptions {
  /** Suspicion threshold on the scale of phi; above 0. */
  readonly phiThreshold: number
  /** Heartbeat interval assumed before there are samples, in milliseconds. */
  readonly expectedIntervalMs: number
  /** Inter-arrival samples kept; 1000 in the paper. */
  readonly windowSize: number
  /** Whether the interval that ended a suspicion is learned, as in the paper; default: false. */
  readonly learnOutages?: boolean
}

/**
 * The paper has no minimum. Without one, a peer with no jitter is suspected the moment its heartbeat is due.
 */
const DEVIATION_MS_MIN = 0.1

export class PhiNormalDetector extends IntervalDetector {
  private readonly intervals: SampleWindow
  private readonly zAtThreshold: number

  constructor(options: PhiNormalOptions) {
    super(options.learnOutages ?? false)
    this.intervals = new SampleWindow(options.windowSize)
    this.intervals.addExpected(options.expectedIntervalMs)
    this.zAtThreshold = normalTailInverse(options.phiThreshold)
  }

  protected learn(intervalMs: number): void {
    this.intervals.add(intervalMs)
  }

  protected levelAfter(silentMs: number): number {
    const z = (silentMs - this.intervals.mean) / this.intervals.deviation(DEVIATION_MS_MIN)
    return Math.abs(normalTailLn(z)) / Math.LN10
  }

  protected suspectAfterMs(): number {
    return Math.max(0, this.intervals.mean + this.zAtThreshold * this.intervals.deviation(DEVIATION_MS_MIN))
  }
}

// Computes the upper tail of the standard normal distribution in logarithms, to avoid underflow.

const HALF_LN_2PI = Math.log(2 * Math.PI) / 2
/**
 * Below this `z` the series is used; from here on the continued fraction converges within `FRACTION_DEPTH`.
 */
const SERIES_BELOW = 3
const FRACTION_DEPTH = 64
const NEWTON_STEPS_MAX = 64

/** `ln P(Z > z)`: 0 for z far below 0, about `-z^2 / 2` far above. */
export function normalTailLn(z: number): number {
  if (z < 0) return Math.log1p(-Math.exp(normalTailLn(-z)))
  const densityLn = (-z * z) / 2 - HALF_LN_2PI
  if (z < SERIES_BELOW) return Math.log(0.5 - Math.exp(densityLn) * centralSeries(z))
  return densityLn - Math.log(tailFraction(z))
}

/** The `z` at which `-log10 P(Z > z)` is `phi`, for `phi` above 0. */
export function normalTailInverse(phi: number): number {
  const targetLn = -phi * Math.LN10
  let z = Math.sqrt(-2 * targetLn)
  // The logarithm is concave, so Newton's method overshoots at most once and then converges.
  for (let step = 0; step < NEWTON_STEPS_MAX; step += 1) {
    const tailLn = normalTailLn(z)
    const hazard = Math.exp((-z * z) / 2 - HALF_LN_2PI - tailLn)
    const next = z + (tailLn - targetLn) / hazard
    if (Math.abs(next - z) <= 1e-13 * Math.max(1, Math.abs(z))) return next
    z = next
  }
  return z
}

/** `P(0 < Z < z) / density(z) = z + z^3 / 3 + z^5 / (3 5) + ..` */
function centralSeries(z: number): number {
  let term = z
  let sum = z
  for (let odd = 3; term > sum * Number.EPSILON; odd += 2) {
    term *= (z * z) / odd
    sum += term
  }
  return sum
}

/** `density(z) / P(Z > z) = z + 1 / (z + 2 / (z + 3 / ..))`, Laplace's continued fraction. */
function tailFraction(z: number): number {
  let fraction = z
  for (let depth = FRACTION_DEPTH; depth > 0; depth -= 1) fraction = z + depth / fraction
  return fraction
}
