/**
 * Validates the replay engine against curves that another program computed for the same link models.
 *
 * Three parameters of that program are unknown, and were fitted to its `phi-normal` results on `wide`: the
 * jitter (sigma 0.6), the size of delay spikes (Pareto from 8 ms, shape 1.5) and their frequency (1 in 1000).
 */

import { createRandom } from '../../../dist/base/time/random.js'
import { prepareTrace } from '../../../dist/lab/accuracy/replay/prepared-trace.js'
import { qualityOf } from '../../../dist/lab/accuracy/replay/sweep.js'
import { driftingLognormal, lognormal, pareto } from '../../../dist/lab/accuracy/trace/distributions.js'
import { heavyBurstLoss, independentLoss } from '../../../dist/lab/accuracy/trace/loss.js'
import { synthesise } from '../../../dist/lab/accuracy/trace/synthesise.js'
import { detectorNamed } from '../../../dist/lab/detectors/catalogue.js'

const DAY_MS = 86_400_000

/** A table with a column for each of `detectors`, and a row for each detection time. */
function table(detectors, rows) {
  return Object.entries(rows).flatMap(([tdMs, figures]) =>
    figures.map((mistakesPerDay, column) => ({
      detector: detectors[column],
      tdMs: Number(tdMs),
      mistakesPerDay,
    })),
  )
}

function atThresholds(detector, learnOutages, figures) {
  return Object.entries(figures).map(([threshold, mistakesPerDay]) => ({
    detector,
    threshold: Number(threshold),
    learnOutages,
    mistakesPerDay,
  }))
}

function spiked(body, spikes) {
  return (random) => {
    const delay = body(random)
    const spike = pareto(random, 8, 1.5)
    return () => delay() + (random() < spikes ? spike() : 0)
  }
}

const WIDE = spiked((random) => {
  const jitter = driftingLognormal(random, 0.6, 0.9)
  return () => 128 + 10 * jitter()
}, 1e-3)

const LOCAL = (random) => lognormal(random, 0.2, 0.5)

/** Delays one heartbeat in 600, by a median of 400 ms. Heartbeats due meanwhile follow immediately. */
const LATE_BEATS = (untilMs, random) => {
  const lengthMs = lognormal(random, 400, 1)
  const pairs = []
  for (let dueMs = 0; dueMs < untilMs; dueMs += 1000) {
    const isFree = dueMs > (pairs.at(-1) ?? -1)
    if (isFree && random() < 1 / 600) pairs.push(dueMs, dueMs + lengthMs())
  }
  return Float64Array.from(pairs)
}

const SWEPT = ['fixed', 'phi-exponential', 'two-windows', 'chen']

export const REFERENCE_CURVES = [
  {
    name: 'wide',
    plan: {
      beats: 2_000_000,
      intervalMs: 100,
      delay: WIDE,
      loss: heavyBurstLoss(3e-4),
      carrier: 'ordered',
      afterStall: 'catchUp',
    },
    points: [
      ...table(SWEPT, {
        300: [421, 422, 419, 826],
        350: [102, 103, 105, 134],
        400: [90, 90, 89, 90],
        500: [64, 64, 64, 64],
        700: [44, 44, 44, 44],
        1000: [35, 35, 35, 35],
      }),
      ...atThresholds('phi-normal', true, {
        2: 12_199,
        4: 3145,
        8: 996,
        12: 627,
        32: 404,
        100: 291,
        300: 82,
      }),
      ...atThresholds('phi-normal', false, {
        2: 25_787,
        4: 5074,
        8: 1319,
        12: 751,
        32: 442,
        100: 376,
        300: 86,
      }),
      ...atThresholds('bertier', false, { 2: 79_503, 4: 12_749, 8: 714 }),
    ],
  },
  {
    name: 'late beats',
    plan: {
      beats: 600_000,
      intervalMs: 1000,
      delay: LOCAL,
      loss: independentLoss(1e-4),
      carrier: 'ordered',
      afterStall: 'catchUp',
      subjectStalls: LATE_BEATS,
    },
    points: table(SWEPT, {
      1500: [64, 64, 64, 64],
      2000: [30, 30, 31, 28],
      3000: [7.7, 7.7, 7.7, 7.7],
      4000: [3.3, 3.3, 3.3, 3.3],
      6000: [1, 1, 1, 1],
    }),
  },
  {
    name: 'local',
    plan: {
      beats: 1_500_000,
      intervalMs: 100,
      delay: spiked(LOCAL, 1e-4),
      loss: independentLoss(1e-5),
      carrier: 'ordered',
      afterStall: 'catchUp',
    },
    points: table(SWEPT, { 130: [19.5, 19.5, 19.5, 19.5], 150: [15, 15, 15, 15], 200: [8.9, 8.9, 8.9, 8.9] }),
  },
]

/**
 * Replays `times` the reference's number of heartbeats, and yields each reference point with its measurement.
 */
export function* compareWithReference({ plan, points }, times, seed) {
  const link = synthesise({ ...plan, beats: Math.ceil(times * plan.beats) }, createRandom(seed))
  const prepared = prepareTrace([link], () => undefined)
  for (const point of points) {
    const entry = detectorOf(point)
    const quality =
      point.tdMs === undefined
        ? qualityOf(prepared, entry, point.threshold)
        : qualityAt(prepared, entry, point.tdMs)
    const expected = (point.mistakesPerDay * plan.beats * plan.intervalMs) / DAY_MS
    yield {
      ...point,
      measuredPerDay: (quality.mistakes / quality.watchedMs) * DAY_MS,
      measuredTdMs: quality.detection.meanMs,
      chance: Math.sqrt(1 / expected + 1 / Math.max(1, quality.mistakes)),
    }
  }
}

function detectorOf({ detector, learnOutages = false }) {
  const entry = detectorNamed(detector)
  return { ...entry, create: (settings) => entry.create({ ...settings, learnOutages }) }
}

const SECANTS_MAX = 6

/** Finds the threshold for a mean detection time by the secant method, and returns its quality. */
export function qualityAt(prepared, entry, tdMs) {
  const thresholds = entry.thresholds(prepared.intervalMs)
  let [before, threshold] = [thresholds[0], thresholds.at(-1)]
  let beforeMs = qualityOf(prepared, entry, before).detection.meanMs
  let quality = qualityOf(prepared, entry, threshold)
  for (
    let step = 0;
    step < SECANTS_MAX && Math.abs(quality.detection.meanMs - tdMs) > 1e-3 * tdMs;
    step += 1
  ) {
    const meanMs = quality.detection.meanMs
    const next = threshold + ((tdMs - meanMs) * (threshold - before)) / (meanMs - beforeMs)
    ;[before, beforeMs, threshold] = [threshold, meanMs, next]
    quality = qualityOf(prepared, entry, threshold)
  }
  return quality
}
