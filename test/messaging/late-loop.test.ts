/** A process that is late itself does not blame its peers for that, and makes itself no more work. */
import { expect, it } from 'vitest'
import type { Member } from '../../src/core/model.js'
import { Detours } from '../../src/messaging/detours/detours.js'
import { MESSAGING_LIMITS } from '../../src/messaging/limits.js'
import type { Logger } from '../../src/options/types.js'
import { LaneWorld } from '../transport/data/lane-world.js'
import { addEndpoint, eventsOf, pattern } from './endpoint-world.js'

const { unreachableTimeoutMs } = MESSAGING_LIMITS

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
  [0, 5],
  [150, 20],
])('whose timers are %i ms late asks others about a silent peer after %i looks', async (lateMs, looks) => {
  const world = new LaneWorld()
  const nodes = [0, 1, 2].map((index) => addEndpoint(world, index))
  const [a, b, c] = nodes as [(typeof nodes)[0], (typeof nodes)[0], (typeof nodes)[0]]
  const members = nodes.map(
    ({ node }) => ({ ...node.hello, status: 'up', reachability: 'reachable' }) as unknown as Member,
  )
  const logger = { info() {}, warn() {} } as unknown as Logger
  new Detours(a.endpoint, { members: () => members, random: () => 0, logger, changed() {} })
  b.endpoint.topics.handle('t', () => {})
  a.to(b).send('t', pattern(5))
  await world.pass(1000)
  b.endpoint.plane.hold(true)
  a.node.busyMs = lateMs
  a.to(b).send('t', pattern(5))
  const hasAsked = () => a.endpoint.plane.get(c.node.uid) !== undefined
  await world.pass(looks * (100 + lateMs) - 50)
  expect(hasAsked()).toBe(false)
  await world.pass(100)
  expect(hasAsked()).toBe(true)
})
