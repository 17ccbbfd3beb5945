/** The move of a lane to a Unix socket, and the fallback to TCP. `contract/` tests the data on it. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { UNIX_LIMITS } from '../../src/transport/limits.js'
import { nativeAvailable } from '../../src/transport/native/load.js'
import { createNativeTransport } from '../../src/transport/native/native-transport.js'
import { createNetTransport } from '../../src/transport/net/net-transport.js'
import type { TransportOptions } from '../../src/transport/transport.js'
import { pathOf } from '../../src/transport/unix/rendezvous.js'
import { endsDigest, hostTag, isLocalConnection } from '../../src/transport/unix/same-host.js'
import { Lane } from '../../src/wire/frame.js'
import { decodeMove, encodeMove, type MoveOffer } from '../../src/wire/handshake/lane-move.js'
import { concat } from './contract/fake-admission.js'
import { FakePeer } from './contract/fake-peer.js'
import {
  closeNodes,
  counter,
  eventsOf,
  type Harness,
  isLinked,
  type Node,
  startNode,
} from './contract/harness.js'
import { isSame, LaneProbe, laneAt, openLane, pattern } from './contract/lane-probe.js'
import { realHarness } from './contract/real-harness.js'
import { Authority } from './tls-certificates.js'

const FACTORIES = { net: createNetTransport, native: createNativeTransport } as const
type Kind = keyof typeof FACTORIES
const hasNative = nativeAvailable() || process.env['SKEIN_REQUIRE_NATIVE'] === '1'
const KINDS: readonly Kind[] = hasNative ? ['net', 'native'] : ['net']
const PAIRS = KINDS.flatMap((dialler) => KINDS.map((acceptor) => [dialler, acceptor] as const))
const LOCAL = '127.0.0.1'
const onLinux = describe.runIf(process.platform === 'linux')

let harness: Harness
let open: Node[]
let cleanups: (() => unknown)[]
beforeEach(() => {
  harness = realHarness(createNetTransport, false)
  open = []
  cleanups = []
})
afterEach(async () => {
  for (const end of cleanups) end()
  await harness.dispose()
  await closeNodes(harness, open)
})

function start(kind: Kind, more: Partial<TransportOptions> = {}): Promise<Node> {
  const createTransport = (base: TransportOptions) => FACTORIES[kind]({ ...base, unixSockets: true, ...more })
  return startNode({ ...harness, createTransport }, open)
}

/** Opens a lane, checks traffic in both directions, and returns each end's socket type. */
async function carriers(a: Node, b: Node): Promise<string[]> {
  a.transport.connect(b.address, b.uid)
  await harness.waitFor(() => isLinked(a, b.uid) && isLinked(b, a.uid), 'the link')
  const ends = await openLane(harness, a, b)
  for (const end of ends) end.attach().send(pattern(70_000))
  await harness.waitFor(() => ends.every((end) => end.receivedBytes === 70_000), 'bytes both ways')
  expect(ends.every((end) => isSame(end.received, pattern(70_000)))).toBe(true)
  expect([a, b].flatMap((node) => eventsOf(node, 'badInput'))).toEqual([])
  return ends.map(({ socket }) => (socket.isUnix ? 'unix' : (socket.whyNotUnix ?? 'tcp')))
}

function listens(name: Uint8Array): boolean {
  const lines = readFileSync('/proc/net/unix', 'utf8').split('\n')
  // Accepted sockets are listed under the name too, without this flag.
  return lines.some((line) => line.endsWith(pathOf(name).slice(1)) && line.includes(' 00010000 '))
}

onLinux.each(PAIRS)('a lane from %s to %s', (dialler, acceptor) => {
  const tls = new Authority('unix').issue({ hosts: [LOCAL] })

  it.each([
    ['neither tls nor a secret', {}],
    ['a secret', { secrets: [pattern(32)] }],
    ['tls', { tls }],
  ])('moves with %s', async (_, more) => {
    const [a, b] = [await start(dialler, more), await start(acceptor, more)]
    expect(await carriers(a, b)).toEqual(['unix', 'unix'])
    expect([a, b].map((node) => counter(node, 'lanesMoved'))).toEqual([1, 1])
  })

  it('delivers the peer’s last data even after a failed write', async () => {
    const [a, b] = [await start(dialler), await start(acceptor)]
    a.transport.connect(b.address, b.uid)
    await harness.waitFor(() => isLinked(a, b.uid) && isLinked(b, a.uid), 'the link')
    const [here, there] = (await openLane(harness, a, b)).map((end) => end.attach())
    there!.send(pattern(1000))
    // On net it leaves at the end of the turn; nothing is polled before the write below.
    await Promise.resolve()
    there!.socket.destroy()
    here!.send(pattern(10))
    await harness.waitFor(() => here!.ends.length > 0, 'the end')
    expect(here!.receivedBytes).toBe(1000)
  })

  it('stays on TCP if either end disables Unix sockets', async () => {
    const no = { unixSockets: false }
    expect(await carriers(await start(dialler, no), await start(acceptor))).toEqual(['tcp', 'tcp'])
    expect(await carriers(await start(dialler), await start(acceptor, no))).toEqual(['tcp', 'tcp'])
  })

  it.each([
    ['in the clear', {}],
    ['with tls', { tls }],
  ])('stays on TCP through a proxy %s', async (_, more) => {
    let bytes = 0
    let port = 0
    const proxy = createServer({ allowHalfOpen: true }, (near) => {
      const far = connect({ host: LOCAL, port, allowHalfOpen: true })
      for (const socket of [near, far]) {
        socket.on('error', () => {}).on('data', (chunk) => (bytes += chunk.length))
        cleanups.push(() => socket.destroy())
      }
      near.pipe(far).pipe(near)
    })
    await once(proxy.listen(0, LOCAL), 'listening')
    cleanups.push(() => proxy.close())
    const advertise = { host: LOCAL, port: (proxy.address() as AddressInfo).port }
    const listen = await harness.deadAddress()
    port = listen.port
    const [a, b] = [await start(dialler, more), await start(acceptor, { ...more, listen, advertise })]
    expect(await carriers(a, b)).toEqual(['proxy', 'proxy'])
    expect(bytes).toBeGreaterThan(2 * 70_000)
    expect([a, b].map((node) => counter(node, 'lanesNotMoved.proxy'))).toEqual([1, 1])
  })
})

/** Dials a lane from a fake peer on this host, and prepares its offer. */
async function playDialler(node: Node, tag = hostTag()!): Promise<{ peer: FakePeer; offer: MoveOffer }> {
  const peer = await FakePeer.dial(harness, node.address, { lane: Lane.ordinary, hostTag: tag })
  const { socket } = peer.stream as unknown as { socket: Socket }
  const offer = {
    user: process.geteuid!(),
    name: randomBytes(16),
    acceptorTicket: randomBytes(16),
    diallerTicket: randomBytes(16),
    ends: endsDigest({ host: LOCAL, port: socket.localPort! }, node.address),
  }
  return { peer, offer }
}

/** Listens on the offered name, and returns the data received there. */
async function holdName(offer: MoveOffer, answer: (socket: Socket) => void): Promise<Buffer[]> {
  const heard: Buffer[] = []
  const server = createServer((socket) => {
    cleanups.push(() => socket.destroy())
    socket.on('error', () => {}).on('data', (chunk: Buffer) => heard.push(chunk))
    socket.once('data', () => answer(socket))
  })
  await once(server.listen(pathOf(offer.name)), 'listening')
  cleanups.push(() => server.close())
  return heard
}

/** Expects both ends to stay on TCP for this reason, with the data after the offer intact. */
async function expectStay(node: Node, peer: FakePeer, offer: MoveOffer, why: string): Promise<void> {
  peer.send(concat([encodeMove({ offer }), pattern(100)]))
  const lane = new LaneProbe((await laneAt(harness, node, 'ordinary', 1, peer.uid)).socket).attach()
  lane.send(pattern(50))
  await harness.waitFor(() => lane.receivedBytes === 100 && peer.laneBytes.length === 62, 'bytes both ways')
  expect([lane.socket.whyNotUnix, decodeMove(peer.laneBytes.subarray(4, 12))?.stay]).toEqual([why, why])
  expect([lane.received, peer.laneBytes.subarray(12)]).toEqual([pattern(100), pattern(50)])
  expect(counter(node, `lanesNotMoved.${why}`)).toBe(1)
}

onLinux.each(KINDS)('%s, offered a Unix socket,', (kind) => {
  it('stays on TCP if the socket has no listener', async () => {
    const node = await start(kind)
    const { peer, offer } = await playDialler(node)
    await expectStay(node, peer, offer, 'noSocket')
  })

  it.each([
    ['hangs up', 'noSocket', (socket: Socket) => socket.destroy()],
    ['guesses', 'stranger', (socket: Socket) => socket.write(randomBytes(16))],
  ])('stays on TCP if the listener %s, and reveals only its own ticket', async (_, why, answer) => {
    const node = await start(kind)
    const { peer, offer } = await playDialler(node)
    const heard = await holdName(offer, answer)
    await expectStay(node, peer, offer, why)
    expect(Buffer.concat(heard)).toEqual(offer.acceptorTicket)
  })

  it.runIf(kind === 'native')('stays on TCP if the peer credentials do not match the offer', async () => {
    const node = await start(kind)
    const { peer, offer } = await playDialler(node)
    await holdName(offer, (socket) => socket.write(offer.diallerTicket))
    await expectStay(node, peer, { ...offer, user: offer.user + 1 }, 'stranger')
  })

  it('takes an offer that comes byte by byte', async () => {
    const node = await start(kind)
    const { peer, offer } = await playDialler(node)
    await holdName(offer, (socket) => socket.write(offer.diallerTicket))
    ;(peer.stream as unknown as { socket: Socket }).socket.setNoDelay(true)
    for (const byte of encodeMove({ offer })) {
      peer.send(Uint8Array.of(byte))
      await new Promise(setImmediate)
    }
    expect((await laneAt(harness, node, 'ordinary', 1, peer.uid)).socket.isUnix).toBe(true)
  })

  it.each([
    ['too long', Uint8Array.of(255, 255, 0, 0)],
    ['too short', Uint8Array.of(1, 0, 0, 0, 0)],
    ['no offer', encodeMove({})],
  ])('closes a lane whose first message is %s', async (_, bytes) => {
    const node = await start(kind)
    const { peer } = await playDialler(node)
    peer.send(bytes)
    await harness.waitFor(() => peer.stream.ended || peer.stream.closed, 'the end')
    expect(eventsOf(node, 'badInput')).toMatchObject([{ reason: 'unexpectedFrame' }])
    expect([counter(node, 'badInput.unexpectedFrame'), counter(node, 'laneMovesFailed')]).toEqual([1, 1])
    expect(eventsOf(node, 'laneOpened')).toEqual([])
  })

  it('expects no offer from a peer on another host', async () => {
    const node = await start(kind)
    const { peer } = await playDialler(node, '0123456789abcdef')
    expect((await laneAt(harness, node, 'ordinary', 1, peer.uid)).isSameHost).toBeUndefined()
  })
})

/** Makes a node dial a lane to a fake peer on this host, and returns its offer. */
async function playAcceptor(kind: Kind): Promise<{ node: Node; peer: FakePeer; offer: MoveOffer }> {
  const node = await start(kind)
  const listener = await harness.listenRaw()
  node.transport.connect(listener.address)
  const { uid } = await FakePeer.accept(harness, listener, 0)
  await harness.waitFor(() => isLinked(node, uid), 'the link')
  node.transport.openLane(uid, 'ordinary', 1)
  const peer = await FakePeer.accept(harness, listener, 1, { uid, lane: Lane.ordinary, hostTag: hostTag()! })
  await harness.waitFor(() => peer.laneBytes.length === 76, 'the offer')
  const offer = decodeMove(peer.laneBytes.subarray(4))!.offer!
  expect(listens(offer.name)).toBe(true)
  return { node, peer, offer }
}

function call(offer: MoveOffer, ticket: Uint8Array): { socket: Socket; heard: () => Buffer } {
  const heard: Buffer[] = []
  const socket = connect(pathOf(offer.name))
  socket.on('error', () => {}).on('data', (chunk: Buffer) => heard.push(chunk))
  socket.write(ticket)
  cleanups.push(() => socket.destroy())
  return { socket, heard: () => Buffer.concat(heard) }
}

onLinux.each(KINDS)('%s, offering a Unix socket,', (kind) => {
  it('answers only the client with the right ticket', async () => {
    const { node, peer, offer } = await playAcceptor(kind)
    const silent = call(offer, new Uint8Array(0))
    const wrong = call(offer, randomBytes(16))
    await harness.waitFor(() => wrong.socket.destroyed, 'the end of who has guessed')
    const right = call(offer, offer.acceptorTicket)
    await harness.waitFor(() => right.heard().length === 16 && silent.socket.destroyed, 'the other ticket')
    expect([listens(offer.name), eventsOf(node, 'laneOpened')]).toEqual([false, []])
    peer.send(encodeMove({}))
    new LaneProbe((await laneAt(harness, node, 'ordinary', 1, node.uid)).socket).attach().send(pattern(9))
    await harness.waitFor(() => right.heard().length === 25 && peer.stream.ended, 'bytes, and the end of TCP')
    expect(new Uint8Array(right.heard())).toEqual(concat([offer.diallerTicket, pattern(9)]))
    expect([silent.heard().length, wrong.heard().length, counter(node, 'laneStrangers')]).toEqual([0, 0, 1])
  })

  it('closes an authenticated socket if the peer stays on TCP', async () => {
    const { node, peer, offer } = await playAcceptor(kind)
    const right = call(offer, offer.acceptorTicket)
    await harness.waitFor(() => right.heard().length === 16, 'the other ticket')
    peer.send(concat([encodeMove({ stay: 'stranger' }), pattern(30)]))
    const lane = new LaneProbe((await laneAt(harness, node, 'ordinary', 1, node.uid)).socket).attach()
    await harness.waitFor(() => lane.receivedBytes === 30 && right.socket.destroyed, 'bytes on TCP')
    expect([lane.socket.whyNotUnix, right.heard().length]).toEqual(['stranger', 16])
  })

  it.each([
    ['the peer ends', (_: Node, peer: FakePeer) => peer.stream.destroy()],
    ['the peer moves without having come', (_: Node, peer: FakePeer) => peer.send(encodeMove({}))],
    [
      'the peer is quarantined',
      (node: Node, peer: FakePeer) => node.transport.quarantine(peer.uid, 'operator'),
    ],
  ])('fails once and stops listening if %s', async (_, act) => {
    const { node, peer, offer } = await playAcceptor(kind)
    act(node, peer)
    await harness.waitFor(() => eventsOf(node, 'laneFailed').length > 0, 'the failure')
    expect(eventsOf(node, 'laneFailed')).toMatchObject([{ uid: peer.uid, dial: 1, reason: 'handshake' }])
    expect([listens(offer.name), counter(node, 'laneDialsFailed')]).toEqual([false, 1])
  })

  it('times out', async () => {
    const timers = vi.spyOn(globalThis, 'setTimeout')
    cleanups.push(() => timers.mockRestore())
    const { node, offer } = await playAcceptor(kind)
    const due = timers.mock.calls.filter(([, delayMs]) => delayMs === UNIX_LIMITS.moveTimeoutMs)
    for (const [run] of due) run()
    expect(eventsOf(node, 'laneFailed')).toMatchObject([{ reason: 'timeout' }])
    expect(listens(offer.name)).toBe(false)
  })

  it('leaves nothing behind when it closes', async () => {
    const { node, peer, offer } = await playAcceptor(kind)
    const closed = node.transport.close()
    expect(listens(offer.name)).toBe(false)
    await harness.waitFor(() => peer.stream.ended || peer.stream.closed, 'the end of TCP')
    await harness.dispose()
    await closed
    expect(eventsOf(node, 'laneFailed')).toEqual([])
  })
})

describe('the addresses of a connection', () => {
  const at = (host: string) => ({ host, port: 7 })

  it('ignore IPv4 mapping and IPv6 zones', () => {
    expect(endsDigest(at('::ffff:127.0.0.1'), at('fe80::1%eth0'))).toEqual(
      endsDigest(at(LOCAL), at('fe80::1')),
    )
    expect(endsDigest(at(LOCAL), at('::1'))).not.toEqual(endsDigest(at('::1'), at(LOCAL)))
  })

  it('show whether it comes from this host', () => {
    const from = (host: string) => isLocalConnection({ local: at('198.51.100.1'), remote: at(host) })
    expect(['198.51.100.1', '::ffff:127.0.0.2', '::1', '198.51.100.2'].map(from)).toEqual([
      true,
      true,
      true,
      false,
    ])
  })
})
