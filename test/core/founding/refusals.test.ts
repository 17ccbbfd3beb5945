/** An address that has refused, and whose dials are then lost. */
import { expect, test } from 'vitest'
import type { Env } from '../../../src/core/context/context.js'
import { Refusals } from '../../../src/core/founding/refusals.js'

const ADDRESS = { host: 'a', port: 7000 }

test('is called again while its refusals still count, and twice a second at most', () => {
  const calledMs: number[] = []
  const env = { nowMs: 0, calls: { again: (): unknown => calledMs.push(env.nowMs) } }
  const refusals = new Refusals(env as unknown as Env, () => 15_000)
  for (const startMs of [0, 20_000]) {
    refusals.dialFailed(ADDRESS, true)
    expect(refusals.lossyAmong([ADDRESS])).toEqual(startMs > 0 ? [ADDRESS] : [])
    for (; env.nowMs < startMs + 20_000; env.nowMs += 100) refusals.dialFailed(ADDRESS, false)
    expect(calledMs.splice(0)).toEqual(Array.from({ length: 21 }, (_, i) => startMs + i * 500))
  }
})

test('brings no storm where a thousand refuse and fail by turns', () => {
  let calls = 0
  const env = { nowMs: 0, calls: { again: () => calls++ } }
  const refusals = new Refusals(env as unknown as Env, () => 15_000)
  const all = Array.from({ length: 1000 }, (_, i) => ({ host: 'a', port: 7000 + i }))
  for (const isRefused of [true, false, true, false, true])
    for (const address of all) refusals.dialFailed(address, isRefused)
  expect([calls, refusals.lossyAmong(all).length]).toEqual([1000, 15])
})
