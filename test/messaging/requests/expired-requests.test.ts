/** Requests that expire before their handler can run. */
import { describe, expect, it } from 'vitest'
import { DataKind } from '../../../src/wire/data-frame.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addPlane } from '../../transport/data/plane-world.js'
import { addEndpoint, bytesOf, type EndpointNode, eventsOf } from '../endpoint-world.js'

const HANDLED_IN_MS = 20

/** A handler that keeps the loop busy. */
function slow(node: EndpointNode): number[] {
  const handled: number[] = []
  node.endpoint.topics.handle('slow', (bytes) => {
    handled.push(bytes.length)
    node.node.busyMs += HANDLED_IN_MS
  })
  return handled
}

describe('a burst of requests that time out', () => {
  it.each(['ordinary', 'large'] as const)(
    'is skipped, counted and reported on the %s lane, and later requests are answered',
    async (lane) => {
      const world = new LaneWorld()
      const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
      const handled = slow(b)
      const ask = (timeoutMs: number) =>
        a
          .to(b)
          .request('slow', bytesOf('1234'), { timeoutMs, lane })
          .then(
            () => 'answered',
            ({ code }) => code,
          )
      expect(await world.settle(ask(1000))).toBe('answered')
      for (const round of [1, 2]) {
        handled.length = 0
        const crowd = Array.from({ length: 200 }, () => ask(300))
        await world.settle(Promise.all(crowd))
        // 15 fit the timeout, and an eighth of it is a margin.
        expect(handled.length).toBeGreaterThanOrEqual(13)
        expect(handled.length).toBeLessThanOrEqual(15)
        await world.pass(2000)
        const letters = eventsOf(b, 'deadLetter').slice(round - 1)
        const count = 200 - handled.length
        expect(letters).toMatchObject([
          { reason: 'expired', topic: 'slow', count, bytes: 4 * count, peer: { uid: a.node.uid } },
        ])
        expect(await world.settle(ask(1000))).toBe('answered')
      }
      const reported = eventsOf(b, 'deadLetter').reduce((sum, { count }) => sum + count, 0)
      expect(b.endpoint.counters.requestsExpired).toBe(reported)
    },
  )

  it('is handled completely if it carries no timeout', async () => {
    const world = new LaneWorld()
    const [a, b] = [addPlane(world, 0), addEndpoint(world, 1)]
    const handled = slow(b)
    for (let index = 1; index <= 100; index += 1)
      a.frame(b.node, DataKind.request, 0, 'slow', index, bytesOf('x'))
    await world.pass(100)
    expect(handled).toHaveLength(100)
    expect(b.endpoint.counters.requestsExpired).toBe(0)
  })

  it('is reported at the latest when the node closes', async () => {
    const world = new LaneWorld()
    const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
    slow(b)
    for (let index = 0; index < 50; index += 1)
      a.to(b)
        .request('slow', bytesOf('x'), { timeoutMs: 100 })
        .catch(() => {})
    await world.pass(10)
    expect(eventsOf(b, 'deadLetter')).toEqual([])
    void b.endpoint.close((delayMs, task) => world.clock.schedule(delayMs, task), 1000)
    expect(eventsOf(b, 'deadLetter')).toMatchObject([{ reason: 'expired' }])
  })
})
