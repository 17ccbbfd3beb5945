/** Alarms and the handlers' time in a turn of the event loop. */
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { AlarmQueue } from '../../../../src/services/units/sharding/alarm-queue.js'
import type { EventLoop } from '../../../../src/time/clock.js'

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
