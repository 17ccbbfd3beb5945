/** How the state queued for one peer is released. */

import { beforeEach, describe, expect, it, vi } from 'vitest'
import { DeadLetterBox } from '../../../src/messaging/dispatch/dead-letters.js'
import { peerText } from '../../../src/messaging/failures.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { Messenger } from '../../../src/messaging/messenger.js'
import type { ResolvedMessagingOptions } from '../../../src/messaging/options.js'
import { DATA_OVERHEAD_BYTES, DataKind, FailureCode } from '../../../src/wire/data-frame.js'
import { errorOf } from '../../support/errors.js'
import { LaneWorld, turn } from '../../transport/data/lane-world.js'
import { addEndpoint, type EndpointNode } from '../endpoint-world.js'
import { handle } from '../streams/stream-support.js'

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

const MIB = 2 ** 20
const LARGE = { lane: 'large' } as const

function drained() {
  const done = vi.fn()
  void a.to(b).drain().then(done)
  return done
}

describe('a sender under back-pressure', () => {
  it('is paused above the high-water mark, not at it', () => {
    a.to(b).send('t', BODY)
    const highWaterBytes = a.endpoint.queuedBytes().ordinary
    setUp({ highWaterBytes, lowWaterBytes: 0 })
    expect([a.to(b).send('t', BODY), a.to(b).send('t', BODY)]).toEqual([true, false])
  })

  it.each(['ordinary', 'large'] as const)('on the %s lane resumes at each low-water mark', async (lane) => {
    setUp({ lowWaterBytes: 0 })
    world.prepare = (socket) => {
      socket.capacityBytes = 100_000
    }
    const link = a.to(b)
    for (let round = 0; round < 2; round += 1) {
      while (link.send('t', new Uint8Array(60_000), { lane }));
      await world.settle(Promise.all([link.drain(), link.drain()]))
      expect(link.waitingBytes + link.lane('ordinary').outbox.unsentBytes).toBe(0)
    }
  })

  it('resumes when the peer leaves, and its unstarted large messages are reported', async () => {
    const link = a.to(b)
    link.send('t', new Uint8Array(MIB))
    for (let count = 0; count < 300; count += 1) link.send('t', new Uint8Array(5000), LARGE)
    const done = drained()
    a.endpoint.plane.endPeer(b.node.uid, 'left')
    await turn()
    expect(done).toHaveBeenCalled()
    expect([link.waitingBytes, a.endpoint.counters.deadLetters]).toEqual([0, 301])
    expect(a.events.at(-1)).toMatchObject({ reason: 'left', maybeDelivered: false })
  })
})

describe('dead letters', () => {
  it('of a second incident have its reason, and omit requests and delivered or reported messages', async () => {
    a.to(b).send('arrived', BODY, LARGE)
    await world.pass(100)
    b.endpoint.plane.end(b.to(a).association, 'closed')
    a.to(b).send('first', BODY, LARGE)
    await world.pass(500)
    a.to(b).send('second', BODY, LARGE)
    const asked = [3, 100_000, MIB].map((bytes) => errorOf(a.to(b).request('asked', new Uint8Array(bytes))))
    a.endpoint.plane.endPeer(b.node.uid, 'left')
    await Promise.all(asked)
    expect(a.events).toMatchObject([
      { topic: 'first', reason: 'peerReset' },
      { topic: 'second', reason: 'left' },
    ])
  })

  it('above the limit are summed, with maybeDelivered if any has it', () => {
    const box = new DeadLetterBox(a.endpoint, b.node.hello, 'left')
    for (let count = 0; count < MESSAGING_LIMITS.deadLettersEventsMax; count += 1) box.add('t', 1, false)
    box.add('t', 2, true)
    box.add('t', 3, false)
    box.close()
    box.close()
    expect(a.events.slice(MESSAGING_LIMITS.deadLettersEventsMax)).toMatchObject([
      { topic: 't', count: 2, bytes: 5, maybeDelivered: true },
    ])
  })
})

describe('a peer', () => {
  it('that has left gets no responses or failures, and its requests are aborted', async () => {
    const signals: AbortSignal[] = []
    a.endpoint.topics.handle('t', (_, { signal }) => {
      signals.push(signal)
      return never()
    })
    void errorOf(b.to(a).request('t', BODY))
    await world.pass(100)
    const link = a.to(b)
    a.endpoint.plane.endPeer(b.node.uid, 'left')
    link.inbound.responses.answer(1, 't', BODY, false)
    link.inbound.responses.fail(1, FailureCode.busy, '')
    expect(() => link.stream('t')).toThrow(/left the cluster/)
    expect(() => link.post(DataKind.message, 't', 0, BODY, undefined)).toThrow(/left the cluster/)
    expect([link.association.hasUnacked, signals[0]!.aborted, ...link.owed()]).toEqual([false, true])
  })

  it('that resets ends the pending requests in both directions', async () => {
    for (const node of [a, b]) node.endpoint.topics.handle('t', never)
    const asked = errorOf(a.to(b).request('t', BODY, LARGE))
    void errorOf(b.to(a).request('t', BODY))
    await world.pass(100)
    b.endpoint.plane.end(b.to(a).association, 'closed')
    b.to(a).send('other', BODY)
    await world.pass(500)
    expect(a.endpoint.owed()).toEqual([])
    expect(await world.settle(asked)).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', retryable: true })
  })

  it('is identified by its latest known uid and nodeId', () => {
    const link = a.endpoint.plane.ensureAt(b.node.address).client
    expect(peerText(link.sender)).toBe('10.0.0.2:7000')
    a.endpoint.plane.ensure(b.node.uid, b.node.address, '')
    expect(link.sender.uid).toBe(b.node.uid)
    world.link(a.node, b.node)
    expect(peerText(link.sender)).toBe('node-1 at 10.0.0.2:7000')
    expect(peerText({ ...link.sender, nodeId: '10.0.0.2:7000' })).toBe('10.0.0.2:7000')
  })

  it('passes the topic and lane of each message to the handler', async () => {
    const sent = [
      ['t', 'ordinary'],
      ['t', 'large'],
      ['u', 'large'],
    ] as const
    const seen: string[][] = []
    for (const name of ['t', 'u'])
      b.endpoint.topics.handle(name, (_, { topic, lane }) => void seen.push([topic, lane]))
    for (const [topic, lane] of sent) {
      a.to(b).send(topic, BODY, { lane })
      await world.pass(5)
    }
    expect(seen).toEqual(sent)
    expect([a.endpoint.counters.messagesOut, b.endpoint.counters.messagesIn]).toEqual([3, 3])
  })

  it('is waited for while a request or a stream is open', async () => {
    const link = a.to(b)
    for (const begin of [() => link.request('t', BODY), () => link.stream('t').sent]) {
      const over = errorOf(begin())
      expect(link.isWaiting).toBe(true)
      await world.settle(over)
      expect(link.isWaiting).toBe(false)
    }
  })
})

describe('a request', () => {
  it('that could not be queued holds no slot and is not counted', async () => {
    await errorOf(a.to(b).request('', BODY))
    expect([a.to(b).isWaiting, a.endpoint.counters.requestsOut]).toEqual([false, 0])
  })

  it('uses an open lane even if dials fail', async () => {
    b.endpoint.topics.handle('t', () => BODY)
    a.to(b).send('t', BODY)
    await world.pass(100)
    world.cutSilently(a.node, b.node)
    await world.pass(10)
    expect(await world.settle(a.to(b).request('t', BODY))).toEqual(BODY)
  })

  it('refused because dials fail reports the time of the next dial', async () => {
    const link = a.to(b)
    a.node.onEvent({ type: 'gated', address: b.node.address, reason: 'timeout', attempts: 1, retryInMs: 70 })
    for (const leftMs of [30, 0]) {
      await world.pass(40)
      expect(await errorOf(link.request('t', BODY))).toMatchObject({
        retryable: true,
        message: expect.stringContaining(`in ${leftMs} ms`),
      })
    }
  })

  it('times out in one sweep with others that have close deadlines', async () => {
    b.endpoint.topics.handle('t', never)
    for (const timeoutMs of [102, 100, 104]) void errorOf(a.to(b).request('t', BODY, { timeoutMs }))
    await world.pass(109)
    expect(a.endpoint.counters).toMatchObject({ requestsOut: 3, requestsTimedOut: 1 })
    await world.pass(2)
    expect(a.endpoint.counters.requestsTimedOut).toBe(3)
  })

  it('leaves no timer when its association ends', async () => {
    world.cut(a.node, b.node)
    void errorOf(a.to(b).request('t', BODY, { timeoutMs: 500_000 }))
    await world.pass(11_000)
    expect(world.clock.nextEventMs()).toBeUndefined()
  })

  it('opens no lane to send its cancellation', async () => {
    b.endpoint.topics.handle('t', never)
    void errorOf(a.to(b).request('t', BODY, { timeoutMs: 200 }))
    await world.pass(100)
    // The handler's node would reconnect by itself to a caller that is no member.
    b.to(a).onDisconnected = () => {}
    world.killLanes()
    await world.pass(500)
    expect(world.lanes).toHaveLength(1)
  })

  it.each([
    ['ordinary', 120],
    ['large', 220],
  ] as const)('is canceled on the %s lane if it has room', (name, bytes) => {
    setUp({ outboxBytesMax: 100, largeOutboxBytesMax: 200 })
    world.join(b.node, a.node, name, 1)
    for (let id = 0; id < 20; id += 1) a.to(b).writeCancel(a.to(b).lane(name), id)
    expect(a.endpoint.queuedBytes()[name]).toBe(bytes)
  })

  it('that is canceled does not affect a large message or response with the same id', () => {
    const link = a.to(b)
    link.send('t', new Uint8Array(MIB))
    link.inbound.responses.answer(0, 't', new Uint8Array(MIB), false)
    link.send('t', BODY, LARGE)
    const { waitingBytes } = link
    link.transfers.cancel(0)
    expect(link.waitingBytes).toBe(waitingBytes)
  })

  it.each([
    [true, 0],
    [false, 1],
  ])(
    'that fails after cancellation (seen by the handler: %s) counts %i late responses',
    async (isKnown, answersLate) => {
      const controller = new AbortController()
      let fail = () => {}
      b.endpoint.topics.handle(
        't',
        () =>
          new Promise((_, reject) => {
            fail = reject
          }),
      )
      void errorOf(a.to(b).request('t', BODY, { signal: controller.signal }))
      await world.pass(100)
      controller.abort()
      if (isKnown) await world.pass(100)
      fail()
      await world.pass(100)
      expect([a.endpoint.counters.answersLate, b.endpoint.counters.handlersFailed]).toEqual([answersLate, 1])
    },
  )
})

describe('a Peer handle', () => {
  class Named extends Messenger<EndpointNode> {
    constructor() {
      super()
      this.setLinkLookup(a.endpoint.topics, a.to)
    }
  }

  it.each(['send', 'request', 'stream'] as const)(
    'is resolved again by %s after its association ends',
    async (how) => {
      const peer = new Named().peer(b)
      const heard = vi.fn(async () => {})
      b.endpoint.topics.handle('t', heard)
      handle(b, 't', heard)
      a.endpoint.plane.end(a.to(b).association, 'unreachable')
      void (how === 'stream' ? peer.stream('t') : peer[how]('t', BODY, LARGE))
      await world.pass(100)
      expect(heard).toHaveBeenCalledExactlyOnceWith(expect.anything(), expect.objectContaining(LARGE))
    },
  )

  it('applies back-pressure until the peer leaves; requests then reject asynchronously', async () => {
    const named = new Named()
    const peer = named.peer(b)
    const done = vi.fn()
    peer.send('t', new Uint8Array(2 * MIB))
    void peer.drain().then(done)
    await turn()
    expect([peer.writableNeedDrain, done.mock.calls.length]).toEqual([true, 0])
    a.endpoint.plane.endPeer(b.node.uid, 'left')
    await peer.drain()
    expect(peer.writableNeedDrain).toBe(false)
    for (const asked of [peer.request('t', BODY), named.request(b, 't', BODY)].map(errorOf))
      expect((await asked).code).toBe('ERR_SKEIN_QUARANTINED')
  })
})

describe('a message to a topic that was used before', () => {
  const used = (options: Partial<ResolvedMessagingOptions> = {}) => {
    setUp(options)
    const link = a.to(b)
    link.send('t', BODY)
    return link
  }
  const refusedAs = (code: string) => expect.objectContaining({ code })

  it('is counted and arrives intact as bytes, a string, empty or large', async () => {
    const link = used({ largeMessageBytes: 10 })
    const taken: string[] = []
    b.endpoint.topics.handle('t', (bytes, { lane }) => void taken.push(`${lane} ${bytes.join('')}`))
    b.endpoint.topics.handle('behind', () => {})
    for (const payload of [BODY.subarray(1), 'A', new Uint8Array(0), new Uint8Array(10), new Uint8Array(11)])
      link.send('t', payload)
    await world.settle(link.request('behind', BODY, LARGE))
    expect(taken.filter((each) => each.startsWith('ordinary')).map((each) => each.slice(9))).toEqual([
      '123',
      '23',
      '65',
      '',
      '0'.repeat(10),
    ])
    expect(taken).toContain(`large ${'0'.repeat(11)}`)
    expect(a.endpoint.counters.messagesOut).toBe(6)
  })

  it('is refused if the outbox is full', () => {
    const link = used({ outboxBytesMax: 1000 })
    const room = 1000 - a.endpoint.queuedBytes().ordinary - DATA_OVERHEAD_BYTES
    expect(() => link.send('t', new Uint8Array(room + 1))).toThrow(refusedAs('ERR_SKEIN_OUTBOX_FULL'))
    link.send('t', new Uint8Array(room))
    expect(a.endpoint.queuedBytes().ordinary).toBe(1000)
  })

  it('is refused while this node closes', () => {
    const link = used()
    a.endpoint.plane.close(() => {})
    expect(() => link.send('t', BODY)).toThrow(refusedAs('ERR_SKEIN_CLOSED'))
  })

  it('is refused while the dead letters of its peer are emitted', () => {
    const link = used()
    link.send('other', BODY)
    const codes: unknown[] = []
    a.onEmitted = () => {
      try {
        link.send('t', BODY)
      } catch (error) {
        codes.push((error as { code: string }).code)
      }
    }
    a.endpoint.plane.endPeer(b.node.uid, 'quarantined')
    expect(codes).toEqual(['ERR_SKEIN_QUARANTINED', 'ERR_SKEIN_QUARANTINED'])
  })
})
