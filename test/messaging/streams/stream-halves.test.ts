/** Each direction of a stream in isolation, and the cleanup of a finished stream. */

import { describe, expect, it, vi } from 'vitest'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { IncomingHalf } from '../../../src/messaging/streams/incoming.js'
import { OutgoingHalf } from '../../../src/messaging/streams/outgoing.js'
import { errorOf } from '../../support/errors.js'
import { turn } from '../../transport/data/lane-world.js'
import { addEndpoint, bytesOf } from '../endpoint-world.js'
import { collect, handle, pair, Source, source } from './stream-support.js'

const WINDOW = MESSAGING_LIMITS.streamWindowBytes
const DONE = { done: true, value: undefined }

describe('the receiving half', () => {
  function receiving() {
    const feedback: (number | 'left')[] = []
    const half = new IncomingHalf({
      grant: (bytes) => feedback.push(bytes),
      onLeft: () => feedback.push('left'),
    })
    return { half, feedback, take: (bytes: number) => half.receive(new Uint8Array(bytes), 0, bytes) }
  }

  it('gives credit by quarters of the window, and the rest at the end', () => {
    const { half, feedback, take } = receiving()
    for (const bytes of [WINDOW / 4 - 1, 1, WINDOW / 4, 5]) {
      void half.next()
      take(bytes)
    }
    expect(take(WINDOW - 4)).toBe(false)
    half.end()
    expect(feedback).toEqual([WINDOW / 4, WINDOW / 4, 5])
    expect(half.isClaimed).toBe(true)
  })

  it('after the end gives credit once, when all is read', () => {
    const { half, feedback, take } = receiving()
    take(1)
    void half.next()
    take(WINDOW / 2)
    take(WINDOW / 4)
    half.end()
    void half.next()
    void half.next()
    expect(feedback).toEqual([1 + 0.75 * WINDOW])
  })

  it('discards what its last credit allows, since those chunks may be in transit', async () => {
    const { half, feedback, take } = receiving()
    take(10)
    await half.next()
    await half.return()
    expect([take(WINDOW), take(1)]).toEqual([true, false])
    expect([await half.next(), feedback]).toEqual([DONE, ['left']])
  })

  it('is claimed by creating its iterator, and never grants zero credit', () => {
    const { half, feedback } = receiving()
    half[Symbol.asyncIterator]()
    half.end()
    expect([half.isClaimed, feedback]).toEqual([true, []])
  })

  it.each([false, true])(
    'reports an early return once and yields nothing more (ended: %s)',
    async (isEnded) => {
      const { half, feedback, take } = receiving()
      take(1)
      if (isEnded) half.end()
      await half.return()
      await half.return()
      expect([await half.next(), feedback]).toEqual([DONE, ['left']])
    },
  )

  it('does not report a return after a failure', async () => {
    const { half, feedback } = receiving()
    half.fail(new Error('broken'), false)
    await half.return()
    expect([await half.next(), feedback]).toEqual([DONE, []])
  })
})

describe('the sending half', () => {
  function sending(from: AsyncIterable<Uint8Array>, credit: number) {
    const written: number[] = []
    const owner = {
      isFree: true,
      onReady: vi.fn(),
      onSourceEnd: vi.fn(),
      onSourceFailed: vi.fn(),
      onSourceClosing: (closed: Promise<unknown>): void =>
        void closed.catch((error) => owner.onSourceFailed(error)),
      writeValue: vi.fn(),
      write: vi.fn((_: Uint8Array, at: number, to: number) => {
        written.push(to - at)
      }),
    }
    const half = new OutgoingHalf(owner)
    half.open(credit)
    half.start(from)
    half.step()
    return { half, owner, written }
  }

  it('pulls one chunk at a time, and only with credit', async () => {
    const from = source('ab', 'cd')
    const { half, written } = sending(from, 2)
    half.step()
    await turn()
    half.step()
    expect([from.asked, written]).toEqual([1, [2]])
    half.giveCredit(1)
    expect(half.isRead).toBe(false)
    half.giveCredit(1)
    expect(half.isRead).toBe(true)
  })

  it('yields if the lane has become busy', async () => {
    const { half, owner, written } = sending(source('ab'), 9)
    owner.isFree = false
    await turn()
    expect([written, owner.onReady.mock.calls.length]).toEqual([[], 2])
    half.step()
    expect(written).toEqual([2])
  })

  it('stops pulling when the lane is full', async () => {
    const from = source('ab', 'cd')
    const { owner } = sending(from, 9)
    owner.write.mockImplementation(() => {
      owner.isFree = false
    })
    await turn()
    expect(from.asked).toBe(1)
  })

  it('closes its source once on stop, and drops later chunks', async () => {
    const from = source('ab')
    const { half, written } = sending(from, 9)
    half.stop()
    half.stop()
    await turn()
    expect([from.returned, written]).toEqual([1, []])
  })

  it.each([
    ['has ended', () => Promise.resolve({ done: true as const, value: undefined }), []],
    ['has failed', () => Promise.reject('next'), ['next']],
    ['is still open', () => new Promise<never>(() => {}), ['return']],
  ])('closes only an open source and reports its errors: one that %s', async (_, next, failures) => {
    const { half, owner } = sending(
      { [Symbol.asyncIterator]: () => ({ next, return: () => Promise.reject('return') }) },
      9,
    )
    await turn()
    half.stop()
    await turn()
    expect(owner.onSourceFailed.mock.calls.flat()).toEqual(failures)
  })
})

describe('a stream', () => {
  it('that is over is counted once, and holds its lane at neither end', async () => {
    const { world, a, b } = pair()
    const signals: AbortSignal[] = []
    handle(b, 't', async (incoming, { signal }) => {
      signals.push(signal)
      await collect(incoming)
    })
    const streams = [source('a'), new Source([], true)].map((from) => a.to(b).stream('t', from))
    a.to(b).stream('nobody')
    await world.pass(100)
    for (const stream of [...streams, ...streams]) stream.cancel()
    await world.pass(100)
    expect([a.endpoint.counters, b.endpoint.counters]).toMatchObject([
      { streamsOpened: 3, streamsReset: 2 },
      { streamsOpened: 2, streamsReset: 2 },
    ])
    expect([a.to(b).isWaiting, b.to(a).isWaiting]).toEqual([false, false])
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, true])
  })

  it('that is over sends nothing when the rest is read', async () => {
    const { world, a, b } = pair()
    handle(b, 't', () => source('rest'))
    const stream = a.to(b).stream('t')
    await world.pass(200)
    expect([await collect(stream), a.endpoint.queuedBytes().large]).toEqual(['rest', 0])
  })

  it('discards buffered chunks when its signal aborts', async () => {
    const { world, a, b } = pair()
    const controller = new AbortController()
    handle(b, 't', () => new Source([bytesOf('a')], true))
    const stream = a.to(b).stream('t', undefined, controller)
    await world.pass(100)
    controller.abort()
    expect((await errorOf(stream[Symbol.asyncIterator]().next())).code).toBe('ERR_SKEIN_ABORTED')
  })

  it('flows after a peer reset has ended one that filled the lane', async () => {
    const { world, a, b } = pair()
    handle(b, 't', (incoming) => incoming)
    const from = new Source([], true)
    const lost = a.to(b).stream('t', from)
    await world.pass(100)
    world.lanes[0]!.sockets[0].capacityBytes = 0
    from.give(new Uint8Array(WINDOW))
    await world.pass(1)
    b.endpoint.plane.end(b.to(a).association, 'closed')
    await world.settle(errorOf(lost.sent))
    expect(await world.settle(collect(a.to(b).stream('t', source('again'))))).toBe('again')
  })

  it('is not opened on a full lane', () => {
    const { world, b } = pair()
    const link = addEndpoint(world, 2, { largeOutboxBytesMax: 69 }).to(b)
    link.stream('t', source())
    expect(link.endpoint.queuedBytes().large).toBe(69)
    expect(() => link.stream('t')).toThrow(
      expect.objectContaining({ code: 'ERR_SKEIN_OUTBOX_FULL', retryable: true }),
    )
    expect(link.endpoint.counters.outboxFull).toBe(1)
  })
})
