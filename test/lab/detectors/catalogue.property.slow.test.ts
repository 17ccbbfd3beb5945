/** Properties of every built-in detector under arbitrary arrival times. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { DETECTORS, type DetectorEntry, type DetectorSettings } from '../../../src/lab/detectors/catalogue.js'
import type { FailureDetector } from '../../../src/transport/detectors/detector.js'

interface Beat {
  readonly gapMs: number
  readonly lost: number
  readonly learn: boolean
}

interface Origins {
  readonly observerMs: number
  readonly senderMs: number
}

/** The levels at which those detectors suspect whose threshold measures something else. */
const FIXED_LEVELS: Readonly<Record<string, number>> = {
  skein: 8,
  'phi-akka': 8,
  'self-tuning': 1,
  histogram: 0.99,
}

const HERE: Origins = { observerMs: 0, senderMs: 0 }

/** Whole milliseconds, so that differences of times are exact wherever the clock starts. */
const gapsMs = fc.oneof(
  { weight: 6, arbitrary: fc.integer({ min: 800, max: 1200 }) },
  { weight: 2, arbitrary: fc.integer({ min: 0, max: 20_000 }) },
  { weight: 1, arbitrary: fc.constantFrom(0, 1e9) },
)
const beats: fc.Arbitrary<Beat[]> = fc.array(
  fc.record({
    gapMs: gapsMs,
    lost: fc.oneof({ weight: 5, arbitrary: fc.constant(0) }, fc.nat(5)),
    learn: fc.oneof({ weight: 5, arbitrary: fc.constant(true) }, fc.boolean()),
  }),
  { maxLength: 60 },
)

function settings(entry: DetectorEntry): fc.Arbitrary<DetectorSettings> {
  return fc.record({
    intervalMs: fc.constant(1000),
    threshold: fc.constantFrom(...entry.thresholds(1000)),
    windowSize: fc.constantFrom(2, 10, 1000),
    learnOutages: fc.boolean(),
  })
}

/** Feeds an initial heartbeat and then `list`. Returns the last arrival time. */
function feed(detector: FailureDetector, list: readonly Beat[], origins = HERE): number {
  let nowMs = origins.observerMs
  let sequence = 7
  detector.heartbeat(nowMs, sequence, origins.senderMs)
  for (const { gapMs, lost, learn } of list) {
    nowMs += gapMs
    sequence += 1 + lost
    detector.heartbeat(nowMs, sequence, origins.senderMs + (sequence - 7) * 1000, learn)
  }
  return nowMs
}

describe.each(DETECTORS)('$name', (entry) => {
  const silences = fc.array(fc.oneof(fc.double({ min: 0, max: 20_000, noNaN: true }), fc.constant(1e12)), {
    minLength: 2,
    maxLength: 6,
  })

  it('does not suspect before the first heartbeat', () => {
    const detector = entry.create({ intervalMs: 1000, threshold: entry.defaultThreshold(1000) })
    expect(detector.level(1e12)).toBe(0)
    expect(detector.suspects(1e12)).toBe(false)
    expect(detector.suspectAtMs()).toBe(Number.POSITIVE_INFINITY)
    expect(detector.silentMs(1e12)).toBe(0)
  })

  it('has a finite level that never falls between heartbeats', () => {
    fc.assert(
      fc.property(settings(entry), beats, silences, (given, list, silentMs) => {
        const detector = entry.create(given)
        const lastMs = feed(detector, list)
        let before = 0
        for (const afterMs of silentMs.toSorted((a, b) => a - b)) {
          const level = detector.level(lastMs + afterMs)
          expect(Number.isFinite(level)).toBe(true)
          // Allow for rounding in kappa's sum.
          expect(level).toBeGreaterThanOrEqual(before * (1 - 1e-12))
          before = level
        }
      }),
    )
  })

  it('suspects from its freshness point on, which is where the level reaches the threshold', () => {
    fc.assert(
      fc.property(settings(entry), beats, (given, list) => {
        const detector = entry.create(given)
        const lastMs = feed(detector, list)
        const atMs = detector.suspectAtMs()
        const suspicionLevel = FIXED_LEVELS[entry.name] ?? given.threshold
        const slackMs = 1e-6 + Math.abs(atMs) * 1e-12 + Math.abs(atMs - lastMs) * 1e-9
        expect(Number.isFinite(atMs)).toBe(true)
        expect(detector.suspects(atMs)).toBe(true)
        expect(detector.suspects(atMs - slackMs)).toBe(false)
        expect(detector.level(Math.max(lastMs, atMs + slackMs))).toBeGreaterThanOrEqual(suspicionLevel)
        if (atMs - slackMs > lastMs)
          expect(detector.level(atMs - slackMs)).toBeLessThan(suspicionLevel * (1 + 1e-12))
      }),
    )
  })

  it('does not depend on where either clock starts', () => {
    const originsMs = fc.integer({ min: -1e12, max: 1e12 })
    fc.assert(
      fc.property(settings(entry), beats, originsMs, originsMs, (given, list, observerMs, senderMs) => {
        const here = entry.create(given)
        const there = entry.create(given)
        feed(here, list)
        feed(there, list, { observerMs, senderMs })
        const differenceMs = there.suspectAtMs() - observerMs - here.suspectAtMs()
        expect(Math.abs(differenceMs)).toBeLessThan(0.01)
      }),
    )
  })
})

describe('the sweeps', () => {
  it.each(DETECTORS)('$name: ascend and include the default', (entry) => {
    for (const intervalMs of [20, 100, 1000]) {
      const thresholds = entry.thresholds(intervalMs)
      expect(thresholds).toEqual([...new Set(thresholds)].sort((a, b) => a - b))
      expect(thresholds).toContain(entry.defaultThreshold(intervalMs))
      expect(thresholds.length).toBeLessThanOrEqual(24)
    }
  })

  const STEADY = Array.from({ length: 2000 }, () => ({ gapMs: 1000, lost: 0, learn: true }))

  function silenceAllowedMs(entry: DetectorEntry, threshold: number): number {
    const detector = entry.create({ intervalMs: 1000, threshold })
    return -feed(detector, STEADY) + detector.suspectAtMs()
  }

  it.each(DETECTORS)('$name: a higher threshold never suspects earlier on a steady link', (entry) => {
    const silences = entry.thresholds(1000).map((threshold) => silenceAllowedMs(entry, threshold))
    expect(silences).toEqual(silences.toSorted((a, b) => a - b))
  })

  const TUNABLE = [
    'fixed',
    'chen',
    'two-windows',
    'skein',
    'phi-akka',
    'phi-exponential',
    'histogram',
    'kappa',
  ]
  it.each(DETECTORS.filter(({ name }) => TUNABLE.includes(name)))('$name: reach ten intervals', (entry) => {
    const thresholds = entry.thresholds(1000)
    expect(silenceAllowedMs(entry, thresholds[0]!)).toBeLessThan(1700)
    expect(silenceAllowedMs(entry, thresholds.at(-1)!)).toBeGreaterThan(9900)
  })
})
