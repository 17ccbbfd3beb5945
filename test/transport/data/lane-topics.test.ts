/** Topic numbers are reassigned, so a lane can carry any number of distinct topics. */
import { describe, expect, it } from 'vitest'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { DataKind, FLAGS_AT, KIND_AT } from '../../../src/wire/data-frame.js'
import { addEndpoint, type EndpointNode, eventsOf } from '../../messaging/endpoint-world.js'
import { type FakeSocket, LaneWorld } from './lane-world.js'
import { addPlane } from './plane-world.js'

const { topicsMax, reservedTopics } = DATA_LIMITS
const NO_BYTES = new Uint8Array(0)
const jobs = (count: number, from = 0) => Array.from({ length: count }, (_, index) => `job.${from + index}`)

/** Clears the flags of each `resume`, as releases before 0.4.0 send it. */
function asReleased(socket: FakeSocket): void {
  const write = socket.write.bind(socket)
  socket.write = (bytes, from, to) => {
    if (from === 0 && bytes[KIND_AT] === DataKind.resume) bytes[FLAGS_AT] = 0
    return write(bytes, from, to)
  }
}

describe('a lane with more topics than numbers', () => {
  it('delivers each message under its own name, also after a reconnect', async () => {
    const world = new LaneWorld()
    const [a, b] = [addPlane(world, 0), addPlane(world, 1)]
    const topics = jobs(2 * topicsMax).flatMap((job) => [job, 'steady'])
    b.onReceived = ({ correlation }) => void (correlation === topicsMax && world.killLanes())
    world.prepare = (socket) => {
      socket.capacityBytes = 16 * 1024
    }
    for (const [index, topic] of topics.entries()) a.send(b, index, NO_BYTES, 'ordinary', topic)
    await world.pass(1000)
    expect(b.received.map(({ topic }) => topic)).toEqual(topics)
    expect([b.faults, a.laneTo(b).topicsOut!.numbers.size, world.lanes.length > 1]).toEqual([
      [],
      topicsMax,
      true,
    ])
  })

  it('names the right topic in each dead letter', async () => {
    const world = new LaneWorld()
    const [a, b] = [addPlane(world, 0), addPlane(world, 1)]
    for (const topic of jobs(topicsMax + 10)) a.send(b, 0, NO_BYTES, 'ordinary', topic)
    await world.pass(1000)
    world.cut(a.node, b.node)
    const lost = ['job.20', ...jobs(2 * topicsMax, 10_000), 'job.20']
    for (const topic of lost) a.send(b, 0, NO_BYTES, 'ordinary', topic)
    a.plane.end(a.to(b), 'left')
    expect(a.letters.map(({ topic }) => topic)).toEqual(lost)
  })
})

describe('a peer that cannot reassign numbers', () => {
  function pair() {
    const world = new LaneWorld()
    world.prepare = asReleased
    return { world, a: addEndpoint(world, 0), b: addEndpoint(world, 1) }
  }

  function sendAll(from: EndpointNode, to: EndpointNode, topics: readonly string[], heard: string[] = []) {
    for (const topic of topics) {
      to.endpoint.topics.handle(topic, () => void heard.push(topic))
      from.to(to).send(topic, NO_BYTES)
    }
    return heard
  }

  it('still gets internal topics when the others have run out, and all of them after a quiet moment', async () => {
    const { world, a, b } = pair()
    const heard = sendAll(a, b, ['first'])
    await world.pass(100)
    sendAll(a, b, jobs(topicsMax - reservedTopics - 1), heard)
    expect(() => a.to(b).send('more', NO_BYTES)).toThrow(/runs a release before 0\.4\.0/)
    sendAll(a, b, ['skein:lock-table'], heard)
    await world.pass(3000)
    sendAll(a, b, ['more'], heard)
    sendAll(b, a, ['back'], heard)
    await world.pass(100)
    expect([heard.length, heard.slice(-3)]).toEqual([
      topicsMax - reservedTopics + 3,
      ['skein:lock-table', 'more', 'back'],
    ])
    expect([...a.events, ...b.events]).toEqual([])
  })

  it('gets its responses although no number is left for their topics', async () => {
    const { world, a, b } = pair()
    sendAll(a, b, ['first'])
    await world.pass(100)
    sendAll(a, b, jobs(topicsMax - reservedTopics - 1))
    a.endpoint.topics.handle('ask', () => Uint8Array.of(7))
    expect(await world.settle(b.to(a).request('ask', NO_BYTES))).toEqual(Uint8Array.of(7))
  })

  it('keeps its numbers while a request is unanswered', async () => {
    const { world, a, b } = pair()
    let answer = () => {}
    b.endpoint.topics.handle('slow', () => new Promise<void>((resolve) => (answer = resolve)))
    const asked = a.to(b).request('slow', NO_BYTES)
    await world.pass(100)
    sendAll(a, b, jobs(topicsMax - reservedTopics - 1))
    await world.pass(5000)
    answer()
    expect(await world.settle(asked)).toEqual(NO_BYTES)
  })

  it('causes dead letters, not a reconnect loop, if numbers were reassigned before it answered', async () => {
    const { world, a, b } = pair()
    world.prepare = (socket) => {
      asReleased(socket)
      socket.capacityBytes = 1024
    }
    const heard = sendAll(a, b, jobs(topicsMax + 1))
    await world.pass(1000)
    expect(eventsOf(a, 'deadLetter').reduce((sum, { count }) => sum + count, 0)).toBe(topicsMax + 1)
    sendAll(a, b, ['later'], heard)
    await world.pass(1000)
    expect(heard.at(-1)).toBe('later')
  })
})
