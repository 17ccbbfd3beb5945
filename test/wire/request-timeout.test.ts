import fc from 'fast-check'
import { expect, it } from 'vitest'
import { decodeTimeout, encodeTimeout } from '../../src/wire/data-frame.js'

const TIMEOUT_MS_MAX = 2 ** 31 - 1

it('a request timeout fits in a byte and is never rounded down', () => {
  const anyMs = fc.oneof(fc.integer({ min: 1, max: 5000 }), fc.integer({ min: 1, max: TIMEOUT_MS_MAX }))
  const holds = (timeoutMs: number) => {
    const code = encodeTimeout(timeoutMs)
    expect(code).toBeGreaterThan(0)
    expect(code).toBeLessThan(256)
    expect(decodeTimeout(code)).toBeGreaterThanOrEqual(timeoutMs)
    expect(decodeTimeout(code)).toBeLessThanOrEqual(Math.max(9, timeoutMs * 1.125))
  }
  fc.assert(fc.property(anyMs, holds))
  for (const edgeMs of [1, 8, 9, 10, 15, 16, 17, 300, 10_000, 2 ** 30, TIMEOUT_MS_MAX]) holds(edgeMs)
})

it('code 0 means no timeout', () => {
  expect(decodeTimeout(0)).toBe(Number.POSITIVE_INFINITY)
})
