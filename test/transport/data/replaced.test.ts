/** A process that has ended, and another one at its address. */
import { describe, expect, it } from 'vitest'
import { LaneWorld } from './lane-world.js'
import { addPlane, type PlaneNode } from './plane-world.js'

const BODY = Uint8Array.of(1, 2, 3)
/** Well below `unreachableTimeoutMs`. */
const SOON_MS = 1000

/** Crashes `b` while `a` has pending work for it. */
async function lose(world: LaneWorld, a: PlaneNode, b: PlaneNode): Promise<void> {
  b.send(a, 1, BODY)
  await world.pass(100)
  a.sendOn(a.plane.ensureAt(b.node.address), 2, BODY)
  await world.pass(100)
  world.crash(b.node)
  a.sendOn(a.plane.ensureAt(b.node.address), 3, BODY)
  await world.pass(50)
}

describe('a new incarnation at an address', () => {
  it.each([
    ['a higher uid', [1, 2, 3]],
    ['a lower uid, by a clock that was set back', [3, 2, 1]],
  ])('is reached quickly by address after each restart, with %s', async (_, generations) => {
    const world = new LaneWorld()
    const a = addPlane(world, 0)
    let b = addPlane(world, 1, {}, generations[0])
    for (const generation of generations.slice(1)) {
      await lose(world, a, b)
      b = addPlane(world, 1, {}, generation)
      await world.pass(SOON_MS)
      a.sendOn(a.plane.ensureAt(b.node.address), 4, BODY)
      await world.pass(SOON_MS)
      expect(b.correlations).toContain(4)
      expect(a.plane.get(b.node.uid)).toBeDefined()
    }
    expect(a.ends).toEqual(['peerReset', 'peerReset'])
  })

  it('is not unreachable because a dial for another uid has found it', () => {
    const world = new LaneWorld()
    const a = addPlane(world, 0)
    const b = addPlane(world, 1, {}, 2)
    const { address, hello: actual } = b.node
    const gated = { type: 'gated', address, reason: 'handshake', attempts: 1, retryInMs: 50 } as const
    a.send(b, 1, BODY)
    a.plane.onTransportEvent({ type: 'identityChanged', address, expected: 'ffffffffffffffff', actual })
    a.plane.onTransportEvent(gated)
    expect(a.callbacks).toEqual([])
    expect(a.to(b).gatedUntilMs).toBeUndefined()
    // A failure of its own dial still counts.
    a.plane.onTransportEvent(gated)
    expect(a.callbacks).toEqual(['unreachable'])
  })

  it('does not replace a newer one that is still connected', async () => {
    const world = new LaneWorld()
    const a = addPlane(world, 0)
    const b = addPlane(world, 1, {}, 2)
    b.send(a, 1, BODY)
    await world.pass(100)
    const actual = { ...b.node.hello, uid: addPlane(world, 2).node.uid }
    const { address, uid: expected } = b.node
    a.plane.onTransportEvent({ type: 'identityChanged', address, expected, actual })
    a.send(b, 2, BODY)
    await world.pass(100)
    expect(a.ends).toEqual([])
    expect(b.correlations).toEqual([2])
  })
})
