/** Measures each failure detector's cost of recording a heartbeat and computing the next deadline. */
import { bench, describe } from 'vitest'
import { createRandom } from '../../src/base/time/random.js'
import { DETECTORS } from '../../src/lab/detectors/catalogue.js'

const BEATS = 1000
const INTERVAL_MS = 100
const random = createRandom(1)
/** Much longer than a detector's window. A short cycle would favour the detectors that sort. */
const DELAYS_MS = Float64Array.from({ length: 100 * BEATS }, () => (random() < 0.01 ? 60 : 10) * random())

describe(`${BEATS} beats`, () => {
  for (const { name, defaultThreshold, create } of DETECTORS) {
    const detector = create({ intervalMs: INTERVAL_MS, threshold: defaultThreshold(INTERVAL_MS) })
    let sequence = 0
    let sumMs = 0
    bench(name, () => {
      for (let beat = 0; beat < BEATS; beat += 1) {
        const sentMs = sequence * INTERVAL_MS
        detector.heartbeat(sentMs + DELAYS_MS[sequence % DELAYS_MS.length]!, sequence, sentMs)
        sumMs += detector.suspectAtMs()
        sequence += 1
      }
      if (Number.isNaN(sumMs)) throw new Error(`${name} has lost count of time`)
    })
  }
})
