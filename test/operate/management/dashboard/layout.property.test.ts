import fc from 'fast-check'
import { expect, it } from 'vitest'
import { askDelayMs, retryDelayMs } from '../../../../src/operate/management/dashboard/feed/backoff.js'
import { DASHBOARD_LIMITS } from '../../../../src/operate/management/dashboard/limits.js'
import { nearest, ringLayout, spread } from '../../../../src/operate/management/dashboard/ring/layout.js'

it('gives every member a place of its own on the ring, where the pointer finds it', () => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 2000 }), fc.integer({ min: 50, max: 800 }), (count, radius) => {
      const layout = ringLayout(count, radius)
      expect(layout.places).toHaveLength(count)
      for (const i of [0, count >> 1, count - 1]) {
        const { x, y } = layout.places[i]!
        expect(Math.hypot(x, y)).toBeLessThanOrEqual(radius + 1e-6)
        expect(nearest(layout, x, y)).toBe(i)
        const others = layout.places.filter((_, other) => other !== i)
        const gap = Math.min(...others.map((other) => Math.hypot(other.x - x, other.y - y)))
        // The chord between neighbours is a little shorter than the arc.
        expect(gap).toBeGreaterThan(layout.cell * 0.6)
      }
    }),
    { numRuns: 50 },
  )
})

it('keeps lines of text apart, in their order and inside', () => {
  const heights = fc.array(fc.integer({ min: -300, max: 300 }), { minLength: 1, maxLength: 40 })
  fc.assert(
    fc.property(heights, (some) => {
      const wanted = some.toSorted((a, b) => a - b)
      const spaced = spread(wanted, 15, -300, 300)
      for (const [i, y] of spaced.entries()) {
        expect(y).toBeGreaterThanOrEqual(-300)
        expect(y).toBeLessThanOrEqual(300)
        if (i > 0) expect(y - spaced[i - 1]!).toBeGreaterThanOrEqual(15)
      }
    }),
  )
})

it('backs off within its limits, with jitter', () => {
  const { reconnectMinMs, reconnectMaxMs, askEveryMs, askEveryMaxMs } = DASHBOARD_LIMITS
  expect([retryDelayMs(0, 0), retryDelayMs(0, 1)]).toEqual([reconnectMinMs / 2, reconnectMinMs])
  expect([retryDelayMs(1000, 0), retryDelayMs(1000, 1)]).toEqual([reconnectMaxMs / 2, reconnectMaxMs])
  expect([askDelayMs(1), askDelayMs(1e9)]).toEqual([askEveryMs, askEveryMaxMs])
})
