/** Missing acks reveal a dead lane even while the control link is up. */
import { expect, it } from 'vitest'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { LaneWorld } from './lane-world.js'
import { addPlane, socketOf } from './plane-world.js'

const BODY = Uint8Array.of(1, 2, 3)

it.each([
  { by: 'a repeated redial', refusedMs: 7_000, stuck: 0 },
  { by: 'the ack timeout', refusedMs: 2 * DATA_LIMITS.ackTimeoutMs, stuck: 1 },
])(
  'gets another socket by $by, and delivers once what was sent on the old one',
  async ({ refusedMs, stuck }) => {
    const world = new LaneWorld()
    const a = addPlane(world, 0)
    const b = addPlane(world, 1)
    a.send(b, 1, BODY)
    await world.pass(1_000)
    const dead = socketOf(world, a)
    dead.peer.setReading(false)
    a.send(b, 2, BODY)
    world.refuseLanes = true
    await world.pass(refusedMs)
    world.refuseLanes = false
    expect(b.correlations).toEqual([1])
    await world.pass(3_000)
    expect(dead.destroyed).toBe(true)
    expect(b.correlations).toEqual([1, 2])
    expect(a.plane.counters.lanesStuck).toBe(stuck)
  },
)

it('keeps a socket on which acks come, however slowly it drains', async () => {
  const world = new LaneWorld()
  const a = addPlane(world, 0)
  const b = addPlane(world, 1)
  a.send(b, 0, BODY)
  await world.pass(1_000)
  const socket = socketOf(world, a)
  for (let sent = 1; sent <= 60; sent += 1) {
    a.send(b, sent, BODY)
    await world.pass(1_000)
  }
  expect(socket.destroyed).toBe(false)
  expect(b.correlations.length).toBe(61)
  expect(a.plane.counters.lanesStuck).toBe(0)
})
