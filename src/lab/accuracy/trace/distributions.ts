/** Seeded samplers for delays, gaps and stalls. */
import type { Random } from '../../../base/time/random.js'

export type Sampler = () => number

/**
 * Samples the standard normal distribution by Marsaglia's polar method, which yields two values at a time.
 */
export function normal(random: Random): Sampler {
  let spare = Number.NaN
  return () => {
    if (!Number.isNaN(spare)) {
      const value = spare
      spare = Number.NaN
      return value
    }
    for (;;) {
      const x = 2 * random() - 1
      const y = 2 * random() - 1
      const square = x * x + y * y
      if (square >= 1 || square === 0) continue
      const factor = Math.sqrt((-2 * Math.log(square)) / square)
      spare = y * factor
      return x * factor
    }
  }
}

/** `sigma` is the deviation of the logarithm. */
export function lognormal(random: Random, median: number, sigma: number): Sampler {
  const draw = normal(random)
  return () => median * Math.exp(sigma * draw())
}

export function exponential(random: Random, mean: number): Sampler {
  return () => -mean * Math.log(1 - random())
}

/** At least `scale`; the smaller `shape`, the heavier the tail. */
export function pareto(random: Random, scale: number, shape: number): Sampler {
  return () => scale * (1 - random()) ** (-1 / shape)
}

/**
 * Models congestion: a lognormal with median 1 whose logarithm is an AR(1) process with coefficient `memory`.
 */
export function driftingLognormal(random: Random, sigma: number, memory: number): Sampler {
  const draw = normal(random)
  const renewal = Math.sqrt(1 - memory * memory)
  let state = draw()
  return () => {
    state = memory * state + renewal * draw()
    return Math.exp(sigma * state)
  }
}
