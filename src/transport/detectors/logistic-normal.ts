/**
 * The logistic approximation of the standard normal distribution by Bowling et al. (2009): `P(Z <= y) = 1 /
 * (1 + exp(-s))` with `s = 1.5976 y + 0.070566 y^3`, at most 0.00014 off.
 */
const LINEAR = 1.5976
const CUBIC = 0.070566
const NEWTON_STEPS_MAX = 64

/** `s`, the logarithm of the odds that a value does not exceed `y`. */
export function logOdds(y: number): number {
  return y * (LINEAR + CUBIC * y * y)
}

/** Inverts `logOdds` by Newton's method. The cubic is strictly increasing. */
export function logOddsInverse(s: number): number {
  let y = s / LINEAR
  for (let step = 0; step < NEWTON_STEPS_MAX; step += 1) {
    const next = y - (logOdds(y) - s) / (LINEAR + 3 * CUBIC * y * y)
    if (Math.abs(next - y) <= 1e-12 * Math.max(1, Math.abs(y))) return next
    y = next
  }
  return y
}
