import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { createRandom, forkRandom, randomInteger } from '../../src/base/time/random.js'
import { RealClock, VirtualClock } from '../../src/base/time/virtual-clock.js'

describe('virtual clock', () => {
  it('runs timers by time, then by insertion, and skips cancelled ones', () => {
    const delays = fc.array(fc.record({ delayMs: fc.nat(20), isCancelled: fc.boolean() }), { maxLength: 100 })
    fc.assert(
      fc.property(delays, (timers) => {
        const clock = new VirtualClock(500)
        const ran: number[] = []
        const handles = timers.map(({ delayMs }, index) => clock.schedule(delayMs, () => ran.push(index)))
        for (const [index, { isCancelled }] of timers.entries()) if (isCancelled) handles[index]!.cancel()
        clock.runFor(20)
        const expected = timers
          .map((timer, index) => ({ ...timer, index }))
          .filter((timer) => !timer.isCancelled)
          .sort((a, b) => a.delayMs - b.delayMs || a.index - b.index)
          .map((timer) => timer.index)
        expect(ran).toEqual(expected)
        expect(clock.nowMs()).toBe(520)
      }),
    )
  })

  it('reports the running timer’s time, and schedules new timers from it', () => {
    const clock = new VirtualClock()
    const seen: number[] = []
    clock.schedule(10, () => {
      seen.push(clock.nowMs())
      clock.schedule(5, () => seen.push(clock.nowMs()))
      clock.schedule(-3, () => seen.push(clock.nowMs()))
    })
    clock.runFor(100)
    expect(seen).toEqual([10, 10, 15])
    expect(clock.eventCount).toBe(3)
  })

  it('leaves later timers for a later run', () => {
    const clock = new VirtualClock()
    let ran = 0
    clock.schedule(10, () => {
      ran += 1
    })
    clock.runFor(9.9)
    expect(ran).toBe(0)
    expect(clock.nextEventMs()).toBe(10)
    clock.runFor(0.1)
    expect(ran).toBe(1)
    expect(clock.nextEventMs()).toBeUndefined()
  })

  it('runs until a condition holds, and says when it did not', () => {
    const clock = new VirtualClock()
    let count = 0
    const tick = () => {
      count += 1
      clock.schedule(10, tick)
    }
    tick()
    expect(clock.runUntil(() => count === 5, 1000)).toBe(true)
    expect(clock.nowMs()).toBe(40)
    expect(clock.runUntil(() => count === 1000, 100)).toBe(false)
    expect(clock.nowMs()).toBe(140)
  })

  it('keeps no heap of cancelled timers', () => {
    const clock = new VirtualClock()
    for (let index = 0; index < 100_000; index += 1) clock.schedule(1e9, () => {}).cancel()
    expect(clock.nextEventMs()).toBeUndefined()
    let ran = 0
    for (let index = 0; index < 3000; index += 1) {
      const timer = clock.schedule(index, () => {
        ran += 1
      })
      if (index % 3 !== 0) timer.cancel()
    }
    clock.runFor(3000)
    expect(ran).toBe(1000)
  })

  it('a cancelled or past timer may be cancelled again', () => {
    const clock = new VirtualClock()
    const timer = clock.schedule(1, () => {})
    clock.runFor(2)
    timer.cancel()
    timer.cancel()
    expect(clock.nextEventMs()).toBeUndefined()
  })

  it('propagates a timer’s exception, then continues with the next timer', () => {
    const clock = new VirtualClock()
    let ran = false
    clock.schedule(1, () => {
      throw new Error('from the timer')
    })
    clock.schedule(2, () => {
      ran = true
    })
    expect(() => clock.runFor(10)).toThrow('from the timer')
    clock.runFor(10)
    expect(ran).toBe(true)
  })
})

describe('real clock', () => {
  it('is monotonic, calls once, and not after cancel', async () => {
    const clock = new RealClock()
    const before = clock.nowMs()
    let cancelled = false
    clock
      .schedule(1, () => {
        cancelled = true
      })
      .cancel()
    await new Promise<void>((resolve) => clock.schedule(5, resolve))
    expect(clock.nowMs()).toBeGreaterThan(before)
    expect(cancelled).toBe(false)
  })
})

describe('random', () => {
  it('gives one sequence for one seed, and others for others', () => {
    const take = (seed: number) => Array.from({ length: 20 }, createRandom(seed))
    expect(take(7)).toEqual(take(7))
    expect(take(7)).not.toEqual(take(8))
    expect(take(0)).not.toEqual(take(1))
  })

  it('stays in [0, 1) and spreads evenly', () => {
    const random = createRandom(42)
    const buckets = new Array(10).fill(0)
    for (let index = 0; index < 100_000; index += 1) {
      const value = random()
      buckets[Math.floor(value * 10)] += 1
    }
    expect(Object.keys(buckets)).toHaveLength(10)
    // Nine degrees of freedom: 33.7 is exceeded once in 10,000 seeds; this one is fixed.
    const chiSquare = buckets.reduce((sum, count) => sum + (count - 10_000) ** 2 / 10_000, 0)
    expect(chiSquare).toBeLessThan(33.7)
  })

  it('forks without a common sequence', () => {
    const random = createRandom(3)
    const a = forkRandom(random)
    const b = forkRandom(random)
    expect(Array.from({ length: 5 }, a)).not.toEqual(Array.from({ length: 5 }, b))
  })

  it('draws integers over the whole range, both ends included', () => {
    const random = createRandom(5)
    const seen = new Set(Array.from({ length: 200 }, () => randomInteger(random, -1, 2)))
    expect([...seen].sort((a, b) => a - b)).toEqual([-1, 0, 1, 2])
  })
})
