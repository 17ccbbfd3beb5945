import { describe, expect, it } from 'vitest'
import { SESSION_LIMITS } from '../../../src/services/sessions/limits.js'
import type { SessionOptions } from '../../../src/services/sessions/options.js'
import type { Undelivered } from '../../../src/services/sessions/ports.js'
import type { ReliableSession, Session } from '../../../src/services/sessions/session.js'
import { STORED_MESSAGE_BYTES_MAX } from '../../../src/services/sessions/store.js'
import { Ledger, MemoryStorage, numbered, numberOf, type TestNode, upTo, World } from './world.js'

interface Rig {
  readonly world: World
  readonly a: TestNode
  readonly b: TestNode
  readonly ledger: Ledger
  readonly undelivered: Undelivered[]
  readonly session: Session
}

async function rig(options: SessionOptions = {}, storage?: MemoryStorage): Promise<Rig> {
  const world = new World()
  const [b, a] = [world.start('b'), world.start('a', storage)]
  const ledger = new Ledger()
  b.handle('work', (bytes, context) => ledger.take(bytes, context))
  const undelivered: Undelivered[] = []
  const session = await a.sessions.open('b', {
    onUndelivered: (message) => undelivered.push(message),
    ...options,
  })
  return { world, a, b, ledger, undelivered, session }
}

function sendAll(session: Session, from: number, to: number, length = 4): void {
  for (let number = from; number < to; number += 1) session.send('work', numbered(number, length))
}

const numbersOf = (undelivered: readonly Undelivered[]) => undelivered.map(({ bytes }) => numberOf(bytes))

describe('a session', () => {
  it('carries many small messages in few frames, and says when all are handled', async () => {
    const { world, a, b, ledger, session } = await rig()
    sendAll(session, 0, 10_000)
    let isFlushed = false
    void session.flushed().then(() => {
      isFlushed = true
    })
    expect(await world.runUntil(() => isFlushed, 1000)).toBe(true)
    expect(ledger.seen).toEqual(upTo(10_000))
    expect(ledger.places).toEqual(new Map([[session.id, 10_000]]))
    expect(a.framesOut + b.framesOut).toBeLessThan(12)
    expect(session.waiting).toEqual({ messages: 0, bytes: 0 })
    await world.runUntil(() => false, 1000)
    expect(world.clock.nextEventMs(), 'a session that waits for nothing costs nothing').toBeUndefined()
  })

  it('piggybacks acks on traffic in the other direction', async () => {
    const { world, a, b, session } = await rig()
    a.handle('answer', () => {})
    const back = await b.sessions.open('a')
    b.handle('ask', (bytes) => void back.send('answer', bytes))
    session.send('ask', numbered(0))
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    const before = b.framesOut
    for (let round = 0; round < 100; round += 1) {
      session.send('ask', numbered(round))
      expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
    }
    expect(b.framesOut - before).toBe(100)
  })

  it('keeps the order of long and short messages', async () => {
    const { world, ledger, session } = await rig()
    for (let number = 0; number < 60; number += 1)
      session.send('work', numbered(number, number % 3 === 0 ? 200_000 : 10))
    expect(await world.runUntil(() => session.waiting.messages === 0, 5000)).toBe(true)
    expect(ledger.seen).toEqual(upTo(60))
  })

  it('hands one message out at a time, and acknowledges what its handler has finished', async () => {
    const { world, b, session } = await rig()
    const resolves: (() => void)[] = []
    b.handle('slow', () => new Promise<void>((resolve) => resolves.push(resolve)))
    session.send('slow', numbered(0))
    session.send('slow', numbered(1))
    await world.runUntil(() => false, 3000)
    expect([resolves.length, session.waiting.messages]).toEqual([1, 2])
    resolves[0]!()
    await world.runUntil(() => false, 1000)
    expect([resolves.length, session.waiting.messages]).toEqual([2, 1])
  })

  it('continues after a handler has failed every attempt, and reports each at the receiver', async () => {
    const { world, b, ledger, session } = await rig()
    b.handle('throws', () => {
      throw new Error('one')
    })
    b.handle('rejects', () => Promise.reject(new Error('two')))
    session.send('throws', numbered(0))
    session.send('rejects', numbered(0))
    session.send('work', numbered(7))
    expect(await world.runUntil(() => session.waiting.messages === 0, 100_000)).toBe(true)
    expect(b.failures.map(String)).toEqual(['one', 'two'].flatMap((text) => Array(15).fill(`Error: ${text}`)))
    expect(ledger.seen).toEqual([7])
  })

  it('continues after the transmission counter wraps', async () => {
    const { world, a, ledger, session } = await rig()
    sendAll(session, 0, 1)
    const [sending] = a.sessions.unflushed()
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    Reflect.set((sending as ReliableSession).machine, 'lastTransmission', 2 ** 32 - 2)
    world.faults = { loss: 0.2, doubling: 0.2, latencyMaxMs: 20 }
    for (let number = 1; number < 100; number += 1) {
      sendAll(session, number, number + 1)
      await world.runUntil(() => false, 5)
    }
    expect(await world.runUntil(() => session.waiting.messages === 0, 10_000)).toBe(true)
    expect(ledger.seen).toEqual(upTo(100))
  })

  it('pauses while its receiver is self-fenced', async () => {
    const { world, b, ledger, session } = await rig()
    b.isFenced = true
    sendAll(session, 0, 3)
    await world.runUntil(() => false, 2000)
    expect(ledger.seen).toEqual([])
    b.isFenced = false
    expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
    expect(ledger.seen).toEqual(upTo(3))
  })
})

describe('a topic without a handler', () => {
  it('is waited for: a node that has just started may not have registered it yet', async () => {
    const { world, b, session, undelivered } = await rig()
    const seen: number[] = []
    session.send('late', numbered(1))
    await world.runUntil(() => false, SESSION_LIMITS.handlerWaitMs - 500)
    b.handle('late', (bytes) => void seen.push(numberOf(bytes)))
    expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
    expect([seen, undelivered]).toEqual([[1], []])
  })

  it('is skipped after one timeout, which both ends report', async () => {
    const { world, b, ledger, session, undelivered } = await rig()
    for (let number = 0; number < 20; number += 1)
      session.send(number % 2 === 0 ? 'nobody' : 'work', numbered(number))
    const maxMs = SESSION_LIMITS.handlerWaitMs + 2000
    let isFlushed = false
    void session.flushed().then(() => {
      isFlushed = true
    })
    expect(await world.runUntil(() => isFlushed, maxMs)).toBe(true)
    expect(ledger.seen).toEqual(upTo(20).filter((number) => number % 2 === 1))
    expect(numbersOf(undelivered)).toEqual(upTo(20).filter((number) => number % 2 === 0))
    expect(undelivered[0]).toMatchObject({ topic: 'nobody', reason: 'unhandled', sequence: 1 })
    expect(b.notHandled).toHaveLength(10)
  })
})

describe('bounds', () => {
  it('refuses one message too many, and one byte', async () => {
    const messages = await rig({ messagesMax: 3 })
    sendAll(messages.session, 0, 3)
    expect(() => messages.session.send('work', numbered(3))).toThrow(/holds 3 messages/)
    expect(await messages.world.runUntil(() => messages.session.waiting.messages === 0, 1000)).toBe(true)
    expect(messages.ledger.seen).toEqual(upTo(3))

    const bytes = await rig({ bytesMax: 200 })
    // 4 bytes besides each message, and the topic with the first.
    bytes.session.send('work', numbered(0, 91))
    expect(bytes.session.waiting.bytes).toBe(100)
    expect(() => bytes.session.send('work', numbered(1, 97))).toThrow(/nothing was queued/)
    bytes.session.send('work', numbered(1, 96))
    expect(bytes.session.waiting.bytes).toBe(200)
  })

  it('drops the oldest messages with dropOldest', async () => {
    const { world, ledger, session, undelivered, a } = await rig({ messagesMax: 5, overflow: 'dropOldest' })
    sendAll(session, 0, 12)
    expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
    expect(ledger.seen).toEqual([7, 8, 9, 10, 11])
    expect(numbersOf(undelivered)).toEqual(upTo(7))
    expect(undelivered[0]).toMatchObject({ reason: 'outboxFull', maybeDelivered: false })
    expect(a.undelivered).toEqual(undelivered)
  })

  it('drops expired messages, and delivers the rest', async () => {
    const { world, ledger, session, undelivered } = await rig({ ageMsMax: 16_000 })
    world.isCut = true
    sendAll(session, 0, 3)
    await world.runUntil(() => false, 10_000)
    sendAll(session, 3, 6)
    await world.runUntil(() => undelivered.length > 0, 60_000)
    expect(world.clock.nowMs()).toBeGreaterThanOrEqual(16_000)
    expect(world.clock.nowMs()).toBeLessThanOrEqual(17_000)
    world.isCut = false
    expect(await world.runUntil(() => session.waiting.messages === 0, 8000)).toBe(true)
    expect(numbersOf(undelivered)).toEqual(upTo(3))
    expect(undelivered[0]!.reason).toBe('expired')
    expect(ledger.seen).toEqual([3, 4, 5])
  })

  it('applies backpressure for a slow receiver', async () => {
    const { world, b, session } = await rig()
    let release = () => {}
    const busy = new Promise<void>((resolve) => {
      release = resolve
    })
    b.handle('slow', () => busy)
    const body = new Uint8Array(10_000)
    while (session.send('slow', body)) {}
    expect(session.waiting.bytes).toBeGreaterThan(SESSION_LIMITS.highWaterBytes)
    let hasRoom = false
    void session.drain().then(() => {
      hasRoom = true
    })
    await world.runUntil(() => false, 20_000)
    const held = b.sessions.heldBytes
    expect(held).toBeGreaterThan(SESSION_LIMITS.windowBytes / 2)
    expect(held).toBeLessThanOrEqual(SESSION_LIMITS.windowBytes)
    expect(hasRoom).toBe(false)
    release()
    expect(await world.runUntil(() => hasRoom, 5000)).toBe(true)
    expect(session.waiting.bytes).toBeLessThanOrEqual(SESSION_LIMITS.lowWaterBytes)
  })

  it('rejects an oversized message', async () => {
    const { world, session, b } = await rig()
    const seen: number[] = []
    const topic = 't'.repeat(255)
    b.handle(topic, (bytes) => void seen.push(bytes.length))
    let length = 1_000_000
    const isTaken = () => {
      try {
        session.send(topic, new Uint8Array(length))
        return true
      } catch (error) {
        expect(error).toMatchObject({ code: 'ERR_SKEIN_FRAME_TOO_LARGE' })
        return false
      }
    }
    while (!isTaken()) length -= 1
    expect(await world.runUntil(() => session.waiting.messages === 0, 5000)).toBe(true)
    expect(seen).toEqual([length])
    expect(() => session.send('', numbered(0))).toThrow(/topic/)
    expect(() => session.send('work', 7 as unknown as Uint8Array)).toThrow(/expected a Uint8Array/)
    expect(session.waiting.messages).toBe(0)
  })
})

describe('a new incarnation of the receiver', () => {
  it('resumes at the first unacknowledged message', async () => {
    const { world, b, session, ledger } = await rig()
    sendAll(session, 0, 3)
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    b.handle('work', () => new Promise(() => {}))
    sendAll(session, 3, 6)
    await world.runUntil(() => false, 1000)
    const again = world.start('b')
    again.handle('work', (bytes, context) => ledger.take(bytes, context))
    expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
    expect(ledger.seen).toEqual(upTo(6))
  })

  it('ends the session with onNewIncarnation: fail', async () => {
    const { world, session, undelivered } = await rig({ onNewIncarnation: 'fail' })
    sendAll(session, 0, 3)
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    world.isCut = true
    sendAll(session, 3, 6)
    const flushed = session.flushed().catch((error) => error)
    world.start('b')
    expect(await flushed).toMatchObject({ code: 'ERR_SKEIN_SESSION_ENDED' })
    expect(numbersOf(undelivered)).toEqual([3, 4, 5])
    expect(() => session.send('work', numbered(6))).toThrow(/new incarnation|removed/)
  })

  it('resumes from its stored position, with a warning if that lost messages', async () => {
    const { world, b, session, ledger } = await rig()
    sendAll(session, 0, 10)
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    b.handle('work', () => new Promise(() => {}))
    sendAll(session, 10, 20)
    await world.runUntil(() => false, 1000)
    // One has stored 15 without acknowledging them. Another has stored less than it acknowledged.
    for (const [kept, next] of [
      [15, 15],
      [4, 20],
    ] as const) {
      const again = world.start('b')
      const seen: number[] = []
      again.sessions.resume(async (id, { nodeId }) => (id === session.id && nodeId === 'a' ? kept : -1))
      again.handle('work', (bytes) => void seen.push(numberOf(bytes)))
      if (next === 20) session.send('work', numbered(20))
      expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
      expect(seen[0]).toBe(next)
      expect(again.warnings).toHaveLength(kept === 4 ? 1 : 0)
    }
    expect(ledger.seen).toEqual(upTo(10))
  })
})

describe('a result of resumeSessions', () => {
  const wrong: readonly unknown[] = [-1, Number.NaN, 1.5, 2 ** 53, undefined, null, '3']
  for (const isAsync of [false, true]) {
    it(`is refused when it is no number of a message, and asked for again: ${isAsync ? 'later' : 'at once'}`, async () => {
      const { world, b, session, ledger } = await rig()
      const answers = [...wrong, 0]
      b.sessions.resume(() => {
        const answer = answers.shift() as number
        return isAsync ? Promise.resolve(answer) : answer
      })
      sendAll(session, 0, 3)
      const maxMs = answers.length * SESSION_LIMITS.resendMaxMs
      expect(await world.runUntil(() => session.waiting.messages === 0, maxMs)).toBe(true)
      expect(ledger.seen).toEqual(upTo(3))
      expect(b.failures).toHaveLength(wrong.length)
      for (const failure of b.failures) expect(failure).toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION' })
    })
  }
})

describe('a durable outbox', () => {
  const options = { durable: 'jobs' } as const

  it('resumes after a restart, and ends up empty on disk', async () => {
    const storage = new MemoryStorage()
    const { world, session, ledger } = await rig(options, storage)
    sendAll(session, 0, 5)
    let isStored = false
    void session.stored().then(() => {
      isStored = true
    })
    expect(await world.runUntil(() => isStored, 1000)).toBe(true)
    expect(ledger.seen).toEqual([])
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    world.isCut = true
    sendAll(session, 5, 9)
    await world.runUntil(() => false, 100)
    const again = await world.start('a', storage).sessions.open('b', options)
    expect([again.id, again.sequence, again.waiting.messages]).toEqual([session.id, 9, 4])
    world.isCut = false
    sendAll(again, 9, 12)
    expect(await world.runUntil(() => again.waiting.messages === 0, 10_000)).toBe(true)
    await world.runUntil(() => false, 1000)
    expect(ledger.seen).toEqual(upTo(12))
    expect([...storage.sessions.records.keys()]).toEqual(['jobs\nsession'])
  })

  it('finds its receiver, though that was restarted while it was read', async () => {
    const world = new World()
    world.start('b')
    const opening = world.start('a', new MemoryStorage()).sessions.open('b', options)
    const ledger = new Ledger()
    world.start('b').handle('work', (bytes, context) => ledger.take(bytes, context))
    const session = await opening
    sendAll(session, 0, 3)
    expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
    expect(ledger.seen).toEqual(upTo(3))
  })

  it('sends nothing that is not on disk, and ends when it cannot be written', async () => {
    const storage = new MemoryStorage()
    const { world, session, ledger, undelivered } = await rig(options, storage)
    storage.sessions.fault = new Error('the disk is full')
    sendAll(session, 0, 3)
    const flushed = session.flushed().catch((error) => error)
    await world.runUntil(() => false, 1000)
    expect(await flushed).toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
    expect(ledger.seen).toEqual([])
    expect(numbersOf(undelivered)).toEqual(upTo(3))
  })

  it('continues after a message is dropped before its write', async () => {
    const storage = new MemoryStorage()
    const { world, session, ledger, undelivered } = await rig({ ...options, ageMsMax: 160 }, storage)
    sendAll(session, 0, 1)
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    let release = () => {}
    const busy = new Promise<void>((resolve) => {
      release = resolve
    })
    let isWriting = false
    storage.sessions.delay = () => {
      isWriting = true
      return busy
    }
    // What is acknowledged is taken off the disk.
    expect(await world.runUntil(() => isWriting, 1000)).toBe(true)
    sendAll(session, 1, 2)
    expect(await world.runUntil(() => undelivered.length > 0, 1000)).toBe(true)
    release()
    await world.settle()
    sendAll(session, 2, 3)
    expect(await world.runUntil(() => session.waiting.messages === 0, 100)).toBe(true)
    expect([ledger.seen, numbersOf(undelivered)]).toEqual([[0, 2], [1]])
  })

  it('rejects a message that exceeds a disk record, and continues', async () => {
    const world = new World()
    const a = world.start('a', new MemoryStorage(), 64 * 1024 * 1024)
    const session = await a.sessions.open('b', options)
    const topic = 't'.repeat(255)
    const tooLong = new Uint8Array(STORED_MESSAGE_BYTES_MAX + 1)
    expect(() => session.send(topic, tooLong)).toThrow(
      expect.objectContaining({ code: 'ERR_SKEIN_FRAME_TOO_LARGE' }),
    )
    session.send(topic, tooLong.subarray(1))
    let isStored = false
    void session.stored().then(() => {
      isStored = true
    })
    expect(await world.runUntil(() => isStored, 1000)).toBe(true)
  })

  it('reports its losses when restored from an old copy', async () => {
    const storage = new MemoryStorage()
    const { world, session, ledger } = await rig(options, storage)
    const copy = new MemoryStorage()
    for (const from of [0, 10]) {
      sendAll(session, from, from + 10)
      expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
      if (from === 0)
        for (const [key, value] of storage.sessions.records) copy.sessions.records.set(key, value)
    }
    const undelivered: Undelivered[] = []
    const again = await world
      .start('a', copy)
      .sessions.open('b', { ...options, onUndelivered: (message) => undelivered.push(message) })
    sendAll(again, 100, 120)
    const flushed = again.flushed().catch((error) => error)
    await world.runUntil(() => undelivered.length > 0, 1000)
    expect(await flushed).toMatchObject({ code: 'ERR_SKEIN_SESSION_ENDED' })
    expect(numbersOf(undelivered).slice(-20)).toEqual(upTo(120).slice(100))
    expect(ledger.seen).toEqual(upTo(20))
    await world.runUntil(() => false, 100)
    expect(copy.sessions.records.size).toBe(0)
  })

  it('keeps pending messages on close, and allows one session at a time', async () => {
    const storage = new MemoryStorage()
    const { world, a, session, undelivered } = await rig(options, storage)
    world.isCut = true
    sendAll(session, 0, 3)
    await expect(a.sessions.open('b', options)).rejects.toThrow(/no open session has/)
    await session.close()
    expect(undelivered).toEqual([])
    await expect(a.sessions.open('c', options)).rejects.toThrow(/holds 3 messages for b/)
    expect((await a.sessions.open('b', options)).waiting.messages).toBe(3)
  })

  it('restores no dropped messages when reopened at once', async () => {
    const storage = new MemoryStorage()
    const ending = { ...options, onNewIncarnation: 'fail' } as const
    const { world, a, session, undelivered } = await rig(ending, storage)
    world.isCut = true
    sendAll(session, 0, 3)
    await world.runUntil(() => false, 100)
    storage.sessions.delay = () => world.settle()
    world.start('b')
    expect(numbersOf(undelivered)).toEqual(upTo(3))
    const again = await a.sessions.open('b', ending)
    expect([again.waiting.messages, again.id === session.id]).toEqual([0, false])
  })

  it('is rejected if incomplete or damaged, or without a dataDir', async () => {
    const storage = new MemoryStorage()
    const { world, session } = await rig(options, storage)
    world.isCut = true
    for (let number = 0; number < 3; number += 1) {
      session.send('work', numbered(number))
      await world.runUntil(() => false, 100)
    }
    const { records } = storage.sessions
    const whole = new Map(records)
    const [, second] = [...records.keys()].filter((key) => key.includes('batch'))
    const openAgain = () => world.start('a', storage).sessions.open('b', options)
    records.delete(second!)
    await expect(openAgain()).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
    records.set(second!, whole.get(second!)!.subarray(0, -1))
    await expect(openAgain()).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
    records.set(second!, whole.get(second!)!)
    records.set('jobs\nsession', Buffer.from('{}'))
    await expect(openAgain()).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
    await expect(world.start('a').sessions.open('b', options)).rejects.toThrow(/dataDir/)
  })
})

describe('the end', () => {
  it('reports pending messages, and deletes the session at the receiver', async () => {
    const { world, b, session, undelivered } = await rig()
    sendAll(session, 0, 2)
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    expect(b.sessions.received).toBe(1)
    world.isCut = true
    sendAll(session, 2, 4)
    world.isCut = false
    await session.close()
    await world.runUntil(() => false, 100)
    expect(numbersOf(undelivered)).toEqual([2, 3])
    expect(undelivered[0]!.reason).toBe('closed')
    expect(b.sessions.received).toBe(0)
    expect(() => session.send('work', numbered(4))).toThrow(/closed/)
  })

  it('also follows when the node closes, or a non-durable sender is removed', async () => {
    const { world, a, b, session } = await rig()
    sendAll(session, 0, 2)
    await world.runUntil(() => session.waiting.messages === 0, 1000)
    world.start('a')
    await world.runUntil(() => false, 100)
    expect(b.sessions.received).toBe(0)
    const resolves: (() => void)[] = []
    b.handle('slow', () => new Promise<void>((resolve) => resolves.push(resolve)))
    const other = await world.nodes.get('a')!.sessions.open('b')
    other.send('slow', numbered(0))
    other.send('slow', numbered(1))
    await world.runUntil(() => resolves.length > 0, 1000)
    b.listener!.closed()
    resolves[0]!()
    await world.runUntil(() => false, 1000)
    expect(resolves, 'a closed node hands nothing out any more').toHaveLength(1)

    a.listener!.closed()
    expect(() => session.send('work', numbered(2))).toThrow(/closed/)
    await expect(a.sessions.open('b')).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
  })
})

it('options are checked', async () => {
  const { a } = await rig()
  const wrong: readonly object[] = [
    { reliable: false },
    { messagesMax: 0 },
    { bytesMax: 1.5 },
    { ageMsMax: -1 },
    { overflow: 'block' },
    { onNewIncarnation: 'retry' },
    { durable: 'a\nb' },
    { onUndelivered: 1 },
    { durably: 'x' },
  ]
  for (const options of wrong)
    await expect(a.sessions.open('b', options), JSON.stringify(options)).rejects.toMatchObject({
      code: 'ERR_SKEIN_INVALID_OPTION',
    })
  await expect(a.sessions.open(undefined as unknown as string)).rejects.toThrow(/a nodeId or a member/)
})
