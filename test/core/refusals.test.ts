/** An address that has refused, and whose dials are then lost. */
import { expect, test } from 'vitest'
import type { Env } from '../../src/core/env.js'
import { Refusals } from '../../src/core/refusals.js'

const ADDRESS = { host: 'a', port: 7000 }

test('is called again while its refusals still count, and twice a second at most', () => {
  const calledMs: number[] = []
  const env = { nowMs: 0, calls: { again: (): unknown => calledMs.push(env.nowMs) } }
  const refusals = new Refusals(env as unknown as Env, () => 15_000)
  for (const startMs of [0, 20_000]) {
    refusals.dialFailed(ADDRESS, true)
    expect(refusals.isLossy(ADDRESS)).toBe(startMs > 0)
    for (; env.nowMs < startMs + 20_000; env.nowMs += 100) refusals.dialFailed(ADDRESS, false)
    expect(calledMs.splice(0)).toEqual(Array.from({ length: 21 }, (_, i) => startMs + i * 500))
  }
})
