/** Inbound sessions: replies, delivery and cleanup. */

import { describe, expect, it, vi } from 'vitest'
import { withRetry } from '../../../src/messaging/flow/session-retry.js'
import { helloFrame, shortFrame, welcomeFrame } from '../../../src/services/sessions/frames.js'
import { batchOf, limitTo, loneNode, SESSION, senderOf } from './lone-node.js'
import { settle, turnstile } from './promises.js'

const [b, nextB, c] = [senderOf('b'), senderOf('b', 2), senderOf('c')]
const OTHER = '00000000000000bb'
const THIRD = '00000000000000cc'
const hello = (session = SESSION) => helloFrame(session, 1, true)
const end = (epoch = 1) => shortFrame('end', SESSION, epoch)

/** A session opened by `b`. Topic `t` is handled at once, and `s` when the test allows it. */
function greeted({ isDurable = false, base = 1 } = {}) {
  const node = loneNode()
  const seen: number[] = []
  const { wait, pass } = turnstile()
  node.handlers.set('t', (bytes) => void seen.push(bytes[0]!))
  node.handlers.set('s', wait)
  node.hear(helloFrame(SESSION, base, isDurable))
  return { ...node, seen, pass }
}

describe('a hello', () => {
  it('is answered with a new epoch for each session and incarnation only', () => {
    const { hear, ports } = greeted({ base: 4 })
    expect([
      hear(hello()),
      hear(hello(OTHER)),
      hear(hello()),
      hear(hello(), nextB),
      hear(hello()),
    ]).toMatchObject([
      [{ kind: 'welcome', epoch: 1, handled: 3 }],
      [{ epoch: 2, handled: 0 }],
      [{ epoch: 1 }],
      [{ epoch: 3, handled: 3, to: 'b2' }],
      [],
    ])
    expect(ports.watch).toHaveBeenCalledOnce()
  })

  it('of another node is refused and counted', () => {
    const { hear, sessions } = greeted()
    expect(hear(hello(), c)).toEqual([{ kind: 'unknown', session: SESSION, epoch: 0, to: 'c1' }])
    expect(sessions.allCounters()).toMatchObject({ sessionsRefused: 1, sessionFramesRefused: 0 })
  })

  it('is not refused for the sessions of other peers, nor for its own', () => {
    limitTo({ sessionsPerPeerMax: 1 })
    const { hear, sessions, ports } = greeted()
    expect([hear(hello(OTHER)).length, hear(hello()).length, hear(hello(OTHER), c).length]).toEqual([0, 1, 1])
    expect([sessions.allCounters()['sessionsRefused'], ports.logger.warn.mock.calls.length]).toEqual([1, 1])
  })

  it('at the limit evicts an idle session of a former member', async () => {
    limitTo({ sessionsMax: 2 })
    const { hear, members, pass, sessions } = greeted()
    hear(hello(OTHER), c)
    hear(batchOf(1, 's'))
    members.delete('b')
    expect(hear(hello(THIRD), c)).toEqual([])
    await pass()
    members.delete('c')
    expect([hear(hello(THIRD), c), sessions.received]).toMatchObject([[{ kind: 'welcome' }], 2])
    expect(hear(batchOf(2, 't'))).toEqual([{ kind: 'unknown', session: SESSION, epoch: 1, to: 'b1' }])
  })
})

describe('a batch', () => {
  it('is accepted only if intact, from its sender and in its epoch', () => {
    const { hear, seen, sessions } = greeted()
    hear(batchOf(1, 'tt'))
    expect(hear(batchOf(3, 't', { epoch: 7 }))).toMatchObject([{ kind: 'welcome', epoch: 1, handled: 2 }])
    expect(
      [hear(batchOf(3, 't'), c), hear(batchOf(3, 't', { count: 2 })), hear(Buffer.alloc(3))].flat(),
    ).toEqual([])
    expect([seen, sessions.allCounters()]).toMatchObject([
      [1, 2],
      { sessionFramesRefused: 2, sessionMessagesIn: 2 },
    ])
  })

  it("is attributed to the sender's current incarnation", () => {
    const { hear, handlers } = greeted()
    const handler = vi.fn()
    handlers.set('u', handler)
    hear(hello(), nextB)
    hear(batchOf(1, 'tu', { epoch: 2 }), nextB)
    const { from, topic, lane, signal, session } = handler.mock.calls[0]![1]
    expect([from, topic, lane, signal.aborted, session]).toEqual([
      nextB,
      'u',
      'ordinary',
      false,
      { id: SESSION, sequence: 2 },
    ])
  })

  it('is acknowledged up to the last handled message', async () => {
    const { hear, runFor, pass } = greeted()
    expect([hear(batchOf(1, 'ss')), runFor(4), runFor(1)]).toMatchObject([
      [],
      [],
      [{ handled: 0, arrived: 2 }],
    ])
    for (const handled of [1, 2]) {
      await pass()
      expect(runFor(1000)).toMatchObject([{ kind: 'ack', handled }])
    }
  })

  it('is handled no further once the node has closed, and no timer is left', async () => {
    const { hear, pass, seen, sessions, clock } = greeted()
    hear(batchOf(1, 'st'))
    sessions.closed()
    expect(clock.nextEventMs()).toBeUndefined()
    await pass()
    hear(batchOf(3, 't'))
    expect([seen, clock.nextEventMs()]).toEqual([[], undefined])
  })

  it('reports a failed handler with its topic and sender', async () => {
    const { hear, handlers, ports, seen } = greeted()
    const error = new Error('no')
    const fail = () => {
      throw error
    }
    handlers.set('x', withRetry(fail, false))
    handlers.set(
      'y',
      withRetry(() => Promise.reject(error), false),
    )
    handlers.set('z', () => new Uint8Array(1))
    hear(batchOf(1, 'xyzt'))
    await settle()
    expect([ports.handlerFailed.mock.calls, seen]).toEqual([
      [
        ['x', b, error],
        ['y', b, error],
      ],
      [4],
    ])
  })
})

describe('an acknowledgement', () => {
  async function bothWays() {
    const node = greeted({ isDurable: true })
    const session = await node.sessions.open('b')
    node.hear(welcomeFrame(session.id, 1, 0))
    const rider = () => {
      session.send('t', new Uint8Array(1))
      return node.runFor(0).find((frame) => frame.kind === 'batch')!.ack?.handled
    }
    return { ...node, rider }
  }

  it('is piggybacked once, and only on a batch', async () => {
    const { hear, rider, runFor, sessions } = await bothWays()
    hear(batchOf(1, 't'))
    await sessions.open('b')
    expect([rider(), rider(), runFor(10)]).toEqual([1, undefined, []])
  })

  it('is not piggybacked if already sent, after a gap, or after the end', async () => {
    const { hear, rider, runFor } = await bothWays()
    hear(batchOf(1, 't'))
    expect([runFor(5).length, rider()]).toEqual([1, undefined])
    for (const first of [3, 4]) hear(batchOf(first, 't'))
    expect([rider(), runFor(5)]).toMatchObject([undefined, [{ ranges: [[3, 4]] }]])
    for (const frame of [batchOf(2, 't'), batchOf(5, 't'), end()]) hear(frame)
    expect([rider(), runFor(10)]).toEqual([undefined, []])
  })

  it('is piggybacked although another session of the peer was acknowledged or ended', async () => {
    const { hear, rider } = await bothWays()
    for (const frame of [hello(OTHER), batchOf(1, 'tt', { session: OTHER, epoch: 2 }), batchOf(1, ''), end()])
      hear(frame)
    expect(rider()).toBe(2)
  })
})

describe('a session is deleted', () => {
  it("after its sender's end frame, once all messages are handled", async () => {
    const { hear, sessions, pass, seen } = greeted()
    hear(end(), c)
    for (const frame of [end(2), batchOf(1, 's'), batchOf(2, 't'), end()]) hear(frame)
    expect([sessions.received, sessions.heldBytes]).toEqual([1, 7])
    await pass()
    expect([sessions.received, sessions.heldBytes, seen]).toEqual([0, 0, [2]])
  })

  it.each([false, true])('when its sender is removed, unless it can be resumed: %s', (isDurable) => {
    const { sessions } = greeted({ isDurable })
    sessions.removed('c1', 'c', 'left')
    expect(sessions.received).toBe(1)
    sessions.removed('b1', 'b', 'left')
    expect(sessions.received).toBe(isDurable ? 1 : 0)
  })
})

describe('a session whose removed sender may return', () => {
  /** Messages 1 and 3 of four fail for good. */
  function failing(resumeAfter?: () => number) {
    const node = greeted({ isDurable: true })
    if (resumeAfter !== undefined) node.sessions.resume(resumeAfter)
    node.handlers.set('f', () => {
      throw new Error('failed')
    })
    node.hear(batchOf(1, 'ftft'))
    node.sessions.removed('b1', 'b', 'quarantined')
    node.runFor(200_000)
    return node
  }

  it('continues after failed messages, and tells the next incarnation of each', () => {
    const { seen, hear } = failing()
    expect(seen).toEqual([2, 4])
    expect(hear(hello(), nextB)).toMatchObject([{ kind: 'welcome', epoch: 2, handled: 0 }])
    expect(hear(batchOf(5, '', { epoch: 2 }), nextB)).toMatchObject([
      { handled: 4, refused: [1, 1], failed: [[3, 3]] },
    ])
  })

  it('waits and warns once, if a later commit would hide the failure', () => {
    const { seen, ports, hear } = failing(() => 0)
    expect([seen, ports.logger.warn.mock.calls]).toMatchObject([[], [[{ count: 3 }, expect.any(String)]]])
    hear(hello(), nextB)
    hear(batchOf(5, '', { epoch: 2, base: 2 }), nextB)
    expect(seen).toEqual([2])
  })

  it('ends once it is old and there are too many, also if its removal was missed', () => {
    limitTo({ orphansKept: 1, orphanAgeMs: 300_000 })
    const { sessions, members, hear, runFor, seen } = failing(() => 0)
    hear(hello(OTHER), c)
    members.delete('c')
    sessions.returned()
    runFor(100_000)
    expect(sessions.received).toBe(2)
    sessions.removed('d1', 'd', 'left')
    runFor(5000)
    expect([sessions.received, sessions.heldBytes, seen]).toEqual([1, 0, []])
  })
})

describe('a handler that is missing', () => {
  it('is awaited once per topic', () => {
    const { hear, runFor, ports } = greeted()
    hear(batchOf(1, 'xyx'))
    const counts = [9999, 1, 9999, 1].map((ms) => {
      runFor(ms)
      return ports.notHandled.mock.calls.length
    })
    expect([counts, ports.notHandled.mock.calls[1]]).toEqual([
      [0, 1, 1, 3],
      [b, 'y', 1],
    ])
  })

  it('gets the full wait although another was late', () => {
    const { hear, runFor, ports, handlers, seen } = greeted()
    hear(batchOf(1, 'txy'))
    runFor(9000)
    handlers.set('x', handlers.get('t')!)
    runFor(50)
    expect(seen).toEqual([1, 2])
    runFor(9999)
    expect(ports.notHandled).not.toHaveBeenCalled()
  })

  it('is awaited again after the topic limit overflows', () => {
    limitTo({ unhandledTopicsMax: 2 })
    const { hear, runFor, ports } = greeted()
    hear(batchOf(1, 'xyzzx'))
    runFor(30_000)
    expect(ports.notHandled).toHaveBeenCalledTimes(4)
  })

  it('blocks delivery until the sender confirms the previous rejection', () => {
    const { hear, runFor, seen } = greeted()
    hear(batchOf(1, 'xtxt'))
    runFor(10_100)
    expect(seen).toEqual([2])
    hear(batchOf(5, '', { base: 2 }))
    expect([runFor(50), seen]).toMatchObject([[{ refused: [3, 3], handled: 4 }], [2, 4]])
  })
})

describe('the resume position', () => {
  const error = new Error('not known')

  it.each([
    [
      'throws',
      () => {
        throw error
      },
    ],
    ['rejects', () => Promise.reject(error)],
  ])('is asked again 5 s after it %s, and then no more', async (_, fail) => {
    const { hear, runFor, sessions, ports, seen } = greeted()
    const ask = vi.fn(async () => 1).mockImplementationOnce(fail)
    sessions.resume(ask)
    hear(batchOf(1, 'ttt'))
    await settle()
    runFor(4999)
    expect([ask.mock.calls, ports.handlerFailed.mock.calls]).toEqual([[[SESSION, b]], [['t', b, error]]])
    runFor(1)
    await settle()
    expect([seen, ask.mock.calls.length]).toEqual([[2, 3], 2])
  })

  it.each([
    [0, 1],
    [1, 1],
    [2, 0],
  ])('causes a warning only if it precedes acknowledged messages: after %i', (place, warnings) => {
    const { hear, sessions, ports, seen } = greeted({ base: 3 })
    sessions.resume(() => place)
    hear(batchOf(2, 'tt'))
    expect([seen, ports.logger.warn.mock.calls.length]).toEqual([[3], warnings])
  })

  it('must be given by a function', () => {
    expect(() => loneNode().sessions.resume(1 as never)).toThrow('option after')
  })
})

it('pending acks for a removed incarnation are dropped', () => {
  const { hear, sessions, takeSent } = greeted({ isDurable: true })
  hear(batchOf(1, 't'))
  sessions.removed('b1', 'b', 'left')
  sessions.send('b1', batchOf(1, 't'))
  expect(takeSent()).toMatchObject([{ ack: undefined }])
})

it('delivery pauses whenever the node fences itself between messages', async () => {
  const { hear, ports, pass, seen, runFor } = greeted()
  hear(batchOf(1, 'stst'))
  for (const next of [2, 4]) {
    ports.isFenced.mockReturnValue(true)
    await pass()
    expect([runFor(100), seen]).toMatchObject([[{ handled: next - 1 }], []])
    ports.isFenced.mockReturnValue(false)
    runFor(50)
    expect(seen.splice(0)).toEqual([next])
  }
})

it('a session continues if it moves away and back while a handler is busy', async () => {
  const { hear, pass, seen } = greeted()
  for (const frame of [batchOf(1, 's'), end(), hello()]) hear(frame)
  await pass()
  hear(batchOf(2, 't'))
  expect(seen).toEqual([2])
})
