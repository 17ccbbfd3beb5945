/** Local event loop lag is not blamed on peers, and relay searches add little load to a slow cluster. */
import { expect, it } from 'vitest'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import {
  addEndpoint,
  type EndpointNode,
  eventsOf,
  monitorRelays,
  pattern,
  textOf,
} from '../endpoint-world.js'

const { unreachableTimeoutMs } = MESSAGING_LIMITS

/** Only the first node searches for relays. */
function withDetours(world: LaneWorld, count: number) {
  const nodes = Array.from({ length: count }, (_, index) => addEndpoint(world, index))
  const [a, ...others] = nodes as [EndpointNode, ...EndpointNode[]]
  monitorRelays(a, others)
  for (const { endpoint } of others) endpoint.topics.handle('t', () => {})
  return { a, others }
}

it.each([
  [0, 0],
  [99, 0],
  [3000, 3000],
  [60_000, unreachableTimeoutMs],
])('a timer that is %i ms late lets messages wait for %i ms more, once', async (lateMs, moreMs) => {
  const world = new LaneWorld()
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  const { plane } = a.endpoint
  world.cut(a.node, b.node)
  const fireAt = (atMs: number) => {
    a.node.busyMs = atMs - world.clock.nowMs()
    plane.onDeadline()
    return eventsOf(a, 'deadLetter').length
  }
  for (const before of [0, 1]) {
    const dueMs = plane.nowMs() + unreachableTimeoutMs
    a.to(b).send('t', pattern(5))
    await world.pass(0)
    if (moreMs > 0)
      expect([fireAt(dueMs + lateMs), fireAt(dueMs + lateMs + moreMs - 1)]).toEqual([before, before])
    expect(fireAt(dueMs + lateMs + moreMs + (moreMs > 0 ? 500 : 0))).toBe(before + 1)
  }
})

it.each([
  [0, 8],
  [150, 50],
])('with timers %i ms late, a relay search starts after %i ticks', async (lateMs, looks) => {
  const world = new LaneWorld()
  const { a, others } = withDetours(world, 3)
  const [b, c] = others as [EndpointNode, EndpointNode]
  a.to(b).send('t', pattern(5))
  await world.pass(1000)
  b.endpoint.plane.hold(true)
  // A new connection would bring a `resume`, which ends the silence.
  world.refuseLanes = true
  a.node.busyMs = lateMs
  a.to(b).send('t', pattern(5))
  const hasAsked = () => a.endpoint.plane.get(c.node.uid) !== undefined
  // The wait until the ack is overdue counts as ticks only if its timer was punctual.
  const dueMs = looks * (100 + lateMs) + (lateMs > 0 ? DATA_LIMITS.ackOverdueMs + lateMs : 0)
  // Each health check of the lane also runs a tick that is due, which is then less late.
  const savedMs = lateMs * Math.ceil(dueMs / DATA_LIMITS.healthTickMs)
  await world.pass(dueMs - savedMs - 50)
  expect(hasAsked()).toBe(false)
  await world.pass(savedMs + 100)
  expect(hasAsked()).toBe(true)
})

it('runs at most two relay searches at a time', async () => {
  const world = new LaneWorld()
  const { a, others } = withDetours(world, 5)
  const [via, ...silent] = others.toReversed() as [EndpointNode, ...EndpointNode[]]
  const asked = new Set<string>()
  via.endpoint.topics.handle('skein:relay', (bytes) => {
    asked.add(textOf(bytes))
    return new Promise(() => {})
  })
  for (const peer of others) a.to(peer).send('t', pattern(5))
  await world.pass(1000)
  for (const peer of silent) {
    peer.endpoint.plane.hold(true)
    a.to(peer).send('t', pattern(5))
  }
  await world.pass(2000)
  expect(asked.size).toBe(2)
  await world.pass(2000)
  expect(asked.size).toBe(3)
})
