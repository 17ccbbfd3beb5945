import { expect, it } from 'vitest'
import type { Deadline } from '../../../src/time/deadlines.js'
import type { Association } from '../../../src/transport/data/association.js'
import type { Lane } from '../../../src/transport/data/lane.js'
import { LaneHealth } from '../../../src/transport/data/lane-health.js'
import { LaneProgress } from '../../../src/transport/data/lane-progress.js'
import type { Outbox } from '../../../src/transport/data/outbox.js'

it('100 quiet lanes get one new connection each, and at most 32 per check', () => {
  let check: Deadline | undefined
  const redialled: Lane<never>[] = []
  const health = new LaneHealth<never, never>({
    nowMs: () => 0,
    set: (deadline) => {
      check = deadline
    },
    associationOf: () => ({ hasSocket: true }) as Association<never, never>,
    expectsAcks: () => true,
    isExcused: () => false,
    redial: (_, lane) => redialled.push(lane),
    queued: () => {},
    onChange: () => {},
    onSettled: () => {},
  })
  const outbox = { unackedBytes: 1, ackedPosition: 0 } as Outbox
  for (let i = 0; i < 100; i++)
    health.watch({ outbox, isOpen: true, progress: new LaneProgress(outbox) } as Lane<never>)
  const totals = Array.from({ length: 8 }, () => {
    check?.run()
    return redialled.length
  })
  expect(totals).toEqual([0, 0, 0, 32, 64, 96, 100, 100])
  expect(new Set(redialled).size).toBe(100)
})
