/** Two nodes that are both behind lose, repeat and reorder nothing, whenever their connections break. */
import { expect, it } from 'vitest'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint, type EndpointNode, eventsOf } from '../endpoint-world.js'

const COUNT = 1500
const ALL = Array.from({ length: COUNT }, (_, index) => index)

function numbered(index: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length)
  new DataView(bytes.buffer).setUint32(0, index)
  return bytes
}

/** Sends twice the send window on the lane, as messages and requests on changing topics. */
function flood(from: EndpointNode, to: EndpointNode, lane: 'ordinary' | 'large') {
  const handled: number[] = []
  for (let topic = 0; topic < 50; topic += 1)
    to.endpoint.topics.handle(`row.${topic}`, (bytes) => {
      handled.push(new DataView(bytes.buffer, bytes.byteOffset).getUint32(0))
      to.node.busyMs += 4
    })
  const link = from.to(to)
  const sending = async () => {
    const requests: Promise<unknown>[] = []
    for (const index of ALL) {
      const [topic, bytes] = [`row.${Math.floor(index / 30)}`, numbered(index, 4 + ((index * 7919) % 12_000))]
      const options = { lane, headers: index % 5 === 0 ? { n: `${index}` } : undefined }
      if (index % 7 === 0) requests.push(link.request(topic, bytes, { ...options, timeoutMs: 600_000 }))
      else if (!link.send(topic, bytes, options)) await link.drain()
    }
    await Promise.all(requests)
  }
  return { handled, sent: sending() }
}

it.each([
  ['ordinary', 37],
  ['ordinary', 211],
  ['large', 97],
] as const)('on the %s lane, with a reconnect after every %i messages', async (lane, every) => {
  const world = new LaneWorld()
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  const [there, back] = [flood(a, b, lane), flood(b, a, lane)]
  for (let count = every; count < COUNT; count += every) {
    await world.until(() => there.handled.length >= count, `${count} handlers`)
    world.killLanes()
  }
  await world.settle(Promise.all([there.sent, back.sent]))
  // A node's timers are late by the time that its handlers have taken.
  await world.pass(a.node.busyMs + 1000)
  // The large lane interleaves its messages.
  const inOrder = (handled: number[]) => (lane === 'large' ? handled.toSorted((x, y) => x - y) : handled)
  expect([inOrder(there.handled), inOrder(back.handled)]).toEqual([ALL, ALL])
  for (const node of [a, b]) {
    expect([eventsOf(node, 'deadLetter'), eventsOf(node, 'laneRejected')]).toEqual([[], []])
    expect(node.endpoint.queuedBytes()).toEqual({ ordinary: 0, large: 0 })
  }
  expect(a.endpoint.plane.counters.lanesReopened).toBeGreaterThan(0)
})
