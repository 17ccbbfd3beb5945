import { mock } from 'node:test'
import { expect, onTestFinished, test, vi } from 'vitest'
import { OneTimer, systemClock } from '../../src/base/time/clock.js'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'

/** Resolves once a timer has fired three times, with the same delay. */
function fireThrice(): Promise<void> {
  return new Promise((resolve) => {
    let left = 3
    const timer = new OneTimer({ ...systemClock, nowMs: () => 0 }, () =>
      --left > 0 ? timer.arm(1) : resolve(),
    )
    timer.arm(1)
  })
}

test('a periodic deadline uses one timer of Node.js', async () => {
  const schedule = vi.spyOn(systemClock, 'schedule')
  onTestFinished(() => schedule.mockRestore())
  await fireThrice()
  expect(schedule).toHaveBeenCalledOnce()
})

test('a periodic deadline keeps firing under the mock timers of node:test', async () => {
  mock.timers.enable({ apis: ['setTimeout'] })
  const fired = fireThrice()
  for (let i = 0; i < 3; i++) mock.timers.tick(1)
  mock.timers.reset()
  await expect(fired).resolves.toBeUndefined()
})

test.each([11 / 12, 13 / 12])('a long wait ends on time while timers run at %f of the rate', (rate) => {
  const time = new VirtualClock()
  const schedule = (delayMs: number, task: () => void) => time.schedule(Math.ceil(delayMs / rate), task)
  let dueAtMs = 0
  const timer = new OneTimer({ loop: systemClock.loop, nowMs: () => time.nowMs(), schedule }, () => {
    dueAtMs = time.nowMs()
  })
  timer.arm(20_000)
  time.runTo(30_000)
  expect(Math.abs(dueAtMs - 20_000)).toBeLessThanOrEqual(23)
})
