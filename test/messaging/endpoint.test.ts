/** Operations that span all peers, and the behavior of a leaving node. */

import { beforeEach, describe, expect, it, vi } from 'vitest'
import { TopicTable, UNIT_TOPIC } from '../../src/messaging/dispatch/topics.js'
import { MESSAGING_LIMITS } from '../../src/messaging/limits.js'
import { LiveEndpoint } from '../../src/messaging/live-endpoint.js'
import type { ResolvedMessagingOptions } from '../../src/messaging/options.js'
import { DataKind, encodeTimeout } from '../../src/wire/data-frame.js'
import { errorOf } from '../support/errors.js'
import { LaneWorld, turn } from '../transport/data/lane-world.js'
import { addEndpoint, type EndpointNode, OPTIONS } from './endpoint-world.js'
import { handle } from './streams/stream-support.js'

const BODY = Uint8Array.of(1, 2, 3)

let world: LaneWorld
let a: EndpointNode
let b: EndpointNode

function setUp(options: Partial<ResolvedMessagingOptions> = {}): void {
  world = new LaneWorld()
  a = addEndpoint(world, 0, options)
  b = addEndpoint(world, 1)
}
beforeEach(() => setUp())

const never = () => new Promise<void>(() => {})

describe('a node that leaves', () => {
  it('waits for application handlers, but not for internal or outgoing requests', async () => {
    const controller = new AbortController()
    for (const topic of ['t', UNIT_TOPIC, 'skein:own']) {
      b.endpoint.topics.handle(topic, never)
      void errorOf(a.to(b).request(topic, BODY, controller))
    }
    for (const topic of ['s', 'skein:own']) {
      handle(b, topic, never)
      a.to(b).stream(topic, undefined, controller)
    }
    await world.pass(100)
    expect([a.endpoint.owed(), b.endpoint.owed()]).toEqual([[], ['t', UNIT_TOPIC, 's']])
    controller.abort()
    await world.pass(100)
    expect(b.endpoint.owed()).toEqual([])
  })

  it.each(['request', 'stream'])('refuses a new %s unless it is internal', async (kind) => {
    const begin = (topic: string): Promise<unknown> => {
      b.endpoint.topics.handle(topic, () => {})
      handle(b, topic, async () => {})
      return world.settle<unknown>(
        kind === 'request' ? a.to(b).request(topic, BODY) : a.to(b).stream(topic).sent,
      )
    }
    b.endpoint.refuses = 'all'
    await begin('skein:own')
    expect(await errorOf(begin('t'))).toMatchObject({
      code: 'ERR_SKEIN_NO_HANDLER',
      message: expect.stringContaining('it is leaving the cluster'),
    })
  })

  it.each([
    ['is acknowledged', () => b.endpoint.plane.hold(false)],
    ['has no socket', () => world.cut(a.node, b.node)],
    [
      'was given up',
      () => {
        b.endpoint.plane.hold(false)
        b.endpoint.plane.end(b.to(a).association, 'closed')
      },
    ],
  ])('waits for what was queued until it %s, and not for what came after', async (_, happen) => {
    a.to(b).send('t', BODY)
    a.to(b).send('t', BODY, { lane: 'large' })
    await world.pass(100)
    b.endpoint.plane.hold(true)
    a.to(b).send('t', BODY)
    const hasArrived = a.endpoint.arrival()
    await world.pass(100)
    expect(hasArrived()).toBe(false)
    happen()
    await world.pass(500)
    a.to(b).send('t', BODY)
    await world.pass(5)
    expect(hasArrived()).toBe(true)
  })

  it('refuses new calls while closing, and cancels its close timer', async () => {
    const timer = { cancel: vi.fn() }
    a.to(b).send('t', BODY)
    const closed = a.endpoint.close(() => timer, 1000)
    expect(() => a.to(b).send('t', BODY)).toThrow(/closed/)
    expect(() => a.to(b).stream('t')).toThrow(/closed/)
    await world.settle(closed)
    expect(timer.cancel).toHaveBeenCalledOnce()
  })

  it('still delivers messages to itself without using the transport', async () => {
    const node = world.addNode(2)
    const heard = vi.fn()
    const live = new LiveEndpoint(
      { ...OPTIONS, handlers: { t: heard } },
      { ...node.ports, clock: world.clock },
      node,
      () => {},
    )
    live.introduce(node.hello)
    live.endpoint.plane.ensureAt(node.address).client.send('t', BODY)
    await world.settle(live.endpoint.close((delayMs, task) => world.clock.schedule(delayMs, task), 1000))
    expect(heard).toHaveBeenCalledOnce()
    expect([...node.connects, ...node.disconnects]).toEqual([])
  })
})

describe('an endpoint', () => {
  it('sums the queued bytes of all peers, chunked or not', async () => {
    const queue = (to: EndpointNode) => {
      a.to(to).send('t', BODY)
      a.to(to).send('t', new Uint8Array(1_000_000), { lane: 'large' })
      return a.endpoint.queuedBytes()
    }
    const { ordinary, large } = queue(b)
    expect([ordinary, Math.round(large / 1000)]).toEqual([44, 1000])
    expect(queue(addEndpoint(world, 2))).toEqual({ ordinary: 2 * ordinary, large: 2 * large })
    await world.pass(100)
    expect(a.endpoint.queuedBytes()).toEqual({ ordinary: 0, large: 0 })
  })

  it('reports a lane that it closed because of invalid input', async () => {
    a.to(b).send('t', BODY, { lane: 'large' })
    await world.pass(100)
    world.lanes[0]!.sockets[1].inject(new Uint8Array(4))
    await world.pass(100)
    expect(a.events).toEqual([
      { type: 'laneRejected', peer: a.to(b).sender, lane: 'large', reason: 'frameTooShort' },
    ])
    expect([a, b].map(({ endpoint }) => endpoint.allCounters()['laneFaults'])).toEqual([1, 0])
  })

  it('checks a message without sending it', () => {
    setUp({ messageBytesMax: 3 })
    a.endpoint.checkMessage('t', BODY)
    expect(() => a.endpoint.checkMessage('', BODY)).toThrow(/topic/)
    expect(() => a.endpoint.checkMessage('t', new Uint16Array(1) as never)).toThrow(/Uint8Array/)
    expect(() => a.endpoint.checkMessage('t', new Uint8Array(4))).toThrow(/messageBytesMax/)
  })
})

describe('expired requests', () => {
  it('are reported every second, summed by peer and topic', async () => {
    for (let round = 0; round < 2; round += 1) {
      a.endpoint.requestExpired(b.node.hello, 't', 1)
      await world.pass(999)
      a.endpoint.requestExpired(b.node.hello, 't', 2)
      a.endpoint.requestExpired(b.node.hello, 'u', 4)
      a.endpoint.requestExpired(a.node.hello, 't', 8)
      expect(a.events).toEqual([])
      await world.pass(1)
      expect(a.events.splice(0)).toMatchObject([
        { count: 2, bytes: 3, reason: 'expired', maybeDelivered: false },
        { bytes: 4 },
        { bytes: 8 },
      ])
    }
  })

  it('are reported immediately if there are many sums', () => {
    for (let count = 0; count < MESSAGING_LIMITS.deadLettersEventsMax; count += 1)
      a.endpoint.requestExpired(b.node.hello, String(count), 1)
    expect(a.events).toHaveLength(MESSAGING_LIMITS.deadLettersEventsMax)
  })
})

describe('incoming requests', () => {
  const take = (kind: DataKind, topic: string, id: number, timeoutCode = 0) => {
    const link = a.to(b)
    const head = { kind, flags: timeoutCode, topic: a.endpoint.topicOf(topic), correlation: id }
    link.onFrame(link.lane('ordinary'), { ...head, bytes: BODY.slice(), from: 0, to: 3 })
  }

  it('free their slot when the handler settles, even after a failure or cancellation', async () => {
    a.endpoint.topics.handle('slow', never)
    a.endpoint.topics.handle('good', async () => {})
    a.endpoint.topics.handle('bad', () => Promise.reject(new Error('no')))
    for (const [id, topic] of ['good', 'bad', 'good', 'bad'].entries()) take(DataKind.request, topic, id)
    take(DataKind.cancel, '', 2)
    take(DataKind.cancel, '', 3)
    await turn()
    for (let id = 0; id <= MESSAGING_LIMITS.inboundRequestsMax; id += 1) take(DataKind.request, 'slow', id)
    await world.pass(1)
    expect(a.endpoint.owed().length).toBe(MESSAGING_LIMITS.inboundRequestsMax)
  })

  it('are not answered by the handler of an earlier request with the same correlation id', async () => {
    a.endpoint.topics.handle('slow', never)
    a.endpoint.topics.handle('good', async () => {})
    take(DataKind.request, 'good', 1)
    take(DataKind.cancel, '', 1)
    take(DataKind.request, 'slow', 1)
    await turn()
    expect([a.endpoint.owed(), a.endpoint.queuedBytes().ordinary]).toEqual([['slow'], 0])
  })

  describe('while the loop is busy', () => {
    let heard: string[]
    beforeEach(() => {
      heard = []
      for (const topic of ['t', 'skein:own']) a.endpoint.topics.handle(topic, () => void heard.push(topic))
      a.endpoint.backlog.continueLater(() => {})
      take(DataKind.request, 't', 1, encodeTimeout(16))
    })

    it('are queued once, and internal traffic overtakes them', async () => {
      take(DataKind.request, 't', 1)
      take(DataKind.message, 'skein:own', 0)
      take(DataKind.request, 'skein:own', 2)
      await world.pass(1)
      expect(heard).toEqual(['skein:own', 'skein:own', 't'])
      expect([a.endpoint.counters.requestsRepeated, a.endpoint.owed()]).toEqual([1, []])
    })

    it.each([
      ['are given up', () => take(DataKind.cancel, '', 1), 1],
      [
        'are just too late',
        () => {
          a.node.busyMs = 16
        },
        1,
      ],
      ['are forgotten by their sender', () => a.to(b).onPeerReset(a.to(b).lane('ordinary')), 0],
    ])('and %s are neither handled nor awaited', async (_, happen, letters) => {
      happen()
      await world.pass(1100)
      expect([...heard, ...a.endpoint.owed()]).toEqual([])
      expect(a.events).toMatchObject(Array(letters).fill({ reason: 'expired', topic: 't', bytes: 3 }))
    })
  })
})

describe('topics', () => {
  it.each([0, 1])('keep one kind of handler when the other is removed (%i)', (first) => {
    const topics = new TopicTable()
    const releases = [topics.handle('t', never), topics.handleStream('t', never)]
    const topic = topics.named('t')
    releases[first]!()
    expect(topics.named('t')).toBe(topic)
    releases[1 - first]!()
    expect(topics.named('t')).not.toBe(topic)
  })
})

describe('a message to itself from a node with reading paused', () => {
  async function held() {
    const { clock } = world
    const [handler, listener] = [vi.fn(), vi.fn()]
    const environment = { clock, defer: (run: () => void) => void clock.schedule(0, run), random: () => 0 }
    const live = new LiveEndpoint(OPTIONS, environment, a.node, listener)
    live.introduce(a.node.hello)
    const { plane, topics } = live.endpoint
    topics.handle('t', handler)
    plane.hold(true)
    plane.ensure(a.node.uid, a.node.address, 'a').client.send('t', BODY)
    await world.pass(100)
    return { plane, handler, listener }
  }

  it('waits, however long it takes', async () => {
    const { plane, handler, listener } = await held()
    world.clock.runFor(600_000)
    expect(handler).not.toHaveBeenCalled()
    plane.hold(false)
    await world.pass(100)
    expect([handler.mock.calls.length, listener.mock.calls, plane.counters.lanesStuck]).toEqual([1, [], 0])
  })

  it('does not delay closing, and becomes a dead letter', async () => {
    const { plane, listener } = await held()
    const drained = vi.fn()
    plane.close(drained)
    expect(drained).toHaveBeenCalledOnce()
    await world.pass(100)
    expect(listener.mock.calls).toMatchObject([[{ type: 'deadLetter', reason: 'closed' }]])
  })
})
