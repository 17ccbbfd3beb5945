/** Models of one-way delay, based on half of published round-trip times. */
import type { Random } from '../../../base/time/random.js'
import { driftingLognormal, exponential, lognormal, normal, pareto } from './distributions.js'

/** Returns the delay in milliseconds of a packet sent at `sentMs`. Call it in time order. */
export type Delay = (sentMs: number) => number
export type DelayModel = (random: Random) => Delay

/** Within one AWS zone: median round trip 0.27 ms. */
export const sameZone: DelayModel = (random) => lognormal(random, 0.135, 0.19)

/** Within one zone of Azure: slower, and 1.3 % have a heavy tail. */
export const sameZoneWithTail: DelayModel = (random) => {
  const body = lognormal(random, 0.3, 0.53)
  const tail = pareto(random, 0.55, 1.3)
  return () => (random() < 0.013 ? tail() : body())
}

/** Between AWS zones: two routes with round trips of 0.48 and 0.59 ms. */
export const acrossZones: DelayModel = (random) => {
  const draw = normal(random)
  return () => (random() < 0.5 ? 0.24 : 0.295) * Math.exp(0.04 * draw())
}

export interface WideAreaOptions {
  readonly baseMs: number
  /** Deviation of the logarithm of the delay. */
  readonly sigma: number
  /** Routes change at random, this often on average, by up to `shiftShare` of the delay. */
  readonly shiftEveryMs: number
  readonly shiftShare: number
}

/** Between regions: jitter that drifts, and steps when routes change. */
export function wideArea({ baseMs, sigma, shiftEveryMs, shiftShare }: WideAreaOptions): DelayModel {
  return (random) => {
    const jitter = driftingLognormal(random, sigma, 0.9)
    const untilShiftMs = exponential(random, shiftEveryMs)
    let [levelMs, shiftAtMs] = [baseMs, untilShiftMs()]
    return (sentMs) => {
      while (sentMs >= shiftAtMs) {
        levelMs = baseMs * (1 + shiftShare * (2 * random() - 1))
        shiftAtMs += untilShiftMs()
      }
      return levelMs * jitter()
    }
  }
}

/** Mobile and home networks, after the Seattle traces: autocorrelated, with a heavy tail on 1% of packets. */
export const mobile: DelayModel = (random) => {
  const jitter = driftingLognormal(random, 0.86, 0.81)
  const tail = pareto(random, 4, 1.9)
  return () => 105 * jitter() * (random() < 0.01 ? tail() : 1)
}

export interface Detour {
  /** Time between route changes. */
  readonly everyMs: number
  readonly factor: number
  readonly addMs: number
}

/** Alternates between `model` and a slower route with a delay of `factor * delay + addMs`. */
export function detoured(model: DelayModel, { everyMs, factor, addMs }: Detour): DelayModel {
  return (random) => {
    const delay = model(random)
    return (sentMs) => {
      const isDetour = Math.floor(sentMs / everyMs) % 2 === 1
      return isDetour ? factor * delay(sentMs) + addMs : delay(sentMs)
    }
  }
}
