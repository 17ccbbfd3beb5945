/** The memory that a sender holds for peers that have stopped reading. */
import { describe, expect, it } from 'vitest'
import type { ResolvedMessagingOptions } from '../../../src/messaging/options.js'
import type { PeerLink } from '../../../src/messaging/peers/peer-link.js'
import { takeUnsent } from '../../../src/messaging/peers/unsent.js'
import { OutboxBudget } from '../../../src/transport/data/outbox-budget.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint, pattern } from '../endpoint-world.js'

const MIB = 2 ** 20
const SMALL = pattern(30_000)
const LARGE = pattern(256_000)

interface Setting {
  readonly budgetMiB?: number
  readonly seed?: number
  readonly options?: Partial<ResolvedMessagingOptions>
}

/** A sender with both lanes open to each of its peers, which are frozen until `thaw`. */
async function frozen(count: number, { budgetMiB = 1024, seed, options }: Setting = {}) {
  const world = new LaneWorld(seed)
  const budget = new OutboxBudget(3 * budgetMiB * MIB)
  const sender = addEndpoint(world, 0, options, 0, undefined, budget)
  const peers = Array.from({ length: count }, (_, index) => {
    const peer = addEndpoint(world, index + 1)
    const received: Buffer[] = []
    const link = sender.to(peer)
    peer.endpoint.topics.handle('t', (bytes) => void received.push(Buffer.from(bytes)))
    peer.endpoint.topics.handle('open', () => {})
    link.send('open', '')
    link.send('open', '', { lane: 'large' })
    const setReading = (on: boolean) => {
      for (const { acceptor, sockets } of world.openLanes)
        if (acceptor === peer.node) sockets[1].setReading(on)
    }
    return { ...peer, link, received, setReading, thaw: () => setReading(true) }
  })
  await world.pass(200)
  for (const peer of peers) peer.setReading(false)
  return { world, budget, sender, peers }
}

let serial = 0

/** Changes the end of a buffer, so that its next message shares nothing with earlier ones. */
function renewed(bytes: Uint8Array): Uint8Array {
  new DataView(bytes.buffer).setUint32(bytes.length - 4, ++serial)
  return bytes
}

function isAccepted(link: PeerLink, bytes: Uint8Array): boolean {
  try {
    link.send('t', renewed(bytes))
    return true
  } catch (error) {
    expect(error).toMatchObject({ code: 'ERR_SKEIN_OUTBOX_FULL', retryable: true, maybeHandled: false })
    return false
  }
}

function fill(peers: readonly { link: PeerLink }[], bytes: Uint8Array): void {
  while (peers.filter(({ link }) => isAccepted(link, bytes)).length > 0);
}

describe('a large message for several peers', () => {
  const same = (bytes: Uint8Array) => bytes
  const prefixed = (bytes: Uint8Array, peer: number) =>
    Buffer.concat([pattern(40 * (peer % 3) + 5, peer), bytes])

  it.each([
    ['the same bytes', same, true],
    ['a prefix for each peer', prefixed, true],
    ['no connection', same, false],
  ])('is stored once with %s', async (_, frameOf, isConnected) => {
    const { world, budget, sender, peers } = await frozen(8)
    if (!isConnected) for (const { node } of peers) world.cut(sender.node, node)
    await world.pass(50)
    const publish = (count: number) => {
      for (let sent = 0; sent < count; sent++) {
        renewed(LARGE)
        for (const [index, { link }] of peers.entries()) link.send('t', frameOf(LARGE, index))
      }
      return budget.usedBytes
    }
    const inFlight = publish(10)
    expect((publish(20) - inFlight) / (20 * LARGE.length)).toBeCloseTo(1.05, 1)
  })

  it('is not copied for peers that have become silent, even if their sockets have room', async () => {
    const { world, budget, peers } = await frozen(4)
    for (const { sockets } of world.openLanes) sockets[0].capacityBytes = 8 * MIB
    for (let count = 0; count < 20; count++) {
      renewed(LARGE)
      for (const { link } of peers) link.send('t', LARGE)
      await world.pass(50)
    }
    expect(budget.usedBytes).toBeLessThan(20 * LARGE.length + peers.length * 1.5 * MIB)
    for (const peer of peers) peer.thaw()
    await world.until(() => peers.every(({ received }) => received.length === 20), 'all messages', 100)
  })

  it.each([1, 2, 3, 4])('arrives as it was at each send, with seed %i', async (seed) => {
    const { world, budget, peers } = await frozen(3, { seed })
    const below = (limit: number) => Math.floor(world.random() * limit)
    const sent = peers.map((): Buffer[] => [])
    for (let round = 0; round < 60; round++) {
      const bytes = pattern(1 + below(round % 4 === 0 ? 4000 : 400_000), round)
      for (const [index, peer] of peers.entries()) {
        if (below(4) === 0) bytes[below(bytes.length)]! ^= 1
        const frame = below(2) === 0 ? bytes : Buffer.concat([pattern(below(2000), index), bytes])
        peer.link.send('t', frame, { lane: 'large' })
        sent[index]!.push(Buffer.from(frame))
        if (below(40) > 0) continue
        peer.thaw()
        await world.pass(below(4))
        peer.setReading(false)
      }
      bytes.fill(0)
    }
    for (const peer of peers) peer.thaw()
    await world.pass(1000)
    const joined = (messages: Buffer[]) => Buffer.concat(messages.sort(Buffer.compare))
    for (const [index, { received }] of peers.entries())
      expect(joined(received).equals(joined(sent[index]!))).toBe(true)
    expect(budget.usedBytes).toBe(0)
  })

  it.each(['canceled', 'moved', 'lost'])(
    'is released if it is %s, and still reaches the others',
    async (how) => {
      const { world, budget, sender, peers } = await frozen(2)
      const [gone, staying] = [peers[0]!, peers[1]!]
      world.refuseLanes = true
      world.killLanes(sender.node, gone.node)
      const controller = new AbortController()
      await world.until(() => !gone.link.association.hasSocket, 'the end of the lanes')
      for (let count = 0; count < 20; count++) {
        gone.link.request('t', LARGE, { signal: controller.signal }).catch(() => {})
        staying.link.send('t', LARGE)
      }
      if (how === 'canceled') controller.abort()
      if (how === 'moved')
        expect(takeUnsent(gone.link, undefined).map(({ bytes }) => Buffer.compare(bytes, LARGE))).toEqual(
          Array(20).fill(0),
        )
      sender.endpoint.plane.endPeer(gone.node.uid, 'left')
      staying.thaw()
      await world.pass(500)
      expect(staying.received.filter((bytes) => bytes.equals(LARGE))).toHaveLength(20)
      expect(budget.usedBytes).toBe(0)
    },
  )
})

describe.each([
  ['small', SMALL],
  ['large', LARGE],
])('the budget, with %s messages', (_, bytes) => {
  it('bounds all outboxes, and leaves room for a peer that reads', async () => {
    const { world, budget, peers } = await frozen(9, { budgetMiB: 24 })
    const healthy = peers.pop()!
    healthy.thaw()
    for (let count = 0; count < 50; count++) {
      fill(peers, bytes)
      healthy.link.send('t', bytes)
      await world.pass(5)
    }
    expect(healthy.received).toHaveLength(50)
    expect(budget.filledBytes).toBeLessThan(1.75 * budget.bytesMax)
    expect(() => peers[0]!.link.send('t', bytes)).toThrow(/memory limit/)
  })

  it('keeps a reserve for a burst to a peer that reads, but not for a peer that freezes later', async () => {
    const { world, budget, peers } = await frozen(10, { budgetMiB: 24 })
    const [healthy, late] = [peers.pop()!, peers.pop()!]
    healthy.thaw()
    fill(peers, bytes)
    late.link.send('t', bytes)
    for (let queued = 0; queued < MIB / 2; queued += bytes.length) late.link.send('t', renewed(bytes))
    await world.pass(2500)
    const before = budget.usedBytes
    fill([late], bytes)
    expect(budget.usedBytes - before).toBeLessThan(1.5 * MIB)
    for (let queued = 0; queued < 3 * MIB; queued += bytes.length) healthy.link.send('t', renewed(bytes))
    fill([healthy], bytes)
    expect(budget.filledBytes).toBeLessThan(1.75 * budget.bytesMax)
  })

  it('refuses the fullest of the silent peers first', async () => {
    const { world, budget, peers } = await frozen(2, { budgetMiB: 16 })
    const [fuller, other] = [peers[0]!.link, peers[1]!.link]
    for (let queued = 0; queued < 4 * MIB; queued += bytes.length) fuller.send('t', renewed(bytes))
    while (!budget.isTight) for (const link of [fuller, other]) link.send('t', renewed(bytes))
    for (const link of [fuller, other]) link.send('t', renewed(bytes))
    await world.pass(2500)
    while (isAccepted(fuller, bytes)) expect(isAccepted(other, bytes)).toBe(true)
    expect(isAccepted(other, bytes)).toBe(true)
  })

  it('asks for drain() before it refuses, even if other peers have taken the room', async () => {
    const options = { highWaterBytes: 8 * MIB, lowWaterBytes: 7 * MIB }
    const { world, peers } = await frozen(9, { budgetMiB: 16, options })
    const { link, thaw } = peers.pop()!
    for (let queued = 0; queued < 4 * MIB; queued += bytes.length)
      expect(link.send('t', renewed(bytes))).toBe(true)
    fill(peers, bytes)
    expect([link.send('t', bytes), isAccepted(link, bytes), link.writableNeedDrain]).toEqual([
      false,
      false,
      true,
    ])
    const drained = link.drain().then(() => isAccepted(link, bytes))
    expect(await Promise.race([drained, world.pass(1000)])).toBeUndefined()
    thaw()
    expect(await world.settle(drained)).toBe(true)
  })

  it('delays the requests of a peer that does not read its responses', async () => {
    const { world, budget, sender, peers } = await frozen(1, { budgetMiB: 4 })
    sender.endpoint.topics.handle('get', () => bytes)
    const count = Math.ceil((8 * MIB) / bytes.length)
    const responses = Array.from({ length: count }, () => peers[0]!.to(sender).request('get', ''))
    await world.pass(500)
    expect(budget.usedBytes).toBeLessThan(budget.bytesMax)
    peers[0]!.thaw()
    expect(await world.settle(Promise.all(responses))).toHaveLength(count)
  })
})

describe('a burst', () => {
  const LIMIT_MIB = 96

  it.each([
    [3, [MIB]],
    [1, [100_000]],
    [6, [52_500]],
    [12, [33_000, 2000]],
    [5, [500, 20_000, 65_000, 99_000, 3 * MIB]],
  ])('to %i peers with sizes %j may fill half of the limit, and no more', async (count, sizes) => {
    const { world, budget, peers } = await frozen(count, { budgetMiB: LIMIT_MIB / 3 })
    const messages = sizes.map((size) => pattern(size))
    let [sent, bytes] = [0, 0]
    for (; bytes < 0.495 * LIMIT_MIB * MIB; sent++) {
      const message = renewed(messages[Math.floor(sent / count) % messages.length]!)
      peers[sent % count]!.link.send('t', message)
      bytes += message.length
    }
    for (const message of messages) while (isAccepted(peers[0]!.link, message)) sent++
    expect(budget.filledBytes).toBeLessThan((7 / 12) * LIMIT_MIB * MIB + Math.max(...sizes))
    expect(budget.usedBytes).toBeLessThan(0.72 * LIMIT_MIB * MIB)
    for (const { sockets } of world.openLanes) sockets[0].capacityBytes = 8 * MIB
    for (const peer of peers) peer.thaw()
    await world.until(() => peers.reduce((sum, { received }) => sum + received.length, 0) === sent, 'all')
    await world.pass(200)
    expect([budget.usedBytes, budget.filledBytes]).toEqual([0, 0])
  })

  it('to peers without a connection counts each message once', async () => {
    const world = new LaneWorld()
    const sender = addEndpoint(world, 0, undefined, 0, undefined, new OutboxBudget(LIMIT_MIB * MIB))
    const links = Array.from({ length: 16 }, (_, index) => sender.to(addEndpoint(world, index + 1)))
    const document = pattern(MIB / 4)
    const accepted = Array.from({ length: 2 * LIMIT_MIB }, (_, at) => isAccepted(links[at % 16]!, document))
    expect(accepted).not.toContain(false)
  })

  it('is cut to the budget while its peer is silent, and not after its next ack', async () => {
    const { world, budget, peers } = await frozen(1, { budgetMiB: 16 })
    const { link, thaw, setReading } = peers[0]!
    while (!budget.isTight) link.send('t', renewed(LARGE))
    link.send('t', renewed(LARGE))
    await world.pass(2500)
    fill(peers, LARGE)
    expect(budget.usedBytes).toBeLessThan(budget.bytesMax)
    thaw()
    await world.settle(link.drain())
    setReading(false)
    fill(peers, LARGE)
    expect(budget.filledBytes).toBeGreaterThan(1.5 * budget.bytesMax)
  })
})

describe('large messages', () => {
  it('for many peers use little more than one copy, and leave room for the next', async () => {
    const { world, budget, peers } = await frozen(12, { budgetMiB: 24 })
    for (const { sockets } of world.openLanes) sockets[0].capacityBytes = 8 * MIB
    for (const peer of peers) peer.thaw()
    const document = pattern(3 * MIB)
    for (let count = 0; count < 3; count++) {
      renewed(document)
      for (const { link } of peers) link.send('t', document)
    }
    expect(budget.usedBytes).toBeLessThan(budget.bytesMax)
    await world.until(() => peers.every(({ received }) => received.length === 3), 'all messages')
  })

  it.each([
    ['another', 45],
    ['t', 15],
  ])('beyond the budget refuse no small message on topic %s, and delay no request', async (topic, passed) => {
    const { world, sender, peers } = await frozen(1, { budgetMiB: 8 })
    const peer = peers[0]!
    let others = 0
    peer.endpoint.topics.handle('another', () => void others++)
    const sendSmall = () => {
      for (let count = 0; count < 15; count++) peer.link.send(topic, SMALL)
    }
    sendSmall()
    peer.link.send('t', new Uint8Array(20 * MIB))
    sendSmall()
    fill([peer], LARGE)
    sendSmall()
    world.openLanes.find(({ lane }) => lane === 'ordinary')!.sockets[1].setReading(true)
    sender.endpoint.topics.handle('get', () => SMALL)
    expect(await world.settle(peer.to(sender).request('get', ''))).toHaveLength(SMALL.length)
    expect(peer.received.length + others).toBe(passed)
  })

  it('and small ones for frozen peers use at most two budgets, even in a burst', async () => {
    const { budget, peers } = await frozen(4, { budgetMiB: 24 })
    for (const bytes of [LARGE, SMALL]) for (const peer of peers) fill([peer], bytes)
    expect(budget.usedBytes).toBeLessThan(2 * budget.bytesMax + 2 * peers.length * MIB)
  })
})

it('the budget allows an outbox limit that the application has raised', async () => {
  const { sender, peers } = await frozen(1, { budgetMiB: 4, options: { outboxBytesMax: 20 * MIB } })
  fill(peers, SMALL)
  expect(sender.endpoint.queuedBytes().ordinary).toBeGreaterThan(19.9 * MIB)
})

it('the budget pauses streams, which continue when their peer reads', async () => {
  const { world, budget, peers } = await frozen(1, { budgetMiB: 2 })
  const peer = peers[0]!
  const start = new Promise<void>((resolve) => world.clock.schedule(200, resolve))
  let received = 0
  peer.endpoint.topics.handleStream('feed', async (chunks) => {
    for await (const chunk of chunks) received += chunk.length
  })
  async function* source() {
    await start
    yield LARGE
  }
  for (const { sockets } of world.openLanes) sockets[0].capacityBytes = 8 * MIB
  peer.thaw()
  for (let count = 0; count < 20; count++) peer.link.stream('feed', source())
  await world.pass(100)
  peer.setReading(false)
  await world.pass(500)
  expect(budget.usedBytes).toBeLessThan(budget.bytesMax)
  peer.thaw()
  await world.until(() => received === 20 * LARGE.length, 'all streams')
})

it('a sender with a backlog stays idle until a new socket has resumed', async () => {
  const { world, sender, peers } = await frozen(1)
  const { link, node, received } = peers[0]!
  for (let count = 0; count < 20; count++) link.send('t', LARGE)
  await world.pass(10)
  const { sockets } = world.join(sender.node, node, 'large', 100)
  sockets[0].setReading(false)
  await world.pass(1)
  link.send('t', LARGE)
  const before = world.clock.eventCount
  world.clock.runUntil(() => world.clock.eventCount - before >= 100, 10)
  expect(world.clock.eventCount - before).toBeLessThan(100)
  sockets[0].setReading(true)
  await world.until(() => received.length === 21, 'all messages')
})

it('a sender stays idle while the first socket of a lane has not resumed', async () => {
  const world = new LaneWorld()
  const [sender, peer] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  const link = sender.to(peer)
  link.send('t', LARGE)
  await world.until(() => link.lane('large').socket !== undefined, 'the socket')
  for (const { sockets } of world.openLanes) {
    sockets[0].capacityBytes = 8 * MIB
    sockets[0].setReading(false)
  }
  await world.pass(100)
  expect([link.lane('large').isOpen, link.lane('large').outbox.isFresh]).toEqual([false, true])
  link.send('t', LARGE)
  const before = world.clock.eventCount
  world.clock.runUntil(() => world.clock.eventCount - before >= 100, 10)
  expect(world.clock.eventCount - before).toBeLessThan(100)
})
