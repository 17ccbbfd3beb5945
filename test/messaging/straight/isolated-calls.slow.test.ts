/** The cost of calls that come one at a time, and who notices a failed link when acks travel with them. */
import { expect, test } from 'vitest'
import { DISTANCE } from '../../../src/messaging/peers/local-reachability.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint, eventsOf, monitorRelays, pattern, textOf } from '../endpoint-world.js'

async function pair(world = new LaneWorld(), options = {}) {
  const [caller, callee] = [addEndpoint(world, 0, options), addEndpoint(world, 1, options)]
  const [ofCaller, ofCallee] = [monitorRelays(caller, [callee]), monitorRelays(callee, [caller])]
  const { topics } = callee.endpoint
  topics.handle('sync', (bytes) => bytes.slice())
  topics.handle('async', async (bytes) => bytes.slice())
  topics.handle('slow', () => new Promise((resolve) => void world.clock.schedule(100, () => resolve('late'))))
  topics.handle('long', () => pattern(3000))
  const call = (topic = 'async', text = 'x') => caller.to(callee).request(topic, text, { timeoutMs: 60_000 })
  await world.settle(call())
  await world.pass(2000)
  const { sockets } = world.openLanes[0]!
  const suspects = () => ({
    caller: ofCaller.distanceOf(callee.node.uid) === DISTANCE.silent,
    callee: ofCallee.distanceOf(caller.node.uid) === DISTANCE.silent,
  })
  const loseResponses = () => {
    sockets[1].write = (_, from, to) => to - from
  }
  const { outbox } = callee.to(caller).lane('ordinary')
  return { world, caller, callee, call, sockets, outbox, suspects, loseResponses }
}

test.each(['sync', 'async'])(
  'a call to a %s handler costs one write each way, and no timer',
  async (topic) => {
    const { world, caller, callee, call, sockets } = await pair()
    for (const socket of sockets) socket.writes = 0
    for (const { node } of [caller, callee]) Object.assign(node, { arms: 0, immediates: 0 })
    for (let i = 0; i < 100; i++) {
      await world.settle(call(topic))
      await world.pass(60)
    }
    expect(sockets.map(({ writes }) => writes)).toEqual([100, 100])
    expect(caller.node.arms + caller.node.immediates).toBeLessThanOrEqual(20)
    expect(callee.node.arms + callee.node.immediates).toBe(0)
  },
)

test('the last response is acknowledged within 15 s, and causes no suspicion until then', async () => {
  const { world, callee, outbox, suspects } = await pair()
  await world.pass(12_000)
  expect(outbox.unackedBytes).toBeGreaterThan(0)
  expect([suspects().callee, callee.events, world.lanes.length]).toEqual([false, [], 1])
  await world.pass(1100)
  expect(outbox.unackedBytes).toBe(0)
})

test.each([
  ['async', 0, { caller: true, callee: false }],
  ['slow', 100, { caller: false, callee: true }],
])('one end notices the lost response of a %s handler after 400 ms', async (topic, handlerMs, expected) => {
  const { world, call, suspects, loseResponses } = await pair()
  const response = call(topic)
  await world.pass(0.9 * handlerMs)
  loseResponses()
  await world.pass(0.1 * handlerMs + 395)
  expect(suspects()).toEqual({ caller: false, callee: false })
  await world.pass(10)
  expect(suspects()).toEqual(expected)
  // A new connection delivers it.
  await world.settle(response, 3700)
})

test('a response that is too large for the path is reported as a stall after 10 s', async () => {
  const world = new LaneWorld()
  world.prepare = (socket) => {
    const write = socket.write.bind(socket)
    let isStuck = false
    socket.write = (bytes, from, to) => {
      isStuck ||= to - from > 1500
      return isStuck ? to - from : write(bytes, from, to)
    }
  }
  const { callee, call } = await pair(world)
  void call('long')
  await world.pass(10_100)
  expect(eventsOf(callee, 'laneStalled')).toMatchObject([{ cause: 'largePackets' }])
})

test('a response arrives although the first new connection loses it too', async () => {
  const { world, call, loseResponses } = await pair()
  loseResponses()
  world.prepare = (socket) => {
    if (world.lanes.length > 1) return
    const write = socket.write.bind(socket)
    socket.write = (bytes, from, to) => (socket.writes === 0 ? write(bytes, from, to) : to - from)
  }
  expect(textOf(await world.settle(call(), 6000))).toBe('x')
})

test('a one-way message beside a response is acknowledged after 50 ms', async () => {
  const { world, caller, callee, call, outbox } = await pair()
  caller.endpoint.topics.handle('note', () => {})
  callee.endpoint.topics.handle('notify', () => void callee.to(caller).send('note', ''))
  await world.settle(call('notify'))
  await world.pass(51)
  expect(outbox.unackedBytes).toBe(0)
})

test('with a small outbox, responses are acknowledged promptly', async () => {
  const { world, call, outbox } = await pair(new LaneWorld(), { outboxMessagesMax: 8 })
  await world.settle(call())
  await world.pass(51)
  expect(outbox.unackedBytes).toBe(0)
})

test('a node that leaves or closes gets the late ack without waiting for it', async () => {
  const { world, callee, call, outbox } = await pair()
  await world.until(callee.endpoint.arrival(), 'the ack', 51)
  await world.settle(call())
  let isClosed = false
  callee.endpoint.plane.close(() => (isClosed = true))
  expect([isClosed, outbox.awaitsAck]).toEqual([false, true])
  await world.until(() => isClosed, 'the close', 1)
})

test('a partition after a call ends no association, and causes no dials', async () => {
  const { world, caller, callee, call } = await pair()
  world.cut(caller.node, callee.node)
  await world.pass(60_000)
  world.heal(caller.node, callee.node)
  world.link(caller.node, callee.node)
  await world.settle(call())
  expect([callee.node.connects, callee.endpoint.plane.counters.associationsEnded]).toEqual([[], 0])
})

test.each([1, 2, 3, 4])(
  'calls survive partial writes, split reads and resets, with seed %i',
  async (seed) => {
    const world = new LaneWorld(seed)
    const some = (count: number) => (world.random() < 0.5 ? count : Math.floor(world.random() * count))
    world.prepare = (socket) => Object.assign(socket, { takes: some, pieces: some })
    const { caller, callee, call } = await pair(world)
    for (let i = 0; i < 200; i++) {
      if (i % 3 === 0) world.clock.schedule(0.6 * world.random(), () => world.killLanes())
      const text = `${i}`.repeat(i)
      expect(textOf(await world.settle(call(i % 2 ? 'sync' : 'async', text), 3000))).toBe(text)
    }
    expect([callee.endpoint.counters.requestsIn, ...caller.events, ...callee.events]).toEqual([201])
  },
)

test('a node that has responded earlier counts the wait for its own message from the write', async () => {
  const { world, caller, callee, call } = await pair()
  caller.endpoint.topics.handle('note', () => {})
  await world.settle(call('sync'))
  await world.pass(5000)
  callee.to(caller).send('note', '')
  await world.pass(10)
  expect(callee.endpoint.plane.laggedAtMs).toBe(Number.NEGATIVE_INFINITY)
  expect(callee.to(caller).association.isWatched).toBe(false)
})

test('a closing node delivers a response that a reset has lost', async () => {
  const { world, callee, call, loseResponses } = await pair()
  loseResponses()
  const response = call()
  await world.pass(1)
  world.killLanes()
  await world.pass(1)
  callee.endpoint.plane.close(() => {})
  expect(textOf(await world.settle(response, 100))).toBe('x')
})

test.each(['is on hold', 'has a frozen caller'])(
  'a node that %s leaves and closes without the late ack',
  async (why) => {
    const { world, callee, sockets } = await pair()
    if (why === 'is on hold') callee.endpoint.plane.hold(true)
    else sockets[0].setReading(false)
    callee.endpoint.self = callee.node.hello
    callee.endpoint.probeBeforeLeaving()
    const hasArrived = callee.endpoint.arrival()
    expect(hasArrived()).toBe(why === 'is on hold')
    if (why !== 'is on hold') await world.pass(3001)
    expect(hasArrived()).toBe(true)
    let isClosed = false
    callee.endpoint.plane.close(() => (isClosed = true))
    expect(isClosed).toBe(true)
  },
)
