/** The pace at which a node starts its alarms. */
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import type { EventLoop } from '../../../../src/base/time/clock.js'
import { AlarmQueue } from '../../../../src/services/units/sharding/alarm-queue.js'

it('lets the event loop turn after 10 ms of handlers', async () => {
  let [nowMs, fired] = [0, 0]
  const tasks: (() => void)[] = []
  const queue = new AlarmQueue({
    nowMs: () => nowMs,
    preciseMs: () => nowMs,
    schedule: () => ({ cancel() {} }),
    loop: { nextTurn: (task) => void tasks.push(task) } as EventLoop,
  })
  for (let i = 0; i < 100; i++)
    queue.add('accounts', async () => {
      await Promise.resolve()
      nowMs += 2
      fired += 1
    })
  for (let turn = 1; turn <= 20; turn++) {
    for (const task of tasks.splice(0)) task()
    await setImmediate()
    expect(fired).toBe(5 * turn)
  }
})

describe('with handlers that wait', () => {
  /** `step` advances the clock, and returns the number of alarms that have started meanwhile. */
  function waitingAlarms() {
    let [nowMs, started] = [0, 0]
    const timers = new Set<{ readonly atMs: number; run(): void }>()
    const queue = new AlarmQueue({
      nowMs: () => nowMs,
      schedule(delayMs, run) {
        const timer = { atMs: nowMs + delayMs, run }
        timers.add(timer)
        return { cancel: () => void timers.delete(timer) }
      },
    })
    const hang = () => new Promise<void>(() => ++started)
    function add(count: number) {
      for (let i = 0; i < count; i++) queue.add('devices', hang)
    }
    async function step(ms: number) {
      started = 0
      nowMs += ms
      for (const timer of [...timers]) if (timer.atMs <= nowMs && timers.delete(timer)) timer.run()
      await setImmediate()
      return started
    }
    async function steps(...times: number[]) {
      const counts: number[] = []
      for (const ms of times) counts.push(await step(ms))
      return counts
    }
    return { add, steps }
  }

  it('starts more while the event loop keeps up, and begins each backlog slowly', async () => {
    const { add, steps } = waitingAlarms()
    add(1000)
    expect(await steps(0, 100, 100, 200, 100, 100, 100)).toEqual([64, 128, 256, 128, 256, 168, 0])
    add(1000)
    expect(await steps(0)).toEqual([64])
  })

  it('slows down when very many are running', async () => {
    const { add, steps } = waitingAlarms()
    add(25_000)
    const counts = await steps(0, ...Array(17).fill(100))
    expect([Math.max(...counts), ...counts.slice(-2)]).toEqual([4096, 64, 64])
  })
})
