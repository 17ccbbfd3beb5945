/** A peer that has disconnected keeps only its stream positions. */
import { expect, onTestFinished, test } from 'vitest'
import { RelayedPeers } from '../../../src/messaging/relay/relayed-peers.js'
import { RouteLog } from '../../../src/messaging/relay/route-log.js'
import { isInUse } from '../../../src/node/client/pause-recovery.js'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { silent } from '../../../src/transport/network-options.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint, textOf } from '../endpoint-world.js'

function pair(hubOptions = {}) {
  const world = new LaneWorld()
  const [hub, guest] = [addEndpoint(world, 0, hubOptions), addEndpoint(world, 1, { laneIdleMs: 1000 })]
  const got: string[] = []
  for (const { endpoint } of [hub, guest])
    for (const topic of ['x', 'y'])
      endpoint.topics.handle(topic, (bytes) => void got.push(topic + textOf(bytes)))
  return { world, hub, guest, got, associations: () => [...hub.endpoint.plane.associations()].length }
}

test.each(['dormant too', 'awake'])('both streams continue when a peer returns that was %s', async (how) => {
  const { world, hub, guest, got, associations } = pair()
  if (how === 'awake') Object.defineProperty(guest.to(hub), 'isStateless', { value: false })
  const first = guest.to(hub).request('x', '1')
  await world.pass(20_000)
  await first
  expect(associations()).toBe(0)

  guest.to(hub).send('y', '2')
  guest.to(hub).send('x', '3')
  await world.pass(20_000)
  expect(associations()).toBe(0)

  hub.endpoint.plane.ensureAt(guest.node.address).client.send('y', '4')
  guest.to(hub).send('x', '5')
  await world.pass(1000)
  expect(got.sort()).toEqual(['x1', 'x3', 'x5', 'y2', 'y4'])
  expect([...hub.events, ...guest.events]).toEqual([])
})

test('a message whose ack was lost is not delivered again', async () => {
  const { world, hub, guest, got, associations } = pair()
  guest.to(hub).send('x', '1')
  await world.until(() => got.length === 1, 'the message')
  world.cut(hub.node, guest.node)
  await world.pass(7000)
  expect([associations(), guest.to(hub).association.hasUnacked]).toEqual([0, true])
  world.heal(hub.node, guest.node)
  guest.to(hub).send('x', '2')
  await world.pass(2000)
  expect(got).toEqual(['x1', 'x2'])
})

test('a peer whose request is being handled stays awake', async () => {
  const { world, hub, guest, associations } = pair()
  hub.endpoint.topics.handle('slow', () => new Promise(() => {}))
  guest
    .to(hub)
    .request('slow', '', { timeoutMs: 60_000 })
    .catch(() => {})
  await world.pass(500)
  world.cut(hub.node, guest.node)
  await world.pass(7000)
  expect(associations()).toBe(1)
})

test('the large lanes of a dormant peer continue too', async () => {
  const { world, hub, guest, got, associations } = pair({ laneIdleMs: 1000 })
  const large = 'z'.repeat(200_000)
  hub.endpoint.topics.handle('echo', (bytes) => bytes)
  for (const round of [1, 2]) {
    const response = guest.to(hub).request('echo', large)
    hub.endpoint.plane.ensureAt(guest.node.address).client.send('x', large)
    guest.to(hub).send('x', large)
    await world.pass(30_000)
    expect((await response).length).toBe(large.length)
    expect([associations(), got.filter((text) => text === `x${large}`).length]).toEqual([0, 2 * round])
  }
  expect([...hub.events, ...guest.events]).toEqual([])
})

test('a peer that has asked about back-pressure becomes dormant', async () => {
  const { world, hub, guest, associations } = pair()
  guest.to(hub).flows.open('x').ask()
  await world.pass(60_000)
  expect(associations()).toBe(0)
})

test.each(['during', 'after'])(
  'a large message sent %s an outage reaches a peer that has given up',
  async (when) => {
    const { world, hub, guest, got, associations } = pair()
    const large = 'z'.repeat(200_000)
    guest.to(hub).send('x', large)
    await world.pass(200)
    world.cut(hub.node, guest.node)
    hub.to(guest).flows.notify('x')
    await world.until(() => associations() === 0, 'the timeout', 40_000)
    if (when === 'after') world.heal(hub.node, guest.node)
    await world.pass(2000)
    guest.to(hub).send('y', large)
    world.heal(hub.node, guest.node)
    await world.until(() => guest.to(hub).association.gatedUntilMs === undefined, 'the link')
    await world.settle(new Promise<void>((resolve) => guest.endpoint.plane.close(resolve)))
    expect(got.map((text) => [text[0], text.length])).toEqual([
      ['x', 200_001],
      ['y', 200_001],
    ])
    expect(guest.events).toEqual([])
  },
)

test('a query about back-pressure does not keep the old connections of a paused client', async () => {
  const { world, hub, guest } = pair()
  const link = guest.to(hub)
  const flow = link.flows.open('x')
  link.send('x', new Uint8Array(200_000))
  expect(isInUse(link, 0, 60_000)).toBe(true)
  await world.pass(200)
  flow.ask()
  expect([link.association.large?.isNeeded, isInUse(link, 0, 60_000)]).toEqual([true, false])
})

test('a peer becomes dormant once a slow handler has finished its message', async () => {
  const { world, hub, guest, associations } = pair()
  let finish = () => {}
  hub.endpoint.topics.handle('slow', () => new Promise<void>((resolve) => (finish = resolve)))
  guest.to(hub).send('slow', '')
  await world.pass(20_000)
  finish()
  await world.pass(6000)
  expect(associations()).toBe(0)
})

test.each([
  ['is completed if its sender waits for longer than its receiver would', 30_000, true],
  ['is freed and reported after a long outage, and later ones arrive', 80_000, false],
])('a partly received message %s', async (_, outageMs, isKept) => {
  const world = new LaneWorld()
  const { incompleteKeepMs } = DATA_LIMITS
  Object.assign(DATA_LIMITS, { incompleteKeepMs: 60_000 })
  onTestFinished(() => void Object.assign(DATA_LIMITS, { incompleteKeepMs }))
  const [hub, guest] = [addEndpoint(world, 0), addEndpoint(world, 1, { unreachableTimeoutMs: 600_000 })]
  const sizes: number[] = []
  hub.endpoint.topics.handle('x', (bytes) => void sizes.push(bytes.length))
  guest.to(hub).send('x', new Uint8Array(4_000_000))
  const associations = () => [...hub.endpoint.plane.associations()]
  await world.until(() => associations()[0]?.client.isReassembling === true, 'the first chunk')
  world.cut(hub.node, guest.node)
  await world.pass(outageMs)
  expect(associations().length).toBe(isKept ? 1 : 0)
  guest.to(hub).send('x', new Uint8Array(4_000_001))
  world.heal(hub.node, guest.node)
  await world.pass(20_000)
  expect(sizes).toEqual(isKept ? [4_000_000, 4_000_001] : [4_000_001])
  const deadLetters = [...hub.events, ...guest.events].filter(({ type }) => type === 'deadLetter')
  expect(deadLetters).toMatchObject(isKept ? [] : [{ reason: 'refused', topic: 'x', bytes: 4_000_000 }])
})

test('a member stops dialling a client that has vanished', async () => {
  const { world, hub, guest, got, associations } = pair()
  new RelayedPeers(hub.endpoint, {
    members: () => [],
    random: () => 0,
    log: new RouteLog(silent),
    changed() {},
  })
  const link = hub.endpoint.plane.ensureAt(guest.node.address).client
  link.send('x', '1')
  await world.pass(500)
  expect([got, link.association.wanted]).toEqual([['x1'], true])
  world.cut(hub.node, guest.node)
  await world.pass(20_000)
  expect([associations(), link.association.wanted]).toEqual([0, false])
})
