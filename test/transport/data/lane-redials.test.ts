import { expect, it } from 'vitest'
import type { Deadline } from '../../../src/base/time/deadlines.js'
import type { Association } from '../../../src/transport/data/association.js'
import type { Lane } from '../../../src/transport/data/lane.js'
import { LaneHealth } from '../../../src/transport/data/lane-health.js'
import { LaneProgress } from '../../../src/transport/data/lane-progress.js'
import type { Outbox } from '../../../src/transport/data/outbox.js'

/** The first `excused` lanes lead to unreachable peers. */
function quietLanes(length: number, excused = 0) {
  let check: Deadline | undefined
  const redialled: Lane<never>[] = []
  const health = new LaneHealth<never, never>({
    nowMs: () => 0,
    set: (deadline) => {
      check = deadline
    },
    associationOf: (lane) =>
      ({ hasSocket: true, uid: `${lanes.indexOf(lane)}` }) as Association<never, never>,
    expectsAcks: () => true,
    isExcused: ({ uid }) => Number(uid) < excused,
    hasLagged: () => false,
    redial: (_, lane) => redialled.push(lane),
    queued: () => {},
    onChange: () => {},
  })
  const outbox = { unackedBytes: 1, awaitsAck: true, ackedPosition: 0 } as Outbox
  const lanes = Array.from(
    { length },
    () => ({ outbox, isOpen: true, progress: new LaneProgress(outbox) }) as Lane<never>,
  )
  for (const lane of lanes) health.watch(lane)
  return { lanes, redialled, tick: () => check?.run() }
}

it('500 lanes behind a partition delay neither the redial nor the report of a reachable peer', () => {
  const { lanes, redialled, tick } = quietLanes(501, 500)
  for (let i = 0; i < 4; i++) tick()
  expect(redialled).toContain(lanes[500])
  for (let i = 0; i < 6; i++) tick()
  expect(lanes.flatMap(({ progress }, at) => (progress.stall ? at : []))).toEqual([500])
})

it('100 quiet lanes get one new connection each, and at most 32 per check', () => {
  const { redialled, tick } = quietLanes(100)
  const totals = Array.from({ length: 8 }, () => {
    tick()
    return redialled.length
  })
  expect(totals).toEqual([0, 0, 0, 32, 64, 96, 100, 100])
  expect(new Set(redialled).size).toBe(100)
})

it.each([
  { ticks: 1, cause: 'largePackets' },
  { ticks: 4, cause: 'noResponse' },
])('the cause is $cause if a new connection takes $ticks ticks', ({ ticks, cause }) => {
  const progress = new LaneProgress({ unackedBytes: 10_000, ackedPosition: 0 } as Outbox)
  progress.onQuietTick(true)
  for (let i = 0; i < ticks; i++) progress.onQuietTick(false)
  progress.onResumed()
  expect(progress.likelyCause(true)).toBe(cause)
})
