import { describe, expect, test } from 'vitest'
import { acceptedBeats } from '../../../src/lab/accuracy/replay/beats.js'
import { freshnessPoints, readingsOf } from '../../../src/lab/accuracy/replay/freshness.js'
import { type ObserverClock, pausingClock } from '../../../src/lab/accuracy/replay/observer-clock.js'
import { addQuality, Quality, type QualityOptions } from '../../../src/lab/accuracy/replay/quality.js'
import type { LinkTrace } from '../../../src/lab/accuracy/trace/trace.js'
import { detectorNamed } from '../../../src/lab/detectors/catalogue.js'

const LOST = Number.POSITIVE_INFINITY

/** Builds a link with one heartbeat per delay, 100 ms apart. */
function linkOf(delaysMs: readonly number[], pausesMs: readonly number[] = []): LinkTrace {
  return {
    observer: 'a',
    subject: 'b',
    intervalMs: 100,
    oneClock: true,
    firstSequence: 1,
    sentMs: Float64Array.from(delaysMs, (_, beat) => 100 * beat),
    arrivedMs: Float64Array.from(delaysMs, (ms, beat) => 100 * beat + ms),
    pausesMs: Float64Array.from(pausesMs),
  }
}

/** Evaluates deadlines that lie `toleratedMs` after each heartbeat on the detector's clock. */
function qualityOf(
  link: LinkTrace,
  toleratedMs: (beat: number) => number,
  clock?: ObserverClock,
  options: Partial<QualityOptions> = {},
): Quality {
  const beats = acceptedBeats(link)
  const readings = readingsOf(beats, clock)
  const freshMs = readings.map((ms, beat) => ms + toleratedMs(beat))
  const quality = new Quality(2)
  const all: QualityOptions = { warmUpBeats: 0, blockMs: 1000, ...options }
  addQuality(quality, beats, readings, freshMs, clock, all)
  return quality
}

describe('false positives', () => {
  test('begin at the freshness point and end with the next heartbeat', () => {
    const quality = qualityOf(linkOf([1, 1, 71, 1, 1]), () => 150)
    expect(quality).toMatchObject({ mistakes: 1, mistakenMs: 20, watchedMs: 400 })
    expect(quality.queryAccuracy).toBe(0.95)
  })

  test('continue without being recounted if a new deadline has already passed', () => {
    // Heartbeats 2 to 4 do not renew the trust that was lost 50 ms after heartbeat 1.
    const quality = qualityOf(linkOf([1, 1, 1, 1, 1, 1]), (beat) =>
      beat === 1 ? 50 : beat >= 2 && beat <= 4 ? -30 : 150,
    )
    expect(quality).toMatchObject({ mistakes: 1, mistakenMs: 350, watchedMs: 500 })
    expect(quality.queryAccuracy).toBeGreaterThan(0)
  })

  test('begin when a trusted peer sets a deadline in the past', () => {
    const quality = qualityOf(linkOf([1, 1, 1, 1]), (beat) => (beat === 1 ? -30 : 150))
    expect(quality).toMatchObject({ mistakes: 1, mistakenMs: 100 })
  })

  test('of the warm-up do not count', () => {
    const link = linkOf([1, 91, 1, 1, 91, 1])
    expect(qualityOf(link, () => 150)).toMatchObject({ mistakes: 2, watchedMs: 500 })
    expect(qualityOf(link, () => 150, undefined, { warmUpBeats: 2 })).toMatchObject({
      mistakes: 1,
      watchedMs: 300,
    })
  })

  test('are counted per time block', () => {
    const quality = qualityOf(linkOf([1, 91, 1, 91, 1, 1, 1, 91, 1]), () => 150, undefined, { blockMs: 500 })
    expect(quality.blocks).toEqual([2, 1])
  })
})

describe('heartbeats', () => {
  test('that a newer one overtook are dropped, and all others taken in order of arrival', () => {
    const beats = acceptedBeats(linkOf([1, 250, 1, LOST, 90, 1]))
    expect([...beats.turn]).toEqual([0, 2, 4, 5])
    expect([...beats.readMs]).toEqual([1, 201, 490, 501])
  })

  test('that arrive together all count, in order of their numbers', () => {
    expect([...acceptedBeats(linkOf([1, 200, 100, 0, 1])).turn]).toEqual([0, 1, 2, 3, 4])
  })

  test('that arrive during an observer pause are read at its end', () => {
    expect([...acceptedBeats(linkOf([1, 1, 1, 1], [90, 250])).readMs]).toEqual([1, 250, 250, 301])
  })

  test('from another clock are aligned by the minimum delay', () => {
    const link = linkOf([5, 9, 5, 7, 5])
    const rate = 1 + 1e-4
    const arrivedMs = link.arrivedMs.map((ms) => 1e9 + rate * ms)
    const beats = acceptedBeats({ ...link, arrivedMs, oneClock: false })
    const delaysMs = beats.readMs.map((ms, beat) => ms - beats.allSentMs[beat]!)
    expect([...delaysMs].map((ms) => Math.round(1000 * ms) / 1000)).toEqual([0, 4, 0, 2, 0])
  })
})

describe('detection times', () => {
  const quantiles = (quality: Quality) =>
    quality.detection.quantilesMs([0, 0.5, 1]).map((ms) => Math.round(ms))

  test('run from the heartbeat before the crash to the freshness point', () => {
    expect(quantiles(qualityOf(linkOf([10, 10, 30]), () => 150))).toEqual([160, 160, 180])
  })

  test('are shorter after lost heartbeats, and zero for a suspected peer', () => {
    const quality = qualityOf(linkOf([10, 10, LOST, LOST, 10]), () => 150)
    expect(quality.detection.count).toBe(5)
    expect(quantiles(quality)).toEqual([0, 160, 160])
    expect(quality.detection.meanMs).toBeCloseTo((160 + 160 + 60 + 0 + 160) / 5)
  })
})

describe('a paused observer', () => {
  const link = linkOf(
    Array.from({ length: 30 }, () => 1),
    [950, 1950],
  )

  test('suspects the peer if it is unaware of the pause', () => {
    const quality = qualityOf(link, () => 150, pausingClock(link.pausesMs, false))
    expect(quality).toMatchObject({ mistakes: 1, mistakenMs: 0 })
  })

  test('does not suspect if the detector guards against pauses of that length', () => {
    const pauses = (lengthMs: number) => {
      const long = linkOf(
        Array.from({ length: 200 }, () => 1),
        [950, 950 + lengthMs],
      )
      const clock = pausingClock(long.pausesMs, false)
      const beats = acceptedBeats(long)
      const freshMs = new Float64Array(beats.count)
      const detector = detectorNamed('phi-exponential')!.create({ intervalMs: 100, threshold: 8 })
      freshnessPoints(detector, beats, readingsOf(beats, clock), freshMs, clock.chargedMs)
      const quality = new Quality()
      addQuality(quality, beats, beats.readMs, freshMs, clock, {
        warmUpBeats: 0,
        blockMs: 1000,
      })
      return quality.mistakes
    }
    expect(pauses(4000)).toBe(1)
    expect(pauses(6000)).toBe(0)
  })

  test('makes no false positive when it subtracts its own pauses', () => {
    const quality = qualityOf(link, () => 160, pausingClock(link.pausesMs, true))
    expect(quality.mistakes).toBe(0)
    // The pause delays the detection of an earlier crash.
    expect(Math.round(quality.detection.quantilesMs([1])[0]!)).toBe(161 + 1000)
  })
})
