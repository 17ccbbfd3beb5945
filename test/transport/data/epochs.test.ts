/** An abandoned stream leaves no state in the next epoch. */

import { expect, it } from 'vitest'
import { LoopSocket } from '../../../src/transport/loop-socket.js'
import { DATA_OVERHEAD_BYTES, DataKind } from '../../../src/wire/data-frame.js'
import { LaneWorld } from './lane-world.js'
import { addPlane } from './plane-world.js'

it('an abandoned outbox behaves like a new one', () => {
  const outbox = addPlane(new LaneWorld(), 0).laneTo(addPlane(new LaneWorld(), 1)).outbox
  const socket = new LoopSocket(() => {})
  for (const epoch of [7, 8]) {
    for (const id of [1, 2]) outbox.append(DataKind.message, 0, 0, id, new Uint8Array(0))
    outbox.flush(socket, true)
    expect(outbox.acknowledge(DATA_OVERHEAD_BYTES, 1, true)).toBe(true)
    outbox.queueAck(new Uint8Array(1))
    const lost: number[] = []
    outbox.abandon(epoch, ({ correlation }) => lost.push(correlation))
    expect(lost).toEqual([2])
    expect(outbox).toMatchObject({
      epoch,
      endPosition: 0,
      ackedPosition: 0,
      unsentBytes: 0,
      frames: 0,
      unackedFrames: 0,
      isFresh: true,
      hasWork: false,
    })
  }
})

it('a peer that repeatedly restarts its stream is received and acknowledged each time', () => {
  const world = new LaneWorld()
  const [a, b] = [addPlane(world, 0), addPlane(world, 1)]
  for (const topic of ['t', 'u', 'v']) {
    a.send(b, 1, new Uint8Array(3), 'ordinary', topic)
    world.clock.runFor(100)
    a.plane.end(a.to(b), 'closed')
    world.clock.runFor(100)
  }
  expect(b.received.map(({ topic }) => topic)).toEqual(['t', 'u', 'v'])
  expect([...a.letters, ...a.faults, ...b.faults]).toEqual([])
  expect(b.callbacks).toEqual(['peerReset ordinary', 'peerReset ordinary'])
})
