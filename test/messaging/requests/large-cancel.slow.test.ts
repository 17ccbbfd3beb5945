/** Large requests that are canceled before, during and after their transfer. */
import { describe, expect, it } from 'vitest'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint } from '../endpoint-world.js'

const MIB = 1024 * 1024

function pair(takes?: (count: number) => number) {
  const world = new LaneWorld()
  const a = addEndpoint(world, 0)
  const b = addEndpoint(world, 1)
  world.prepare = (socket) => {
    if (takes !== undefined) socket.takes = takes
  }
  const signals: AbortSignal[] = []
  b.endpoint.topics.handle('t', (_, { signal }) => {
    signals.push(signal)
    return new Promise(() => {})
  })
  const kept: number[] = []
  b.endpoint.topics.handle('m', ({ length }) => void kept.push(length))
  const ask = (size: number) => {
    const controller = new AbortController()
    const { signal } = controller
    const asked = a.to(b).request('t', new Uint8Array(size), { signal, lane: 'large' })
    asked.catch(() => {})
    return { controller, asked }
  }
  return { world, a, b, signals, kept, ask }
}

const ABORTED = { code: 'ERR_SKEIN_ABORTED' }

describe('a large request that is canceled', () => {
  it('before its first chunk is never sent, and later ones proceed', async () => {
    const { world, a, b, signals, kept, ask } = pair()
    const transfers = a.to(b).transfers
    const { transfersBegunMax } = MESSAGING_LIMITS
    // Fill all transfer slots, so that the request and later messages wait.
    for (let index = 0; index < transfersBegunMax; index += 1) a.to(b).send('m', new Uint8Array(MIB))
    const { controller, asked } = ask(20 * MIB)
    a.to(b).send('m', new Uint8Array(MIB))
    const before = transfers.waitingBytes
    controller.abort()
    await expect(asked).rejects.toMatchObject(ABORTED)
    expect(transfers.waitingBytes).toBe(before - 20 * MIB)
    await world.until(() => kept.length === transfersBegunMax + 1, 'the others')
    await world.pass(200)
    expect(signals).toEqual([])
    expect(b.endpoint.counters.requestsIn).toBe(0)
    expect(transfers.waitingBytes).toBe(0)
  })

  it('before its first chunk frees its transfer slot', async () => {
    const { world, a, b, kept, ask } = pair(() => 0)
    // These fill the lane, so the request gets a slot but sends nothing yet.
    for (let index = 0; index < 8; index += 1) a.to(b).send('m', new Uint8Array(MIB))
    const { controller } = ask(20 * MIB)
    await world.pass(10)
    controller.abort()
    a.to(b).send('m', new Uint8Array(20 * MIB))
    for (const { sockets } of world.lanes) for (const socket of sockets) socket.takes = (count) => count
    world.prepare = () => {}
    world.killLanes()
    await world.until(() => kept.length === 9, 'the others')
    expect(b.endpoint.counters.requestsIn).toBe(0)
  })

  it('resolves drain() even without an open lane', async () => {
    const { world, a, b, ask } = pair()
    world.refuseLanes = true
    // This fills the lane's outbox.
    a.to(b).send('m', new Uint8Array(600_000))
    const { controller } = ask(5 * MIB)
    const drained = a.to(b).drain()
    await world.pass(10)
    expect(a.to(b).writableNeedDrain).toBe(true)
    controller.abort()
    await world.settle(drained, 1)
  })

  it('midway is handled, and its signal aborts immediately', async () => {
    const { world, a, b, signals, ask } = pair((count) => Math.min(count, 10_000))
    const { controller, asked } = ask(5 * MIB)
    await world.pass(5)
    expect(a.to(b).transfers.waitingBytes).toBeGreaterThan(0)
    controller.abort()
    await expect(asked).rejects.toMatchObject(ABORTED)
    expect(signals).toEqual([])
    await world.until(() => signals.length === 1, 'the handler')
    await world.until(() => signals[0]!.aborted, 'the abort')
  })

  it.each([100, 3 * MIB])('after all %i bytes were queued is aborted after they arrive', async (size) => {
    const { world, a, b, signals, ask } = pair()
    // The ordinary lane is open and idle, so a cancel sent there would overtake the request.
    a.to(b).send('m', new Uint8Array(1))
    a.to(b).send('m', new Uint8Array(1), { lane: 'large' })
    await world.pass(200)
    for (const { lane, sockets } of world.openLanes)
      if (lane === 'large') for (const socket of sockets) socket.pieces = () => 20_000
    const { controller } = ask(size)
    await world.until(() => a.to(b).transfers.waitingBytes === 0, 'the last chunk')
    expect(signals).toEqual([])
    controller.abort()
    await world.until(() => signals.length === 1 && signals[0]!.aborted, 'the abort')
  })

  it('while disconnected is aborted after the reconnect', async () => {
    const { world, a, b, signals, ask } = pair((count) => Math.min(count, 10_000))
    const { controller } = ask(300_000)
    await world.pass(5)
    expect(a.to(b).transfers.waitingBytes).toBe(0)
    // The handler's node would reconnect by itself to a caller that is no member.
    b.to(a).onDisconnected = () => {}
    world.killLanes()
    await world.pass(1)
    expect(a.to(b).association.hasSocket).toBe(false)
    controller.abort()
    await world.until(() => signals.length === 1 && signals[0]!.aborted, 'the abort')
  })

  it('by its timeout is also aborted', async () => {
    const { world, a, b, signals } = pair()
    const asked = a.to(b).request('t', new Uint8Array(MIB), { timeoutMs: 500 })
    await expect(world.settle(asked)).rejects.toMatchObject({ code: 'ERR_SKEIN_TIMEOUT' })
    await world.pass(50)
    expect(signals.map(({ aborted }) => aborted)).toEqual([true])
  })
})

describe('large messages', () => {
  /** Checks that a short message is not blocked by a long one. */
  async function takeTurns({ world, a, b, kept }: ReturnType<typeof pair>): Promise<void> {
    kept.length = 0
    a.to(b).send('m', new Uint8Array(12 * MIB))
    a.to(b).send('m', new Uint8Array(100_000), { lane: 'large' })
    await world.until(() => kept.length === 2, 'both')
    expect(kept).toEqual([100_000, 12 * MIB])
  }
  // Together these exceed the limit for transfers in progress.
  const LONG = Array.from({ length: 5 }, () => 8 * MIB)

  it('still interleave after many have arrived', async () => {
    const made = pair()
    const { world, a, b, kept } = made
    for (const length of LONG) a.to(b).send('m', new Uint8Array(length))
    await world.until(() => kept.length === LONG.length, 'all')
    await takeTurns(made)
  })

  it('still interleave after many were canceled unsent', async () => {
    let room = 0
    const made = pair((count) => {
      const taken = Math.min(room, count)
      room -= taken
      return taken
    })
    const { world, a, b, kept } = made
    // This fills the lane's outbox. A little room then gives all a slot, and one sends a chunk.
    a.to(b).send('m', new Uint8Array(600_000))
    await world.pass(10)
    const asked = Array.from({ length: 4 }, () => made.ask(7.5 * MIB))
    room = 1000
    await world.pass(10)
    for (const { controller } of asked) controller.abort()
    room = Number.POSITIVE_INFINITY
    await world.until(() => kept.length === 1, 'the first')
    await world.pass(1000)
    expect(b.endpoint.counters.requestsIn).toBe(1)
    await takeTurns(made)
  })

  it('still interleave after many were lost in a peer reset', async () => {
    const made = pair()
    const { world, a, b } = made
    a.to(b).send('m', new Uint8Array(1), { lane: 'large' })
    await world.pass(200)
    for (const { sockets } of world.openLanes) sockets[0].takes = (count) => Math.min(count, 1000)
    for (const length of LONG) a.to(b).send('m', new Uint8Array(length))
    await world.pass(5)
    b.endpoint.plane.end(b.to(a).association, 'left')
    await world.pass(2000)
    await takeTurns(made)
  })
})
