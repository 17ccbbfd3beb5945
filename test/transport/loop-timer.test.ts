/** The one timer of the `net` transport. */

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { LoopTimer } from '../../src/transport/net/net-transport.js'

describe('the timer of the loop', () => {
  let due: number[]
  let timer: LoopTimer
  beforeEach(() => {
    vi.useFakeTimers()
    due = []
    // To the nearest ten: a simulated immediate may take a millisecond.
    timer = new LoopTimer(() => due.push(Math.round(performance.now() / 10) * 10))
  })
  afterEach(() => {
    vi.useRealTimers()
  })

  it.each([
    [[100, 50], [50]],
    [[50, 100], [100]],
    [[0, -1], [0]],
    [[0, 100], [100]],
    [[50, undefined], []],
    [[0, undefined], []],
    [[50, undefined, 100], [100]],
    [[0, undefined, 100], [100]],
  ])('armed for %j is due at %j, and can be armed again', (times, expected) => {
    for (const atMs of times) timer.arm(atMs)
    expect([due, vi.getTimerCount()]).toEqual([[], expected.length])
    vi.advanceTimersByTime(200)
    timer.arm(300)
    vi.advanceTimersByTime(200)
    expect(due).toEqual([...expected, 300])
  })
})
