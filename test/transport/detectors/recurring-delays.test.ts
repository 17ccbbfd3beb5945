/** The detector tolerates repeated delays while they last, and recovers its speed afterwards. */
import { describe, expect, it } from 'vitest'
import { HEARTBEAT_DEFAULTS } from '../../../src/transport/defaults.js'
import { LocalHealth } from '../../../src/transport/detectors/local-health.js'
import { PhiSentDetector } from '../../../src/transport/detectors/phi-sent.js'

/** A link with one heartbeat per second and injectable delays. */
class Link {
  readonly detector = new PhiSentDetector({
    ...HEARTBEAT_DEFAULTS,
    expectedIntervalMs: 1000,
    learnOutages: true,
  })
  /** The minimum tolerated silence since this field was last reset. */
  leastMs = Number.POSITIVE_INFINITY
  private sentMs = 0
  private arrivedMs = 0

  /** Sends `count` heartbeats. The first is `lateMs` late, and later ones queue behind it. */
  beats(count: number, lateMs = 0): this {
    for (let beat = 0; beat < count; beat++) {
      this.sentMs += 1000
      this.arrivedMs = Math.max(this.arrivedMs, this.sentMs + (beat === 0 ? lateMs : 0))
      this.detector.heartbeat(this.arrivedMs, 0, this.sentMs)
      this.leastMs = Math.min(this.leastMs, this.toleratedMs)
    }
    return this
  }

  flap(times: number, everyS: number): this {
    for (let time = 0; time < times; time++) this.beats(everyS, 2000)
    return this
  }

  get toleratedMs(): number {
    return this.detector.suspectAfterMs()
  }
}

const QUIET_MS = new Link().beats(300).toleratedMs

describe('repeated heartbeat delays', () => {
  it('stop extending the timeout soon after they end', () => {
    const link = new Link().beats(300).flap(12, 5)
    expect(link.toleratedMs).toBeGreaterThan(QUIET_MS + 2000)
    expect(link.beats(10).toleratedMs).toBe(QUIET_MS)
  })

  it.each([5, 20, 60])('keep the timeout extended while they recur every %i s', (everyS) => {
    const link = new Link().beats(300).flap(3, everyS)
    link.leastMs = Number.POSITIVE_INFINITY
    expect(link.flap(20, everyS).leastMs).toBeGreaterThan(QUIET_MS + 1000)
  })

  it('extend the timeout again as soon as they return', () => {
    const link = new Link().beats(300).flap(12, 5).beats(40)
    link.leastMs = Number.POSITIVE_INFINITY
    expect(link.flap(1, 5).beats(60).leastMs).toBeGreaterThan(QUIET_MS + 2000)
  })

  it('are judged independently of delays that have left the window', () => {
    const link = new Link().beats(300).flap(3, 60).beats(200).flap(12, 5)
    expect(link.beats(10).toleratedMs).toBe(QUIET_MS)
  })

  it('do not affect the local health multiplier of a recovered link', () => {
    const health = new LocalHealth()
    for (const uid of ['a', 'b', 'c']) health.noteDelayed(uid, 0)
    expect([health.multiplier(0), health.multiplier(0, true)]).toEqual([2, 1])
    health.noteLate(1875, 0)
    expect([health.multiplier(0), health.multiplier(0, true)]).toEqual([2.25, 1.25])
  })
})

it('ever longer silences do not raise the timeout without bound', () => {
  const detector = new PhiSentDetector({
    expectedIntervalMs: 1000,
    acceptablePauseMs: 2000,
    phiThreshold: 8,
    minStdDeviationMs: 20,
    windowSize: 200,
  })
  for (let beat = 0, nowMs = 0; beat < 1000; beat++) {
    nowMs += beat % 2 === 0 ? 1000 : detector.suspectAfterMs() - 1
    detector.heartbeat(nowMs, beat, nowMs)
  }
  expect(detector.suspectAfterMs()).toBeLessThan(9500)
})
