import fc from 'fast-check'
import { expect, it } from 'vitest'
import { SortedWindow } from '../../../src/lab/detectors/histogram.js'
import { SampleWindow } from '../../../src/transport/detectors/sample-window.js'

const SAMPLES = fc.array(fc.integer({ min: 0, max: 50 }), { minLength: 1, maxLength: 100 })

it('the running sums are those of the last samples', () => {
  fc.assert(
    fc.property(SAMPLES, fc.integer({ min: 2, max: 20 }), (samples, size) => {
      const window = new SampleWindow(size)
      for (const sample of samples) window.add(sample)
      const kept = samples.slice(-size)
      const mean = kept.reduce((sum, sample) => sum + sample, 0) / kept.length
      const variance = kept.reduce((sum, sample) => sum + (sample - mean) ** 2, 0) / kept.length
      expect(window.count).toBe(kept.length)
      expect(window.mean).toBeCloseTo(mean, 9)
      expect(window.deviation(0)).toBeCloseTo(Math.sqrt(variance), 6)
    }),
  )
})

it('the sorted window ranks the last samples', () => {
  const share = fc.double({ min: 0, max: 1, noNaN: true })
  fc.assert(
    fc.property(SAMPLES, fc.integer({ min: 1, max: 20 }), share, fc.nat(50), (samples, size, part, value) => {
      const window = new SortedWindow(size)
      for (const sample of samples) window.add(sample)
      const kept = samples.slice(-size).sort((a, b) => a - b)
      expect(window.quantile(part)).toBe(kept[Math.max(0, Math.ceil(part * kept.length) - 1)])
      expect(window.shareUpTo(value)).toBe(kept.filter((sample) => sample <= value).length / kept.length)
    }),
  )
})
