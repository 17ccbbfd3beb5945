import { expect, it } from 'vitest'
import type { Deadline } from '../../../src/base/time/deadlines.js'
import { AckWatch } from '../../../src/transport/data/ack-watch.js'
import type { Lane } from '../../../src/transport/data/lane.js'
import { DATA_LIMITS } from '../../../src/transport/limits.js'

it('reports an overdue lane once, and then stops checking', () => {
  let nowMs = 0
  const due: Deadline[] = []
  const reportedAtMs: number[] = []
  const watch = new AckWatch<unknown>({
    nowMs: () => nowMs,
    set: (deadline) => void due.push(deadline),
    onOverdue: () => void reportedAtMs.push(nowMs),
  })
  watch.onWritten({ progress: {}, outbox: { awaitsAck: true } } as Lane<unknown>)
  for (const share of [0.5, 1, 2]) {
    nowMs = share * DATA_LIMITS.ackOverdueMs
    due.shift()!.run()
  }
  expect([reportedAtMs, due]).toEqual([[DATA_LIMITS.ackOverdueMs], []])
})
