import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/time/random.js'
import {
  type Lateness,
  latenessTail,
  linkQuality,
  RETRANSMIT_MS,
} from '../../../../src/transport/detectors/quality/lateness.js'

const quiet: Lateness = { meanMs: 0, deviationMs: 10, lostShare: 0 }

describe('the tail of lateness', () => {
  it("is Cantelli's bound before the first retransmission", () => {
    // 10^2 / (10^2 + 30^2)
    expect(latenessTail(30, quiet)).toBeCloseTo(0.1, 12)
    // Beyond the mean only: 10^2 / (10^2 + (50 - 20)^2)
    expect(latenessTail(50, { ...quiet, meanMs: 20 })).toBeCloseTo(0.1, 12)
    expect(latenessTail(20, { ...quiet, meanMs: 20 })).toBe(1)
  })

  it('treats retransmissions as independent', () => {
    const lossy = { meanMs: 0, deviationMs: 0, lostShare: 0.01 }
    expect(latenessTail(RETRANSMIT_MS, lossy)).toBeCloseTo(0.01, 12)
    expect(latenessTail(RETRANSMIT_MS + 1, lossy)).toBeCloseTo(0.0001, 12)
    expect(latenessTail(3 * RETRANSMIT_MS + 1, lossy)).toBeCloseTo(0.000001, 12)
  })
})

/**
 * Heartbeats over TCP: each segment is lost or delayed, sent again after 200, 600, 1400 ms, and never
 * overtaken.
 */
function simulate(
  beats: number,
  link: { intervalMs: number; silenceMs: number; meanDelayMs: number; loss: number },
) {
  const random = createRandom(7)
  const { intervalMs, silenceMs, meanDelayMs, loss } = link
  let lastMs = 0
  let mistakes = 0
  let mistakenMs = 0
  let sum = 0
  let squares = 0
  for (let beat = 1; beat <= beats; beat++) {
    let sentMs = beat * intervalMs
    for (let waitMs = RETRANSMIT_MS; random() < loss; waitMs *= 2) sentMs += waitMs
    const atMs = Math.max(lastMs, sentMs - meanDelayMs * Math.log(1 - random()))
    const lateMs = atMs - lastMs - intervalMs
    if (lateMs < RETRANSMIT_MS) {
      sum += lateMs
      squares += lateMs * lateMs
    }
    if (lastMs > 0 && atMs - lastMs > silenceMs) {
      mistakes++
      mistakenMs += atMs - lastMs - silenceMs
    }
    lastMs = atMs
  }
  const meanMs = sum / beats
  const days = lastMs / 86_400_000
  return {
    mistakesPerDay: mistakes / days,
    mistakenShare: mistakenMs / lastMs,
    lateness: { meanMs, deviationMs: Math.sqrt(squares / beats - meanMs * meanMs), lostShare: loss },
  }
}

describe('the predicted false-positive rate', () => {
  it('includes observed stalls that exceed the slack', () => {
    const stalls = [
      { lateMs: 500, perDay: 20 },
      { lateMs: 1000, perDay: 5 },
    ]
    const stallsPerDay = (silenceMs: number) => linkQuality(100, silenceMs, { ...quiet, stalls }).stallsPerDay
    expect([600, 601, 1100, 1101].map(stallsPerDay)).toEqual([20, 5, 5, 0])
  })

  it.each([
    { intervalMs: 100, silenceMs: 200, meanDelayMs: 20, loss: 0 },
    { intervalMs: 100, silenceMs: 250, meanDelayMs: 20, loss: 0.01 },
    { intervalMs: 100, silenceMs: 450, meanDelayMs: 20, loss: 0.05 },
    { intervalMs: 300, silenceMs: 950, meanDelayMs: 5, loss: 0.1 },
  ])('bounds a simulation with exponential delays: %j', (link) => {
    const seen = simulate(500_000, link)
    const expected = linkQuality(link.intervalMs, link.silenceMs, seen.lateness)
    expect(seen.mistakesPerDay).toBeGreaterThan(0)
    expect(expected.mistakesPerDay).toBeGreaterThanOrEqual(seen.mistakesPerDay)
    expect(expected.mistakenShare).toBeGreaterThanOrEqual(seen.mistakenShare)
  })
})
