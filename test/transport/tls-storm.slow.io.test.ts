/** Many TLS dials of one process at once, on real sockets. */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { describe, expect, it } from 'vitest'
import { createTransport } from '../../src/node/index.js'
import { TRANSPORT_LIMITS } from '../../src/transport/limits.js'
import { counter, eventsOf, freshUid, isLinked, type Node } from './contract/harness.js'
import {
  badInputs,
  cleanups,
  good,
  harness,
  KINDS,
  LOCAL,
  linked,
  plainTo,
  secured,
  takeTurns,
} from './tls-rig.js'

const { tlsDialsPerAddressMax: PER_ADDRESS, tlsStartsMax } = TRANSPORT_LIMITS
const PATIENT = { dial: { connectTimeoutMs: 60_000, backoffMinMs: 60_000, backoffMaxMs: 60_000 } }

/** Accepts connections and never answers. `queued` counts those that their diallers closed unused. */
async function frozenPeer() {
  const seen = { hellos: [] as { socket: Socket; bytes: Buffer }[], queued: 0 }
  const server = createServer((socket) => {
    cleanups.push(socket.on('error', () => {}))
    socket.once('data', (bytes: Buffer) => seen.hellos.push({ socket, bytes }))
    socket.on('end', () => {
      if (socket.bytesRead === 0) seen.queued += 1
    })
  })
  cleanups.push({ destroy: () => server.close() })
  await once(server.listen(0, LOCAL), 'listening')
  return Object.assign(seen, { address: { host: LOCAL, port: (server.address() as AddressInfo).port } })
}

/** A frozen peer with all of its slots taken, and `queued` further dials. */
async function crowdedPeer(queued: number) {
  const peer = await frozenPeer()
  const nodes: Node[] = []
  while (nodes.length < PER_ADDRESS + queued) {
    nodes.push(await secured(good, PATIENT))
    nodes.at(-1)!.transport.connect(peer.address, freshUid())
    await harness.waitFor(() => peer.hellos.length + peer.queued === nodes.length, 'the dial')
  }
  return { peer, nodes }
}

describe.each(KINDS)('a storm of TLS handshakes, on %s', (kind) => {
  takeTurns(kind)

  it('is bounded per address, and frozen peers do not hold up a healthy one', async () => {
    const { peer, nodes } = await crowdedPeer(4)
    const others = await Promise.all(Array.from({ length: 3 * tlsStartsMax }, frozenPeer))
    const [caller, healthy] = [nodes[0]!, await secured(good)]
    for (const { address } of [...others, healthy]) caller.transport.connect(address)
    await harness.waitFor(() => isLinked(caller, healthy.uid), 'the link')
    expect([peer.hellos.length, counter(caller, 'dialsFailed')]).toEqual([PER_ADDRESS, 0])
  })

  it('still reports a frozen peer to a dial that is queued for it', async () => {
    const { peer } = await crowdedPeer(0)
    const late = await secured(good)
    late.transport.watch(freshUid(), peer.address)
    await harness.waitFor(() => eventsOf(late, 'suspicion').length > 0, 'the suspicion')
    expect(eventsOf(late, 'gated')[0]).toMatchObject({ reason: 'timeout' })
  })

  it('starts the dial for a request before older ones', async () => {
    const { peer } = await crowdedPeer(4)
    const caller = await createTransport({ listen: `${LOCAL}:0`, transport: kind, tls: good, ...PATIENT })
    cleanups.push({ destroy: () => void caller.close() })
    const callee = { uid: freshUid(), nodeId: 'callee', address: peer.address }
    const outcome = caller.request(callee, 'ping', '').catch((error: unknown) => error)
    await harness.waitFor(() => peer.queued === 5, 'the dial to be queued')
    // Free two slots, because one may go to the oldest dial.
    for (const { socket } of peer.hellos.slice(0, 2)) socket.resetAndDestroy()
    await harness.waitFor(() => peer.hellos.length === PER_ADDRESS + 2, 'two more handshakes')
    for (const { socket } of peer.hellos.slice(-2)) socket.resetAndDestroy()
    expect(await outcome).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE' })
    expect(caller.counters()['dialsFailed']).toBeGreaterThan(0)
  })

  it('completes every queued dial', async () => {
    const [a, b] = await linked()
    for (let dial = 1; dial <= 100; dial += 1) a.transport.openLane(b.uid, 'ordinary', dial)
    await harness.waitFor(
      () => counter(a, 'lanesOpened') + counter(a, 'laneDialsFailed') === 100,
      'all outcomes',
    )
    expect([...eventsOf(a, 'laneFailed'), ...badInputs(b)]).toEqual([])
  })

  it('skips handshakes whose diallers have given up', async () => {
    const [peer, node] = [await frozenPeer(), await secured(good)]
    node.transport.connect(peer.address)
    await harness.waitFor(() => peer.hellos.length > 0, 'a ClientHello')
    const abandoned = Array.from({ length: 100 }, () => plainTo(node.address).end(peer.hellos[0]!.bytes))
    await harness.waitFor(() => abandoned.every(({ isOver }) => isOver), 'their ends')
    expect(abandoned.filter(({ bytesRead }) => bytesRead === 0).length).toBeGreaterThan(0)
    expect(badInputs(node)).toEqual([])
  })
})
