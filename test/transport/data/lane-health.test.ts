/** Lanes that are open but carry nothing: they get new sockets, and are reported if that does not help. */
import { describe, expect, it } from 'vitest'
import { DISTANCE } from '../../../src/messaging/peers/local-reachability.js'
import { StallReach } from '../../../src/messaging/peers/stalled-lanes.js'
import { addEndpoint, type EndpointNode, eventsOf } from '../../messaging/endpoint-world.js'
import { type FakeSocket, LaneWorld } from './lane-world.js'

const SMALL = new Uint8Array(10)
const LARGE = new Uint8Array(4000)

/** From the first write that `isLost` selects, nothing more arrives: TCP delivers in order. */
function swallow(socket: FakeSocket, isLost: (bytes: number) => boolean): void {
  const write = socket.write.bind(socket)
  let isStuck = false
  socket.write = (bytes, from, to) => {
    isStuck ||= isLost(to - from)
    return isStuck ? to - from : write(bytes, from, to)
  }
}

async function pair() {
  const world = new LaneWorld()
  const path = { mtu: Number.POSITIVE_INFINITY }
  world.prepare = (socket) => swallow(socket, (bytes) => bytes > path.mtu)
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  const heard: string[] = []
  b.endpoint.topics.handle('note', (_, { lane }) => void heard.push(lane))
  b.endpoint.topics.handle('fetch', () => LARGE)
  const sendBoth = () => {
    for (const lane of ['ordinary', 'large'] as const) a.to(b).send('note', SMALL, { lane })
  }
  sendBoth()
  await world.pass(2000)
  const forgetAll = () => {
    for (const { sockets } of world.openLanes) for (const socket of sockets) swallow(socket, () => true)
  }
  const distance = () => new StallReach(a.endpoint.plane.health).distanceOf(b.node.uid)
  return { world, path, a, b, heard, sendBoth, forgetAll, distance }
}

const linkUp = ({ node }: EndpointNode, peer: EndpointNode) =>
  node.onEvent({ type: 'linkUp', peer: peer.node.hello, session: 2, protocolVersion: 2 })

describe('a new control link', () => {
  it.each(['one end', 'both ends'])('replaces both lanes at once when %s act on it', async (who) => {
    const { world, a, b, heard, sendBoth, forgetAll } = await pair()
    forgetAll()
    sendBoth()
    linkUp(a, b)
    if (who === 'both ends') linkUp(b, a)
    await world.pass(100)
    expect([heard.length, world.openLanes.length, a.events]).toEqual([4, 2, []])
  })

  it.each([
    ['resetByPeer', 4],
    ['goodbye', 2],
  ] as const)('after a link that ended with %s makes %i lane connections in all', async (reason, count) => {
    const { world, a, b } = await pair()
    a.node.onEvent({ type: 'linkDown', uid: b.node.uid, session: 1, reason })
    linkUp(a, b)
    await world.pass(100)
    expect(world.lanes.length).toBe(count)
  })

  it('keeps working lanes if new ones cannot be opened', async () => {
    const { world, a, b, heard, sendBoth } = await pair()
    world.refuseLanes = true
    linkUp(a, b)
    await world.pass(100)
    sendBoth()
    await world.pass(100)
    expect(heard.length).toBe(4)
  })
})

describe('a lane without acks', () => {
  it('gets a new socket within 5 s although no control link notices, and is not reported', async () => {
    const { world, a, heard, sendBoth, forgetAll } = await pair()
    forgetAll()
    sendBoth()
    await world.pass(5000)
    expect(heard.length).toBe(4)
    await world.pass(30_000)
    expect([heard.length, a.events]).toEqual([4, []])
  })

  it.each([
    ['ordinary', DISTANCE.lost],
    ['large', DISTANCE.silent],
  ] as const)(
    'is reported once if large packets vanish on the %s lane, until they pass',
    async (lane, avoided) => {
      const { world, path, a, b, heard, distance } = await pair()
      const peer = a.to(b).sender
      path.mtu = 1400
      a.to(b).send('note', LARGE, { lane })
      await world.pass(11_000)
      expect(distance()).toBe(avoided)
      await world.pass(60_000)
      expect(a.events).toEqual([{ type: 'laneStalled', peer, lane, cause: 'largePackets' }])
      path.mtu = Number.POSITIVE_INFINITY
      await world.pass(35_000)
      expect(a.events.slice(1)).toEqual([{ type: 'laneRecovered', peer, lane }])
      expect([heard.length, distance()]).toEqual([3, DISTANCE.direct])
    },
  )

  it('is reported at both ends if a large response vanishes', async () => {
    const { world, path, a, b } = await pair()
    path.mtu = 1400
    for (let second = 0; second < 15; second += 1) {
      a.to(b)
        .request(second === 0 ? 'fetch' : 'note', SMALL)
        .catch(() => {})
      await world.pass(1000)
    }
    for (const node of [a, b])
      expect(eventsOf(node, 'laneStalled')).toMatchObject([{ cause: 'largePackets' }])
  })

  it('is not blamed on packet size if the peer never answers', async () => {
    const { world, a, b, forgetAll } = await pair()
    forgetAll()
    world.refuseLanes = true
    a.to(b).send('note', LARGE)
    await world.pass(11_000)
    expect(eventsOf(a, 'laneStalled')).toMatchObject([{ cause: 'noResponse' }])
  })

  it('is not reported while this node does not read', async () => {
    const { world, a, sendBoth } = await pair()
    a.endpoint.plane.hold(true)
    sendBoth()
    await world.pass(12_000)
    expect(a.events).toEqual([])
  })
})
