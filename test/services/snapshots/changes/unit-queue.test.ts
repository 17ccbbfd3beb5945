/** When a unit is idle, so that its change may bypass the queue. */
import { expect, test } from 'vitest'
import { UnitQueue } from '../../../../src/services/snapshots/unit-queue.js'
import { gate, settled } from '../../units/scripted-node.js'

test('the end of a shared task frees only the units without a later one', async () => {
  const [queue, shared] = [new UnitQueue(), Promise.resolve()]
  for (const unit of 'xy') queue.hold(unit, shared)
  void queue.take('x', () => gate().passed)
  await settled()
  expect([queue.isIdle('x'), queue.isIdle('y')]).toEqual([false, true])
})

test('a task that has ended holds no unit', async () => {
  const [queue, shared] = [new UnitQueue(), Promise.resolve()]
  for (const unit of 'xy') {
    queue.hold(unit, shared)
    await settled()
    expect(queue.isIdle(unit)).toBe(true)
  }
})
