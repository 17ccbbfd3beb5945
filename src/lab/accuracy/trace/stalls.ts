/**
 * Models of process and event loop stalls. Each returns sorted, disjoint (from, until) pairs in milliseconds.
 * Work due during a stall runs at its end.
 */
import type { Random } from '../../../base/time/random.js'
import type { Episodes } from '../custom/scenario.js'
import { exponential, lognormal, type Sampler } from './distributions.js'

export type StallModel = (untilMs: number, random: Random) => Float64Array

/** Alternates random gaps and stalls. */
export function renewal(
  gapMs: (random: Random) => Sampler,
  lengthMs: (random: Random) => Sampler,
): StallModel {
  return (untilMs, random) => {
    const [gap, length] = [gapMs(random), lengthMs(random)]
    const pairs: number[] = []
    for (let at = gap(); at < untilMs; at += gap()) {
      pairs.push(at)
      at += length()
      pairs.push(at)
    }
    return Float64Array.from(pairs)
  }
}

/** Stalls of lognormal length, with exponential gaps of mean `everyMs` between them. */
export function lognormalStalls({ everyMs, medianMs, sigma }: Episodes): StallModel {
  return renewal(
    (random) => exponential(random, everyMs),
    (random) => lognormal(random, medianMs, sigma),
  )
}

/** Scavenges of V8. */
export const MINOR_COLLECTIONS = lognormalStalls({ everyMs: 600, medianMs: 1.5, sigma: 0.5 })

/** Full collections of V8 with a heap of 1 to 4 GB. */
export const MAJOR_COLLECTIONS = lognormalStalls({ everyMs: 180_000, medianMs: 60, sigma: 0.7 })

/** Synchronous application work, such as parsing or hashing: once in 10 minutes, with a median of 400 ms. */
export const APPLICATION_WORK = lognormalStalls({ everyMs: 600_000, medianMs: 400, sigma: 1 })

/** `APPLICATION_WORK`, capped at 10 s. */
export const APPLICATION_WORK_TO_10_S = renewal(
  (random) => exponential(random, 600_000),
  (random) => {
    const length = lognormal(random, 400, 1)
    return () => Math.min(10_000, length())
  },
)

/** Full collections as seen in JVM logs: 8 to 13 s, once an hour. */
export const FULL_COLLECTIONS = renewal(
  (random) => exponential(random, 3_600_000),
  (random) => () => 8000 + 4800 * random(),
)

/** A machine that sleeps for a minute every two hours or so. */
export const SUSPENDS = renewal(
  (random) => exponential(random, 7_200_000),
  () => () => 60_000,
)

/**
 * An overloaded machine, fitted to a recording over loopback: about 20 stalls above 100 ms per minute, and one
 * above 1.6 s every 2 minutes.
 */
export const STARVATION = lognormalStalls({ everyMs: 1000, medianMs: 73, sigma: 1.36 })

const QUOTA_PERIOD_MS = 100

/**
 * A container that is busy for 10 s every 5 minutes and may use a fifth of a processor: 20 ms on, 80 ms off.
 */
export const PROCESSOR_QUOTA: StallModel = (untilMs, random) => {
  const pairs: number[] = []
  const idle = exponential(random, 300_000)
  for (let at = idle(); at < untilMs; at += idle()) {
    for (const busyUntil = at + 10_000; at < busyUntil; at += QUOTA_PERIOD_MS) {
      pairs.push(at + 0.2 * QUOTA_PERIOD_MS, at + QUOTA_PERIOD_MS)
    }
  }
  return Float64Array.from(pairs)
}

/** Returns the union of the models' stalls. */
export function allOf(...models: readonly StallModel[]): StallModel {
  return (untilMs, random) => union(models.map((model) => model(untilMs, random)))
}

function union(lists: readonly Float64Array[]): Float64Array {
  const stalls = lists.flatMap((list) =>
    Array.from({ length: list.length / 2 }, (_, i) => list.subarray(2 * i, 2 * i + 2)),
  )
  stalls.sort((a, b) => a[0]! - b[0]!)
  const pairs: number[] = []
  for (const [from, until] of stalls) {
    const last = pairs.length - 1
    if (last > 0 && from! <= pairs[last]!) pairs[last] = Math.max(pairs[last]!, until!)
    else pairs.push(from!, until!)
  }
  return Float64Array.from(pairs)
}

/** Returns a function that gives the first time at or after `ms` outside a stall. Call it in time order. */
export function wakingTimes(stalls: Float64Array): (ms: number) => number {
  let next = 0
  return (ms) => {
    while (next < stalls.length && stalls[next + 1]! <= ms) next += 2
    return next < stalls.length && stalls[next]! <= ms ? stalls[next + 1]! : ms
  }
}
