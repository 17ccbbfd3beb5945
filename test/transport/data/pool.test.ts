/** The pool of lanes: when they are opened, kept, closed and given up. */
import { describe, expect, it } from 'vitest'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { DATA_OVERHEAD_BYTES, encodeAck, Lane } from '../../../src/wire/data-frame.js'
import { LaneWorld } from './lane-world.js'
import { addPlane, socketOf } from './plane-world.js'

const BODY = Uint8Array.of(1, 2, 3)

function pair(options: Parameters<typeof addPlane>[2] = {}) {
  const world = new LaneWorld()
  const a = addPlane(world, 0, options)
  const b = addPlane(world, 1, options)
  return { world, a, b }
}

describe('a peer that is not linked yet', () => {
  it('times out from its first message, regardless of earlier idle time', async () => {
    const { world, a, b } = pair()
    world.cut(a.node, b.node)
    await world.pass(100_000)
    a.send(b, 1, BODY)
    await world.pass(9_900)
    expect(a.ends).toEqual([])
    await world.pass(200)
    expect(a.ends).toEqual(['unreachable'])
    expect(a.letters).toMatchObject([{ correlation: 1, bytes: 3, sent: false, reason: 'unreachable' }])
  })

  it('gets the queued messages if it answers in time', async () => {
    const { world, a, b } = pair()
    world.cut(a.node, b.node)
    a.send(b, 1, BODY)
    a.send(b, 2, BODY, 'large')
    await world.pass(9_000)
    world.heal(a.node, b.node)
    await world.pass(1_000)
    expect(b.correlations.sort()).toEqual([1, 2])
    await world.pass(60_000)
    expect(a.letters).toEqual([])
  })

  it('and known only by address is identified when it answers', async () => {
    const { world, a, b } = pair()
    const association = a.plane.ensureAt(b.node.address)
    a.sendOn(association, 1, BODY)
    await world.pass(100)
    expect(association.uid).toBe(b.node.uid)
    expect(a.plane.get(b.node.uid)).toBe(association)
    expect(b.correlations).toEqual([1])
  })

  it('has one association for its address and its uid', async () => {
    const { world, a, b } = pair()
    a.sendOn(a.plane.ensureAt(b.node.address), 1, BODY)
    a.send(b, 2, BODY)
    await world.pass(20_000)
    expect(b.correlations).toEqual([1, 2])
    expect(a.letters).toEqual([])
  })
})

describe('a batch of frames', () => {
  it('that ends in a fault still flushes the output of its valid frames', async () => {
    const { world, a, b } = pair()
    const c = addPlane(world, 2)
    b.send(c, 1, BODY)
    a.send(b, 1, BODY)
    await world.pass(200)
    b.onReceived = ({ correlation }) => correlation === 2 && b.send(c, 2, BODY)
    const socket = socketOf(world, a)
    // One valid frame and one invalid frame in the same batch.
    const good = socket.peer
    good.pieces = (count) => count
    socket.pieces = (count) => count
    a.send(b, 2, BODY)
    await world.pass(0)
    socket.inject(Uint8Array.of(255, 255, 255, 255))
    await world.pass(0.2)
    expect(b.faults).toEqual(['frameTooLarge'])
    await world.pass(10)
    expect(c.correlations).toEqual([1, 2])
    // The cached time must advance too, so that a new message gets its full timeout.
    world.cut(b.node, c.node)
    b.send(c, 3, BODY)
    await world.pass(9_000)
    expect(b.ends).toEqual([])
  })

  it('flushes frames that are queued from onRoom', async () => {
    const { world, a, b } = pair()
    a.send(b, 1, BODY)
    await world.pass(200)
    let given = 0
    b.onReceived = (_, association) => b.sendOn(association, 100, BODY)
    b.onRoomOf = (association) => {
      given += 1
      if (given === 1) b.sendOn(association, 101, BODY)
    }
    given = 0
    a.send(b, 2, BODY)
    await world.pass(5)
    expect(a.correlations).toEqual([100, 101])
  })
})

describe('an idle lane', () => {
  it('is closed, and opened again when it is needed', async () => {
    const { world, a, b } = pair({ laneIdleMs: 1000 })
    a.send(b, 1, BODY)
    await world.pass(5_000)
    expect(world.openLanes).toEqual([])
    expect(a.plane.counters.lanesClosedIdle + b.plane.counters.lanesClosedIdle).toBeGreaterThan(0)
    expect(a.node.disconnects).toEqual(['10.0.0.2:7000'])
    a.send(b, 2, BODY)
    await world.pass(100)
    expect(b.correlations).toEqual([1, 2])
    expect(a.letters).toEqual([])
  })

  it('is not one that only sends', async () => {
    const { world, a, b } = pair({ laneIdleMs: 1000 })
    for (let index = 0; index < 50; index += 1) {
      a.send(b, index, BODY)
      await world.pass(200)
    }
    expect(world.lanes.length).toBe(1)
    expect(b.correlations.length).toBe(50)
  })

  it('is not one that the messaging layer holds open', async () => {
    const { world, a, b } = pair({ laneIdleMs: 1000 })
    a.send(b, 1, BODY)
    await world.pass(200)
    a.laneTo(b).held = 1
    b.laneTo(a).held = 1
    await world.pass(10_000)
    expect(world.openLanes.length).toBe(1)
    expect(world.lanes.length).toBe(1)
  })
})

describe('an association', () => {
  it('that is held open ends when its peer is gone, even with an empty outbox', async () => {
    const { world, a, b } = pair()
    a.send(b, 1, BODY)
    await world.pass(200)
    a.laneTo(b).held = 1
    world.crash(b.node)
    await world.pass(9_000)
    expect(a.ends).toEqual([])
    await world.pass(2_000)
    expect(a.ends).toEqual(['unreachable'])
  })

  it('that is idle survives the loss of its peer', async () => {
    const { world, a, b } = pair()
    a.send(b, 1, BODY)
    await world.pass(200)
    world.crash(b.node)
    await world.pass(60_000)
    expect(a.ends).toEqual([])
    expect(a.letters).toEqual([])
  })

  it('can be recreated from its own onEnded callback', async () => {
    const { world, a, b } = pair()
    a.sendOn(a.plane.ensureAt(b.node.address), 1, BODY)
    world.cut(a.node, b.node)
    await world.pass(9_999)
    a.onLetter = () => {
      world.heal(a.node, b.node)
      if (a.letters.length === 1) a.sendOn(a.plane.ensureAt(b.node.address), 2, BODY)
    }
    await world.pass(1_000)
    expect(a.letters.map(({ correlation }) => correlation)).toEqual([1])
    expect(b.correlations).toEqual([2])
  })
})

describe('the association table', () => {
  it('evicts the longest idle peer at its limit', async () => {
    const { world, a, b } = pair()
    const { associationsMax } = DATA_LIMITS
    a.send(b, 1, BODY)
    await world.pass(200)
    world.cut(a.node, b.node)
    await world.pass(10)
    for (let index = 0; index < associationsMax - 1; index += 1)
      a.plane.ensure(uidOf(index), { host: 'h', port: 1 + index }, 'n')
    expect(a.ends).toEqual([])
    a.plane.ensure(uidOf(associationsMax), { host: 'i', port: 1 }, 'n')
    expect(a.ends).toEqual(['closed'])
    // An unused association counts as the longest idle.
    expect(a.plane.get(b.node.uid)).toBeDefined()
  })
})

function uidOf(index: number): string {
  return (0x1000_0000 + index).toString(16).padStart(16, '0')
}

describe('invalid acks', () => {
  it('of half a frame cause at worst incorrect dead letters', async () => {
    const { world, a, b } = pair()
    const lane = a.laneTo(b)
    // Fill exactly one segment, so that a misaligned read would overrun it.
    a.send(b, 1, new Uint8Array(DATA_LIMITS.segmentBytes[0]! - 2 * DATA_OVERHEAD_BYTES - 1))
    await world.pass(2)
    expect(lane.outbox.endPosition).toBe(DATA_LIMITS.segmentBytes[0])
    const received = lane.outbox.endPosition - 2
    socketOf(world, b).inject(encodeAck(Lane.ordinary, { received, frames: 1 }))
    await world.pass(1)
    expect(lane.outbox.ackedPosition).toBe(received)
    a.plane.end(a.to(b), 'quarantined')
    expect(a.ends).toEqual(['quarantined'])
  })
})
