/** A sample of what `node bench/membership/accuracy/reference-curves.mjs` compares in full. */
import { expect, test } from 'vitest'
import {
  compareWithReference,
  qualityAt,
  REFERENCE_CURVES,
} from '../../../bench/membership/accuracy/reference-points.mjs'
import { prepareTrace } from '../../../src/lab/accuracy/replay/prepared-trace.js'
import { recordedLinks } from '../../../src/lab/accuracy/replay/scenarios.js'
import { type DetectorSettings, detectorNamed } from '../../../src/lab/detectors/catalogue.js'

const SAMPLE: Readonly<Record<string, (point: { tdMs?: number; threshold?: number }) => boolean>> = {
  wide: ({ tdMs, threshold }) => tdMs === 300 || threshold === 4,
  'late beats': ({ tdMs }) => tdMs === 1500,
  local: ({ tdMs }) => tdMs === 130,
}

test.each(REFERENCE_CURVES)(
  'false positives on $name links match the reference within 10% plus sampling error',
  (curve) => {
    const points = curve.points.filter(SAMPLE[curve.name]!)
    expect(points.length).toBeGreaterThan(3)
    for (const point of compareWithReference({ ...curve, points }, 0.25, 7)) {
      const ratio = point.measuredPerDay / point.mistakesPerDay
      expect(Math.abs(ratio - 1), JSON.stringify(point)).toBeLessThan(0.1 + 3 * point.chance)
    }
  },
)

// Reference values: mean detection time, false positives per hour, their mean duration, query accuracy.
test.each([
  ['fixed', 1000, 99, 977, 0.973],
  ['fixed', 3500, 11, 1361, 0.996],
  ['chen', 1000, 72, 1736, 0.965],
  ['chen', 3500, 13, 3801, 0.986],
  ['two-windows', 2000, 27, 1347, 0.99],
  ['phi-exponential', 1000, 101, 953, 0.973],
  ['phi-exponential', 3500, 11, 1337, 0.996],
])(
  '%s at %d ms matches the reference on the recorded trace',
  async (name, tdMs, mistakesPerHour, tmMs, pA) => {
    const prepared = prepareTrace(await recordedLinks(), () => undefined)
    const entry = detectorNamed(name)!
    // The reference learns every interval.
    const create = (settings: DetectorSettings) => entry.create({ ...settings, learnOutages: true })
    const quality = qualityAt(prepared, { ...entry, create }, tdMs)
    const isWithin = (share: number, ratio: number) => expect(Math.abs(ratio - 1)).toBeLessThan(share)
    isWithin(0.08, ((quality.mistakes / quality.watchedMs) * 3_600_000) / mistakesPerHour)
    isWithin(0.01, quality.mistakeMeanMs / tmMs)
    isWithin(0.002, quality.queryAccuracy / pA)
  },
)
