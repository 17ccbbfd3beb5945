/** What a pool of lanes waits for when it closes. */

import { beforeEach, describe, expect, it, vi } from 'vitest'
import { LaneWorld } from './lane-world.js'
import { addPlane, type PlaneNode } from './plane-world.js'

const BODY = Uint8Array.of(1, 2, 3)

let world: LaneWorld
let a: PlaneNode
let b: PlaneNode
beforeEach(() => {
  world = new LaneWorld()
  a = addPlane(world, 0)
  b = addPlane(world, 1)
})

const pass = (ms: number) => world.clock.runFor(ms)

function deliver(): void {
  a.send(b, 1, BODY)
  pass(100)
}

describe('closing', () => {
  it.each([
    ['it is acknowledged', () => b.plane.hold(false)],
    ['the peer has left', () => a.plane.endPeer(b.node.uid, 'left')],
    ['the last socket breaks', () => world.killLanes()],
  ])('waits on a lane without a link until %s, accepts no messages, and calls back once', (_, happen) => {
    const onDrained = vi.fn()
    deliver()
    b.plane.hold(true)
    world.cutSilently(a.node, b.node)
    deliver()
    a.plane.close(onDrained)
    b.send(a, 1, BODY)
    pass(100)
    expect(onDrained).not.toHaveBeenCalled()
    happen()
    pass(100)
    expect(onDrained).toHaveBeenCalledOnce()
    a.plane.stop()
    expect(onDrained).toHaveBeenCalledOnce()
    expect(a.received).toEqual([])
  })

  it('acknowledges what it has just received, so that the sender neither waits nor reports a loss', () => {
    const onDrained = vi.fn()
    a.send(b, 1, BODY)
    pass(10)
    b.plane.close(() => {})
    a.plane.close(onDrained)
    pass(10)
    expect(onDrained).toHaveBeenCalledOnce()
    expect([b.correlations, a.letters]).toEqual([[1], []])
  })

  it('leaves no timer', () => {
    deliver()
    a.plane.stop()
    b.plane.stop()
    pass(100)
    expect(world.clock.nextEventMs()).toBeUndefined()
  })
})
