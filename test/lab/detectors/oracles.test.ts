/** Checks each detector against calculated or published values. */
import { describe, expect, it } from 'vitest'
import { Reader } from '../../../src/base/options/reader.js'
import { BertierDetector } from '../../../src/lab/detectors/bertier.js'
import { detectorNamed } from '../../../src/lab/detectors/catalogue.js'
import { ChenDetector } from '../../../src/lab/detectors/chen.js'
import { FixedDetector } from '../../../src/lab/detectors/fixed.js'
import { HistogramDetector } from '../../../src/lab/detectors/histogram.js'
import { KappaDetector } from '../../../src/lab/detectors/kappa.js'
import { PhiExponentialDetector } from '../../../src/lab/detectors/phi-exponential.js'
import { PhiNormalDetector } from '../../../src/lab/detectors/phi-normal.js'
import { SelfTuningDetector } from '../../../src/lab/detectors/self-tuning.js'
import { TwoWindowsDetector } from '../../../src/lab/detectors/two-windows.js'
import { WeibullDetector } from '../../../src/lab/detectors/weibull.js'
import type { FailureDetector } from '../../../src/transport/detectors/detector.js'
import { PhiSentDetector } from '../../../src/transport/detectors/phi-sent.js'
import { readHeartbeat } from '../../../src/transport/network-options.js'

/** Heartbeats with these sequence numbers and arrivals, sent every 100 ms. */
function feed(detector: FailureDetector, beats: readonly (readonly [sequence: number, arrivedMs: number])[]) {
  for (const [sequence, arrivedMs] of beats) detector.heartbeat(arrivedMs, sequence, sequence * 100)
}

/** Feeds heartbeats, cycling through `intervalsMs`. Returns the last arrival time. */
function feedIntervals(detector: FailureDetector, beats: number, intervalsMs: readonly number[]): number {
  let nowMs = 0
  detector.heartbeat(nowMs, 0, 0)
  for (let sequence = 1; sequence <= beats; sequence += 1) {
    nowMs += intervalsMs[sequence % intervalsMs.length]!
    detector.heartbeat(nowMs, sequence, sequence * 1000)
  }
  return nowMs
}

describe('fixed', () => {
  it('suspects after its timeout, whatever the link did before', () => {
    const detector = new FixedDetector({ timeoutMs: 250 })
    feed(detector, [
      [0, 0],
      [1, 900],
    ])
    expect(detector.suspectAtMs()).toBe(1150)
    expect(detector.level(1100)).toBe(200)
  })
})

describe('Chen', () => {
  const BEATS = [
    [0, 10],
    [1, 112],
    [2, 208],
    [4, 415],
  ] as const

  it('predicts the next arrival from the mean offset, ignoring lost heartbeats', () => {
    const detector = new ChenDetector({ intervalMs: 100, marginMs: 50, windowSize: 1000 })
    feed(detector, BEATS)
    // Late by 10, 12, 8 and 15 ms: 11.25 on average.
    expect(detector.suspectAtMs()).toBe(561.25)
    expect(detector.level(531.25)).toBe(20)
  })

  it('keeps suspecting if a heartbeat arrives after its own deadline', () => {
    const detector = new ChenDetector({ intervalMs: 100, marginMs: 50, windowSize: 1000 })
    feed(detector, [...BEATS, [5, 900]])
    // Late by 89 ms on average: heartbeat 6 was due at 689.
    expect(detector.suspectAtMs()).toBe(739)
    expect(detector.suspects(900)).toBe(true)
  })

  it('forgets heartbeats that have left its window', () => {
    const detector = new ChenDetector({ intervalMs: 100, marginMs: 50, windowSize: 2 })
    feed(detector, BEATS)
    expect(detector.suspectAtMs()).toBe(561.5)
  })
})

describe('two windows', () => {
  it('take the later of the last heartbeat and of the mean', () => {
    const detector = new TwoWindowsDetector({ intervalMs: 100, marginMs: 50, windowSize: 1000 })
    feed(detector, [
      [0, 10],
      [1, 112],
      [2, 208],
      [4, 415],
    ])
    // The last heartbeat says 515, the mean 511.25.
    expect(detector.suspectAtMs()).toBe(565)
    detector.heartbeat(505, 5, 500)
    // The last heartbeat says 605, the mean 610.
    expect(detector.suspectAtMs()).toBe(660)
  })
})

describe('Bertier', () => {
  it('adapts its margin like the TCP retransmission timeout', () => {
    const detector = new BertierDetector({ intervalMs: 100, phi: 4, windowSize: 1000 })
    detector.heartbeat(0, 0, 0)
    expect(detector.suspectAtMs()).toBe(100 + 4 * 50)
    detector.heartbeat(110, 1, 100)
    // Error 10: delay 1, variation 46, next heartbeat due at 205.
    expect(detector.suspectAtMs()).toBeCloseTo(205 + 1 + 4 * 46, 9)
    detector.heartbeat(206, 2, 200)
    // Error 0: delay 1, variation 41.4, next heartbeat due at 305 1/3.
    expect(detector.suspectAtMs()).toBeCloseTo(305 + 1 / 3 + 1 + 4 * 41.4, 9)
    expect(detector.level(305 + 1 / 3 + 1 + 41.4)).toBeCloseTo(1, 9)
  })
})

describe('phi, normal', () => {
  it.each([
    [1, 1.28],
    [2, 2.33],
    [3, 3.09],
    [5, 4.26],
    [8, 5.61],
    [10, 6.36],
    [12, 7.03],
  ])('at %i allows the mean and %d deviations', (phiThreshold, z) => {
    const detector = new PhiNormalDetector({ phiThreshold, expectedIntervalMs: 1000, windowSize: 100 })
    const lastMs = feedIntervals(detector, 200, [990, 1010])
    expect((detector.suspectAtMs() - lastMs - 1000) / 10).toBeCloseTo(z, 2)
  })

  it.each([
    // Mean 1000 and deviation 99.5 ms.
    [false, 1127.5],
    // The one interval of 6 s in 100 lifts the mean to 1050 and the deviation to 507 ms.
    [true, 1700],
  ])('learns the outage that it suspected: %s', (learnOutages, allowedMs) => {
    const detector = new PhiNormalDetector({
      phiThreshold: 1,
      expectedIntervalMs: 1000,
      windowSize: 100,
      learnOutages,
    })
    const lastMs = feedIntervals(detector, 200, [900, 1100])
    detector.heartbeat(lastMs + 6000, 201, 201_000)
    detector.heartbeat(lastMs + 7000, 202, 202_000)
    expect(Math.abs(detector.suspectAtMs() - lastMs - 7000 - allowedMs)).toBeLessThan(1)
  })
})

describe("phi with Akka's settings", () => {
  it('suspects after 4.52 s on a quiet link', () => {
    const akka = detectorNamed('phi-akka')!
    const detector = akka.create({ intervalMs: 1000, threshold: akka.defaultThreshold(1000) })
    const lastMs = feedIntervals(detector, 2000, [1000])
    // Mean 1 s, pause 3 s, and 5.23 deviations of 100 ms; of a true normal distribution it would be 5.61.
    expect((detector.suspectAtMs() - lastMs) / 1000).toBeCloseTo(4.523, 3)
  })
})

describe("skein's detector", () => {
  it.each([1000, 3000])('matches the settings of live nodes at an interval of %i ms', (intervalMs) => {
    const reader = new Reader({ heartbeat: { intervalMs } }, '', ['heartbeat'], new Map())
    const entry = detectorNamed('skein')!
    const listed = entry.create({ intervalMs, threshold: entry.defaultThreshold(intervalMs) })
    const live = new PhiSentDetector({ ...readHeartbeat(reader, false), expectedIntervalMs: intervalMs })
    const intervalsMs = [intervalMs, intervalMs * 1.3, intervalMs * 0.8]
    feedIntervals(listed, 500, intervalsMs)
    feedIntervals(live, 500, intervalsMs)
    expect(listed.suspectAtMs()).toBe(live.suspectAtMs())
  })
})

describe("Cassandra's phi", () => {
  const OPTIONS = { phiThreshold: 8, intervalMs: 1000, windowSize: 1000 }

  it('allows 18.4 mean intervals', () => {
    const detector = new PhiExponentialDetector(OPTIONS)
    const lastMs = feedIntervals(detector, 2000, [900, 1000])
    expect((detector.suspectAtMs() - lastMs) / 950).toBeCloseTo(18.42, 2)
  })

  it('ignores samples above twice the send interval', () => {
    const detector = new PhiExponentialDetector(OPTIONS)
    const lastMs = feedIntervals(detector, 2000, [1000, 1000, 2001])
    expect((detector.suspectAtMs() - lastMs) / 1000).toBeCloseTo(18.42, 2)
  })

  it('suppresses suspicion for 5 s after a local pause of more than 5 s', () => {
    const detector = new PhiExponentialDetector(OPTIONS)
    const lastMs = feedIntervals(detector, 2000, [1000])
    const dueMs = detector.suspectAtMs()
    detector.observerPaused(lastMs + 1000, lastMs + 6000)
    expect(detector.suspectAtMs()).toBe(dueMs)
    detector.observerPaused(lastMs + 1000, lastMs + 30_000)
    expect(detector.suspectAtMs()).toBe(lastMs + 35_000)
  })

  it('does not take back a suspicion because it paused later', () => {
    const detector = new PhiExponentialDetector(OPTIONS)
    const lastMs = feedIntervals(detector, 2000, [1000])
    const dueMs = detector.suspectAtMs()
    detector.observerPaused(lastMs + 20_000, lastMs + 30_000)
    expect(detector.suspectAtMs()).toBe(dueMs)
  })
})

describe('Weibull', () => {
  it('is exponential where the deviation is the mean', () => {
    const detector = new WeibullDetector({
      phiThreshold: 2,
      expectedIntervalMs: 1000,
      windowSize: 100,
      learnOutages: true,
    })
    const lastMs = feedIntervals(detector, 200, [0, 2000])
    expect((detector.suspectAtMs() - lastMs) / 1000).toBeCloseTo(2 * Math.LN10, 3)
    expect(detector.level(lastMs + 1000)).toBeCloseTo(1 / Math.LN10, 3)
  })
})

describe('histogram', () => {
  it('counts the intervals that the silence has outlasted', () => {
    const detector = new HistogramDetector({
      stretch: 2,
      shareThreshold: 0.99,
      expectedIntervalMs: 1000,
      windowSize: 100,
    })
    const lastMs = feedIntervals(
      detector,
      300,
      Array.from({ length: 100 }, (_, index) => 100 + ((index * 37) % 100)),
    )
    expect(detector.suspectAtMs() - lastMs).toBe(2 * 198)
    expect(detector.level(lastMs + 2 * 149)).toBe(0.5)
  })
})

describe('kappa', () => {
  it('counts the heartbeats that are missing', () => {
    const detector = new KappaDetector({ missingThreshold: 2.5, expectedIntervalMs: 1000, windowSize: 100 })
    const lastMs = feedIntervals(detector, 200, [990, 1010])
    expect(detector.suspectAtMs() - lastMs).toBeCloseTo(3000, 6)
    expect([500, 1500, 2500, 3000, 60_500].map((silentMs) => detector.level(lastMs + silentMs))).toEqual([
      0, 1, 2, 2.5, 60,
    ])
  })
})

describe('self-tuning', () => {
  /** Derives the margin by subtracting the deadline of a Chen detector without one. */
  function marginsMs(
    detectWithinMs: number,
    beats: number,
    arrivedMs: (sequence: number) => number,
  ): number[] {
    const tuned = new SelfTuningDetector({ intervalMs: 100, detectWithinMs, windowSize: 1000 })
    const due = new ChenDetector({ intervalMs: 100, marginMs: 0, windowSize: 1000 })
    const margins: number[] = []
    for (let sequence = 0; sequence < beats; sequence += 1) {
      tuned.heartbeat(arrivedMs(sequence), sequence, sequence * 100)
      due.heartbeat(arrivedMs(sequence), sequence, sequence * 100)
      if (sequence % 100 === 99) margins.push(Math.round(tuned.suspectAtMs() - due.suspectAtMs()))
    }
    return margins
  }

  it('grows its margin after false positives, up to the target detection time', () => {
    const withSpikes = (sequence: number) => sequence * 100 + (sequence % 100 === 50 ? 450 : 0)
    const margins = marginsMs(400, 4000, withSpikes)
    expect(margins.slice(0, 3)).toEqual([110, 120, 130])
    expect(margins.at(-1)).toBeGreaterThanOrEqual(290)
    expect(margins.at(-1)).toBeLessThanOrEqual(310)
  })

  it('leaves the margin alone while nothing is wrong', () => {
    expect(new Set(marginsMs(400, 1000, (sequence) => sequence * 100))).toEqual(new Set([100]))
  })

  it('shrinks its margin, to one step at least, while detection takes too long', () => {
    // A sender that runs faster than its nominal interval arrives increasingly early.
    const margins = marginsMs(400, 3000, (sequence) => sequence * 99)
    expect(margins.at(-1)).toBe(10)
  })
})
