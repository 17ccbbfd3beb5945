/** The public session API: limits, waiting and closing. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { addAck, helloFrame, shortFrame } from '../../../src/services/sessions/frames.js'
import { resolveSessionOptions } from '../../../src/services/sessions/options.js'
import { uncaughtErrorsOf } from '../../support/errors.js'
import { ackOf, batchOf, limitTo, loneNode, opened, SESSION, senderOf } from './lone-node.js'
import { isSettled } from './promises.js'

const errorOf = (code: string, rest = {}) => expect.objectContaining({ code: `ERR_SKEIN_${code}`, ...rest })
const DURABLE = { durable: 'box' }

afterEach(() => void vi.restoreAllMocks())

describe('backpressure', () => {
  it.each([
    [{ bytesMax: 80 }, {}],
    [{ messagesMax: 8 }, {}],
    [{}, { highWaterBytes: 40 }],
  ])('starts at the high-water mark, and ends at half of it: %j %j', async (options, limits) => {
    limitTo(limits)
    const { session, send, acknowledge } = await opened(options)
    for (const before of [0, 5]) {
      expect([send(), send(), send(), send(), await isSettled(session.drain()), send()]).toEqual([
        true,
        true,
        true,
        true,
        true,
        false,
      ])
      const drained = session.drain()
      acknowledge(before + 2)
      expect(await isSettled(drained)).toBe(false)
      acknowledge(before + 3)
      expect(await isSettled(drained)).toBe(true)
      acknowledge(before + 5)
    }
  })

  it('gives a retryable error only if the message could fit', async () => {
    const { send } = await opened({ bytesMax: 100 })
    send()
    expect(() => send(96)).toThrow(errorOf('OUTBOX_FULL', { retryable: true }))
    expect(() => send(97)).toThrow(errorOf('OUTBOX_FULL', { retryable: false }))
    expect(() => send(87)).toThrow(errorOf('OUTBOX_FULL'))
    expect(send(86)).toBe(false)
  })

  it('drops only as much as needed, and nothing for an oversized message', async () => {
    const { send, session, sessions } = await opened({ bytesMax: 30, overflow: 'dropOldest' })
    for (const length of [4, 4, 4, 16]) send(length)
    expect(() => send(27)).toThrow(errorOf('OUTBOX_FULL'))
    expect([session.waiting, session.sequence]).toEqual([{ messages: 2, bytes: 32 }, 4])
    send(26)
    expect(sessions.allCounters()).toMatchObject({ sessionMessagesLost: 4, sessionFramesOut: 6 })
  })
})

describe('a message', () => {
  it('is validated on every send', async () => {
    const { session } = await opened()
    for (const topic of ['', 'x'.repeat(256), 'x'.repeat(256)])
      expect(() => session.send(topic, new Uint8Array(1))).toThrow(errorOf('INVALID_OPTION'))
    expect(() => session.send('t', 7 as never)).toThrow('"t"')
    expect(session.sequence).toBe(0)
  })

  it('may fill a frame, with the longest topic', async () => {
    const { session, send, runFor } = await opened()
    expect(() => send(99_679)).toThrow(errorOf('FRAME_TOO_LARGE'))
    session.send('x'.repeat(255), new Uint8Array(99_678))
    expect(runFor(0).map((frame) => frame.kind === 'batch' && frame.bytes.length)).toEqual([100_000])
  })

  it('waits for the end of the turn unless its batch is full', async () => {
    const { session, takeSent, runFor, ports } = await opened()
    const defer = vi.spyOn(ports, 'defer')
    for (const length of [20_000, 20_000, 1]) session.send('t', new Uint8Array(length))
    expect([takeSent(), runFor(0)]).toMatchObject([[{ first: 1, count: 1 }], [{ first: 2, count: 2 }]])
    expect(defer).toHaveBeenCalledOnce()
  })

  it('is flushed independently of later ones, also by a piggybacked ack', async () => {
    const { session, send, hear } = await opened()
    expect(await isSettled(session.flushed())).toBe(true)
    const waits = [1, 2, 3].map(() => {
      send()
      return session.flushed()
    })
    const batch = batchOf(1, 't')
    addAck(batch, ackOf({ session: session.id, handled: 2, arrived: 3 }))
    hear(batch)
    expect(await Promise.all(waits.map(isSettled))).toEqual([true, true, false])
  })

  it('expires by its own age while the receiver is absent', async () => {
    const { sessions, runFor } = loneNode()
    const session = await sessions.open('nobody', { ageMsMax: 160 })
    for (const ms of [11, 158]) {
      session.send('t', new Uint8Array(1))
      runFor(ms)
    }
    for (const [ms, messages] of [
      [0, 2],
      [1, 1],
      [10, 1],
      [1, 0],
    ] as const) {
      runFor(ms)
      expect(session.waiting.messages).toBe(messages)
    }
  })
})

describe('the end', () => {
  it.each([
    ['left', 'has left'],
    ['quarantined', 'was removed'],
  ] as const)('reports to later calls that the receiver is %s', async (cause, why) => {
    const { session, sessions, send, ports } = await opened({ onNewIncarnation: 'fail' })
    send()
    const flushed = session.flushed()
    sessions.removed('b1', 'b', cause)
    const error = errorOf('SESSION_ENDED', { message: expect.stringContaining(why) })
    expect(send).toThrow(error)
    await Promise.all(
      [flushed, session.flushed(), session.moveTo('c')].map((promise) =>
        expect(promise).rejects.toEqual(error),
      ),
    )
    expect(session.to).toBe('b')
    expect(ports.undelivered.mock.calls).toEqual([
      [
        senderOf('b'),
        cause,
        [{ sequence: 1, topic: 't', bytes: new Uint8Array(4), reason: cause, maybeDelivered: true }],
        false,
      ],
    ])
  })

  it('of an in-memory session does not mention the disk', async () => {
    const { sessions, hear } = loneNode()
    const session = await sessions.open('b')
    hear(shortFrame('unknown', session.id, 0))
    await expect(session.flushed()).rejects.toThrow('passed to onUndelivered')
    await expect(session.stored()).rejects.toEqual(errorOf('INVALID_OPTION', { path: 'durable' }))
  })

  it.each([
    ['until its messages are handled', 2, []],
    ['for 20 s, and then gives its messages back', 1, [2]],
  ])('by `await using` waits %s', async (_, handled, lost) => {
    const returned: number[] = []
    const { session, send, acknowledge, runFor } = await opened({
      onUndelivered: ({ sequence }) => returned.push(sequence),
    })
    send()
    send()
    const disposed = Promise.resolve(session[Symbol.asyncDispose]())
    runFor(19_999)
    expect(await isSettled(disposed)).toBe(false)
    acknowledge(handled)
    if (lost.length > 0) runFor(1)
    await disposed
    expect(returned).toEqual(lost)
    expect(send).toThrow(errorOf('SESSION_ENDED'))
  })

  it('reports every message even if the listener throws', async () => {
    const { session, send } = await opened({
      onUndelivered: ({ sequence }) => {
        throw new Error(`of ${sequence}`)
      },
    })
    send()
    send()
    const errors = await uncaughtErrorsOf(() => session.close(), 2)
    expect(errors).toEqual([new Error('of 1'), new Error('of 2')])
  })

  it('of the node is reported only to the listener, and prevents new sessions', async () => {
    const onUndelivered = vi.fn()
    const { sessions, send, ports } = await opened({ onUndelivered })
    send()
    const opening = sessions.open('b', DURABLE)
    expect(sessions.close()).toBe(sessions.close())
    await expect(opening).rejects.toEqual(errorOf('CLOSED'))
    await expect(sessions.open('b')).rejects.toEqual(errorOf('CLOSED'))
    expect([onUndelivered.mock.calls.length, ports.undelivered.mock.calls]).toEqual([1, []])
  })

  it('of the node leaves alone what has ended before, and sets no timer', async () => {
    const { session, sessions, clock, hear } = await opened()
    hear(helloFrame(SESSION, 1, false))
    clock.runFor(1000)
    await session.close()
    const close = vi.spyOn(session, 'close')
    await sessions.close()
    hear(batchOf(1, 't'))
    expect([close.mock.calls, clock.nextEventMs()]).toEqual([[], undefined])
  })
})

describe('members', () => {
  it.each([
    [false, {}, false],
    [true, {}, true],
    [false, DURABLE, true],
  ])('learn whether a session can be resumed: rejoin %s, %j', async (rejoins, options, isDurable) => {
    const { sessions, takeSent } = loneNode({ rejoins })
    await sessions.open({ nodeId: 'b' }, options)
    expect(takeSent()).toMatchObject([{ kind: 'hello', to: 'b1', isDurable }])
  })

  it('affect only their own sessions, which switch to the next incarnation', async () => {
    const { session, sessions, members, send, takeSent, ports } = await opened()
    send()
    members.set('b', senderOf('b', 2))
    sessions.changed('c')
    expect(takeSent()).toMatchObject([{ kind: 'batch' }])
    sessions.removed('b1', 'b', 'left')
    expect(takeSent()).toMatchObject([{ kind: 'hello', to: 'b2' }])
    await session.close()
    expect(ports.undelivered.mock.calls[0]![0]).toEqual(senderOf('b', 2))
  })

  it('get a new hello after a rejoin, unless they were removed', async () => {
    const { sessions, members, takeSent } = await opened({ onNewIncarnation: 'fail' })
    const toC = await sessions.open('c', { onNewIncarnation: 'fail' })
    const toNobody = await sessions.open('nobody', { onNewIncarnation: 'fail' })
    takeSent()
    sessions.left()
    members.delete('c')
    sessions.returned()
    expect(takeSent()).toMatchObject([{ kind: 'hello', to: 'b1' }])
    await expect(toC.flushed()).rejects.toThrow('was removed')
    await toNobody.flushed()
  })

  it('see no move to themselves, and later losses name the new receiver', async () => {
    const { session, send, takeSent, ports } = await opened()
    await session.moveTo('b')
    expect(takeSent()).toEqual([])
    send()
    await session.moveTo('nobody')
    await session.close()
    expect(ports.undelivered.mock.calls[0]![0]).toMatchObject({ nodeId: 'nobody' })
  })
})

it.each([
  ['bytesMax', 2 ** 26, 2 ** 33],
  ['messagesMax', 1e6, 1e9],
  ['ageMsMax', undefined, 366 * 86_400_000],
] as const)('%s is %s, or from 1 to %i', (name, usual, most) => {
  const read = (value?: number) => resolveSessionOptions({ [name]: value })[name]
  expect([read(), read(1), read(most)]).toEqual([usual, 1, most])
  for (const value of [0, most + 1]) expect(() => read(value)).toThrow(name)
})

it.each([
  [0, 'ERR_SKEIN_SESSION_ENDED'],
  [1, undefined],
])('stored() after the receiver has left with %i of 1 handled gives %s', async (handled, code) => {
  const { session, sessions, members, send, acknowledge } = await opened({
    ...DURABLE,
    onNewIncarnation: 'fail',
  })
  send()
  await session.stored()
  acknowledge(handled)
  members.delete('b')
  sessions.removed('b1', 'b', 'left')
  await expect(session.flushed()).rejects.toEqual(errorOf('SESSION_ENDED'))
  expect(await session.stored().catch((error) => error.code)).toBe(code)
})
