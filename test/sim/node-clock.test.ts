import { beforeEach, describe, expect, it } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { NodeClock } from '../../src/lab/sim/node-clock.js'

describe("a node's clock", () => {
  let truth: VirtualClock
  beforeEach(() => {
    truth = new VirtualClock(1000)
  })

  /** Schedules timers. The result collects the local time and the simulation time of each that fires. */
  const schedule = (clock: NodeClock, delaysMs: readonly number[]) => {
    const fired: { ownMs: number; trueMs: number }[] = []
    for (const delayMs of delaysMs) {
      clock.schedule(delayMs, () => fired.push({ ownMs: clock.nowMs(), trueMs: truth.nowMs() }))
    }
    return fired
  }

  it('follows simulation time by default', () => {
    const clock = new NodeClock(truth)
    const fired = schedule(clock, [0.1, 333.3])
    truth.runFor(500)
    expect(fired).toEqual([0.1, 333.3].map((ms) => ({ ownMs: 1000 + ms, trueMs: 1000 + ms })))
  })

  it('that runs fast reaches its timers early, and one that runs slowly late', () => {
    const [fast, slow] = [new NodeClock(truth, 1.25), new NodeClock(truth, 0.8)]
    const [early, late] = [schedule(fast, [1000]), schedule(slow, [1000])]
    truth.runFor(2000)
    expect(early).toEqual([{ ownMs: 2000, trueMs: 1800 }])
    expect(late).toEqual([{ ownMs: 2000, trueMs: 2250 }])
    expect([fast.nowMs(), slow.nowMs()]).toEqual([3500, 2600])
  })

  it('that jumps ahead fires at once what has become due, in order, and the rest sooner', () => {
    const clock = new NodeClock(truth)
    const fired = schedule(clock, [3000, 1000, 6000])
    const cancelled = clock.schedule(2000, () => fired.push({ ownMs: -1, trueMs: -1 }))
    truth.runFor(500)
    cancelled.cancel()
    clock.jump(5000)
    truth.runFor(1000)
    expect(fired).toEqual([
      { ownMs: 6500, trueMs: 1500 },
      { ownMs: 6500, trueMs: 1500 },
      { ownMs: 7000, trueMs: 2000 },
    ])
  })

  it('never fires a timer early because of rounding', () => {
    for (let step = 1; step <= 500; step += 1) {
      const clock = new NodeClock(truth, 1 + step / 9999)
      const dueMs = clock.nowMs() + step / 7
      let wokenMs = 0
      clock.schedule(dueMs - clock.nowMs(), () => {
        wokenMs = clock.nowMs()
      })
      truth.runFor(step)
      expect(wokenMs).toBeGreaterThanOrEqual(dueMs)
    }
  })
})
