// A custom detector. Run: skein accuracy --detectors ./peak.mjs --scenarios S1 --report peak.html
import { defineDetector } from 'skein/detectors'

/** Suspects after `threshold` times the longest recent gap between heartbeats. Old peaks decay. */
export default defineDetector({
  name: 'peak',
  thresholds: [1.05, 1.2, 1.5, 2, 3, 4, 6, 10],
  defaultThreshold: 2,
  settings: { halfLifeBeats: [100, 10, 1000] },

  create({ intervalMs, threshold, halfLifeBeats }) {
    const fading = 0.5 ** (1 / halfLifeBeats)
    let lastMs = Number.NaN
    let excessMs = 0
    return {
      heartbeat(arrivedMs) {
        const lateMs = arrivedMs - lastMs - intervalMs
        excessMs = lateMs > excessMs ? lateMs : excessMs * fading
        lastMs = arrivedMs
      },
      suspectAtMs: () => lastMs + threshold * (intervalMs + excessMs),
    }
  },
})
