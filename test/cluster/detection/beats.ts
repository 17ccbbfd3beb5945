/** Produces detector statistics for heartbeats with given delays. */

import type { Observed } from '../../../src/cluster/detection/delay-history.js'
import { DetectionTally } from '../../../src/transport/detectors/detection-tally.js'

export const TIMES = { intervalMs: 300, silenceMs: 950, outageMs: 2000 }

export class FakeLink {
  rttMs = 1
  private readonly tally = new DetectionTally(0)
  private observedMs = 0
  private lateMs: number[] = []

  constructor(readonly uid: string) {}

  /** Adds heartbeats, of which the last is delayed. */
  beats(count: number, { intervalMs = 300, silenceMs = 950, lateMs = 0, jitterMs = 1 } = {}): this {
    for (let beat = 0; beat < count; beat++) {
      const late = beat === count - 1 && lateMs > 0 ? lateMs : beat % 2 === 0 ? jitterMs : -jitterMs
      this.observedMs += intervalMs + late
      this.tally.noteSilence(intervalMs + late, intervalMs, silenceMs)
      this.lateMs.push(late)
    }
    this.silenceMs = silenceMs
    return this
  }

  private silenceMs = 950

  now(): Observed {
    const window = this.lateMs.slice(-200)
    const mean = window.reduce((sum, ms) => sum + ms, 0) / window.length
    const squares = window.reduce((sum, ms) => sum + (ms - mean) ** 2, 0) / window.length
    return {
      uid: this.uid,
      address: { host: this.uid, port: 7355 },
      rttMs: this.rttMs,
      detection: {
        observedMs: this.observedMs,
        beats: this.tally.beats,
        mistakes: this.tally.mistakes,
        mistakenMs: this.tally.mistakenMs,
        suspectAfterMs: this.silenceMs,
        latenessMeanMs: mean,
        latenessDeviationMs: Math.sqrt(squares),
        shadows: this.tally.shadows(),
      },
    }
  }
}
