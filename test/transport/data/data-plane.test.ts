/** The data plane's counters, timers and resource release. */

import { beforeEach, describe, expect, it } from 'vitest'
import type { DataPlaneOptions } from '../../../src/transport/data/data-plane-ports.js'
import { DATA_LIMITS, TRANSPORT_LIMITS } from '../../../src/transport/limits.js'
import type { DataLane } from '../../../src/transport/transport.js'
import { DATA_OVERHEAD_BYTES } from '../../../src/wire/data-frame.js'
import { LaneWorld } from './lane-world.js'
import { addPlane, type PlaneNode } from './plane-world.js'

const BODY = Uint8Array.of(1, 2, 3)

let world: LaneWorld
let a: PlaneNode
let b: PlaneNode
let c: PlaneNode

function setUp(options: Partial<DataPlaneOptions> = {}): void {
  world = new LaneWorld()
  a = addPlane(world, 0, options)
  b = addPlane(world, 1)
  c = addPlane(world, 2)
}
beforeEach(() => setUp())

const pass = (ms: number) => world.clock.runFor(ms)

function deliver(to = b, lane: DataLane = 'ordinary'): void {
  a.send(to, 1, BODY, lane)
  pass(100)
}

/** Records lane dials, for the test to answer. */
function keepDials() {
  const dials: { lane: DataLane; dial: number; atMs: number }[] = []
  a.node.openLane = (_, lane, dial) => dials.push({ lane, dial, atMs: world.clock.nowMs() })
  return dials
}

const failDial = (lane: DataLane = 'ordinary') =>
  a.node.onEvent({ type: 'laneFailed', uid: b.node.uid, lane, dial: 1, reason: 'timeout' })
const gate = () =>
  a.node.onEvent({ type: 'gated', address: b.node.address, reason: 'timeout', attempts: 1, retryInMs: 70 })

describe('lane dials', () => {
  it('are one at a time, and ask for the link once', () => {
    const dials = keepDials()
    deliver()
    deliver(b, 'large')
    failDial('large')
    deliver()
    expect(dials).toMatchObject([{ lane: 'ordinary' }])
    world.join(a.node, b.node, 'ordinary', 1)
    pass(1)
    expect(dials).toMatchObject([{ lane: 'ordinary' }, { lane: 'large' }])
    expect(a.node.connects).toHaveLength(1)
    expect([...a.node.expected.values()]).toEqual([b.node.uid])
  })

  it('back off up to a cap regardless of sends, and reset after an ack', () => {
    world = Object.assign(new LaneWorld(), { random: () => 0.5 })
    a = addPlane(world, 0)
    b = addPlane(world, 1)
    const dials = keepDials()
    const waitAfterFailure = () => {
      const fromMs = world.clock.nowMs()
      failDial()
      failDial()
      a.send(b, 2, BODY)
      pass(700)
      return Math.round(dials.at(-1)!.atMs - fromMs)
    }
    deliver()
    expect(Array.from({ length: 8 }, waitAfterFailure)).toEqual([20, 30, 50, 90, 170, 330, 510, 510])
    world.join(a.node, b.node, 'ordinary', 20)
    pass(100)
    world.killLanes()
    pass(100)
    deliver()
    expect(waitAfterFailure()).toBe(20)
    expect(a.plane.counters.lanesReopened).toBe(9)
  })

  it.each([
    [
      'the peer has opened the lane',
      () => {
        world.join(b.node, a.node, 'ordinary', 9)
        failDial()
      },
    ],
    ['the peer has left', () => a.plane.endPeer(b.node.uid, 'left')],
  ])('are not repeated when %s', (_, happen) => {
    keepDials()
    deliver()
    failDial()
    happen()
    pass(20_000)
    expect(a.plane.counters.lanesReopened).toBe(0)
    expect(a.ends).not.toContain('unreachable')
  })

  it('have numbers of at most 32 bits', () => {
    const dials = keepDials()
    world.join(b.node, a.node, 'ordinary', 0xffff_ffff)
    pass(1)
    world.killLanes()
    pass(1)
    deliver()
    expect(dials).toMatchObject([{ dial: 0xffff_ffff }])
  })

  it('that get no answer time out the peer, counted from the first dial', () => {
    world.link(a.node, b.node)
    keepDials()
    a.send(b, 1, BODY)
    pass(9999)
    expect(a.ends).toEqual([])
    pass(1)
    expect(a.ends).toEqual(['unreachable'])
  })

  it('wait for a new link if the earlier one is down', () => {
    const dials = keepDials()
    world.link(a.node, b.node)
    world.cut(a.node, b.node)
    expect(a.plane.ensureAt(b.node.address).uid).toBe('')
    deliver()
    expect(dials).toEqual([])
  })

  it('do not time out a peer whose other lane is open', () => {
    deliver(b, 'large')
    keepDials()
    deliver()
    pass(11_000)
    expect(a.ends).toEqual([])
  })
})

describe('the slot of an open lane', () => {
  it.each([
    ['its socket breaks', () => world.killLanes()],
    ['its peer leaves', () => a.plane.endPeer(b.node.uid, 'left')],
    [
      'it was replaced, and breaks',
      () => {
        world.join(b.node, a.node, 'ordinary', 9)
        pass(1)
        world.killLanes()
      },
    ],
    [
      'it breaks, and its peer leaves',
      () => {
        world.killLanes()
        pass(1)
        a.plane.endPeer(b.node.uid, 'left')
      },
    ],
  ])('is freed once when %s', (_, end) => {
    setUp({ lanesMax: 2 })
    deliver()
    end()
    pass(1)
    deliver(c)
    deliver(c, 'large')
    expect(a.plane.counters.lanesClosedIdle).toBe(0)
    deliver(addPlane(world, 3))
    expect(a.plane.counters.lanesClosedIdle).toBe(1)
    expect(a.node.wanted).toContain('10.0.0.3:7000')
  })

  it.each([
    [
      'is held',
      () => {
        deliver()
        a.laneTo(b).held = 1
      },
    ],
    ['owes an acknowledgement', () => b.send(a, 1, BODY)],
  ])('is taken from a newer lane if the oldest %s', (_, use) => {
    setUp({ lanesMax: 2 })
    use()
    pass(5)
    for (const lane of ['ordinary', 'large'] as const) {
      world.join(c.node, a.node, lane, 1)
      pass(5)
    }
    expect(world.lanes.map((made) => world.openLanes.includes(made))).toEqual([true, false, true])
  })

  it('is freed with the link whenever it is idle, leaving no timer', () => {
    setUp({ laneIdleMs: 1000 })
    for (const count of [1, 2]) {
      deliver()
      pass(940)
      expect(world.openLanes).toHaveLength(1)
      pass(220)
      expect([
        world.openLanes.length,
        a.node.connects.length,
        a.node.disconnects.length,
        a.plane.counters.lanesClosedIdle,
      ]).toEqual([0, count, count, count])
      pass(70_000)
      expect(world.clock.nextEventMs()).toBeUndefined()
    }
  })

  it('is not freed while an ack is pending', () => {
    setUp({ laneIdleMs: 20 })
    b.send(a, 1, BODY)
    pass(45)
    expect(a.plane.counters.lanesClosedIdle).toBe(0)
  })

  it('is freed on time even if other lanes open', () => {
    setUp({ laneIdleMs: 1000 })
    deliver()
    pass(800)
    deliver(c)
    pass(300)
    expect(a.plane.counters.lanesClosedIdle).toBe(1)
  })
})

describe('a lane', () => {
  it('flushes at the end of the task, or immediately at flushBytes', () => {
    deliver()
    a.send(b, 2, new Uint8Array(DATA_LIMITS.flushBytes - 2 * DATA_OVERHEAD_BYTES))
    expect(a.laneTo(b).outbox.unsentBytes).toBeGreaterThan(0)
    a.send(b, 3, new Uint8Array(0))
    expect(a.laneTo(b).outbox.unsentBytes).toBe(0)
  })

  it('acknowledges within the delay, regardless of other lanes', () => {
    b.send(a, 1, BODY)
    pass(40)
    c.send(a, 1, BODY)
    pass(15)
    expect(b.to(a).hasUnacked).toBe(false)
  })

  it('is not considered stuck for data sent just before the check', () => {
    deliver()
    pass(2 * DATA_LIMITS.ackTimeoutMs - 110)
    deliver()
    expect(a.plane.counters.lanesStuck).toBe(0)
  })

  it('is found stuck in time however many others open meanwhile, and only while it has a socket', () => {
    setUp({ unreachableTimeoutMs: 100_000 })
    deliver()
    b.plane.hold(true)
    deliver()
    pass(14_000)
    deliver(c)
    keepDials()
    pass(16_000)
    expect(a.plane.counters.lanesStuck).toBe(1)
    pass(30_000)
    expect(a.plane.counters.lanesStuck).toBe(1)
  })

  it('compares ranks again after replacing the socket from before a link loss', () => {
    deliver()
    world.cutSilently(a.node, b.node)
    const joined = [7, 6, 7].map((dial) => world.join(b.node, a.node, 'ordinary', dial))
    expect(joined.map(({ sockets }) => sockets[1].destroyed)).toEqual([false, true, true])
  })

  it('does not read while the pool is paused, even if it opened later', () => {
    deliver()
    b.plane.hold(true)
    deliver()
    deliver(b, 'large')
    expect(b.received).toHaveLength(1)
    b.plane.hold(false)
    c.send(b, 1, BODY)
    pass(10)
    expect(b.received).toHaveLength(4)
  })
})

describe('a peer', () => {
  it('whose dials fail is unreachable only without link and lane, and until the next link', () => {
    b.send(a, 1, BODY)
    pass(100)
    gate()
    expect(a.to(b).gatedUntilMs).toBeUndefined()
    world.cutSilently(a.node, b.node)
    gate()
    expect([a.to(b).gatedUntilMs, a.callbacks]).toEqual([world.clock.nowMs() + 70, []])
    world.killLanes()
    pass(1)
    gate()
    world.link(a.node, b.node)
    expect([a.to(b).gatedUntilMs, a.callbacks]).toEqual([undefined, ['unreachable']])
  })

  it('ends once, and does not disconnect a link that it never requested', () => {
    b.send(a, 1, BODY)
    pass(100)
    const association = a.to(b)
    a.node.onEvent({ type: 'quarantinedBy', uid: b.node.uid, address: b.node.address, reason: 'operator' })
    a.plane.end(association, 'left')
    a.sendOn(association, 1, BODY)
    expect([a.ends, a.plane.counters.associationsEnded]).toEqual([['quarantined'], 1])
    expect([
      ...a.node.connects,
      ...a.node.disconnects,
      ...a.plane.associations(),
      ...world.openLanes,
    ]).toEqual([])
    expect(a.plane.getAt('10.0.0.2:7000')).toBeUndefined()
    expect(() => a.to(b)).toThrow(
      expect.objectContaining({ code: 'ERR_SKEIN_QUARANTINED', retryable: false }),
    )
  })

  it('that has left is remembered, up to a limit', () => {
    a.plane.endPeer(b.node.uid, 'left')
    for (let count = 1; count < TRANSPORT_LIMITS.quarantinedMax; count += 1)
      a.plane.endPeer(String(count).padStart(16, '0'), 'left')
    expect(() => a.to(b)).toThrow()
    a.plane.endPeer(c.node.uid, 'left')
    expect(a.to(b).ended).toBeUndefined()
  })

  it('keeps its address while an earlier incarnation comes and goes', () => {
    const later = addPlane(world, 1, {}, 1)
    deliver(c)
    world.link(a.node, b.node)
    world.link(a.node, later.node)
    world.cut(a.node, b.node)
    const association = a.plane.ensureAt(b.node.address)
    expect(association).toMatchObject({ uid: later.node.uid, nodeId: 'node-1', linked: true })
    a.send(b, 1, BODY)
    a.plane.endPeer(b.node.uid, 'left')
    expect(a.plane.getAt('10.0.0.2:7000')).toBe(association)
    expect(a.node.connects).toHaveLength(2)
  })

  it.each([
    ['a link', () => world.link(a.node, b.node)],
    ['a lane', () => world.join(b.node, a.node, 'large', 1)],
  ])('known by address is identified by %s, and is then not replaced by an older incarnation', (_, meet) => {
    const earlier = addPlane(world, 1, {}, -1)
    const association = a.plane.ensureAt(b.node.address)
    meet()
    pass(1)
    world.link(a.node, earlier.node)
    expect(association).toMatchObject({ uid: b.node.uid, nodeId: 'node-1', ended: undefined })
    world.link(a.node, addPlane(world, 1, {}, 1).node)
    expect(association.ended).toBe('peerReset')
  })

  it('that is disconnected is replaced by any incarnation that opens a lane from its address', () => {
    a.to(addPlane(world, 1, {}, 1))
    world.join(b.node, a.node, 'large', 1)
    expect(a.ends).toEqual(['peerReset'])
  })

  it.each(['ordinary', 'large'] as const)('is in use by its %s lane alone', (lane) => {
    a.send(b, 1, BODY, lane)
    expect(a.to(b)).toMatchObject({ hasWork: true, hasUnacked: true, hasSocket: false })
    pass(100)
    expect(a.to(b)).toMatchObject({ hasWork: false, hasUnacked: false, hasSocket: true })
    expect(a.to(b).usedAtMs).toBeGreaterThan(world.clock.nowMs() - 60)
  })
})
