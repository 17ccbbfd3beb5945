/** Arbitrary input from a peer is parsed or rejected, and never corrupts a session. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { isSkeinError } from '../../../src/base/errors.js'
import { areEntries, EntryReader, writeEntry } from '../../../src/services/sessions/entries.js'
import {
  type Ack,
  ackFrame,
  addAck,
  BATCH_HEAD_BYTES,
  helloFrame,
  readFrame,
  shortFrame,
  welcomeFrame,
  writeBatchHead,
} from '../../../src/services/sessions/frames.js'
import { SESSION_LIMITS } from '../../../src/services/sessions/limits.js'
import { Ledger, MemoryStorage, numbered, upTo, World } from './world.js'

const ID = fc.stringMatching(/^[0-9a-f]{16}$/)
const U32 = fc.nat(0xffff_ffff)
const SEQUENCE = fc.integer({ min: 1, max: 2 ** 48 - 2 ** 33 })

const ACK: fc.Arbitrary<Ack> = fc
  .record({
    session: ID,
    epoch: U32,
    transmission: U32,
    at: SEQUENCE,
    steps: fc.array(fc.nat(9), { maxLength: 8 }),
  })
  .map(({ at, steps, ...rest }) => ({
    ...rest,
    handled: at,
    arrived: at + (steps[0] ?? 0),
    refused: (steps[1] ?? 0) > 4 ? [at, at] : [0, 0],
    ranges: steps.map((step, i) => [at + 20 * (i + 1), at + 20 * (i + 1) + step] as const),
  }))

test('frames are read as they were written', () => {
  fc.assert(
    fc.property(ACK, SEQUENCE, U32, (ack, base, count) => {
      const { session, epoch } = ack
      expect(readFrame(ackFrame(ack))).toEqual({ kind: 'ack', ...ack })
      expect(readFrame(helloFrame(session, base, true))).toEqual({
        kind: 'hello',
        session,
        base,
        isDurable: true,
      })
      expect(readFrame(welcomeFrame(session, epoch, base))).toEqual({
        kind: 'welcome',
        session,
        epoch,
        handled: base,
      })
      expect(readFrame(shortFrame('end', session, epoch))).toEqual({ kind: 'end', session, epoch })
      const head = { session, epoch, base, first: base + 1, count, transmission: 3 }
      const batch = Buffer.alloc(BATCH_HEAD_BYTES)
      writeBatchHead(batch, 0, head)
      expect(readFrame(batch)).toMatchObject({ kind: 'batch', ...head, ack: undefined })
      addAck(batch, ack)
      expect(readFrame(batch)).toMatchObject({ ...head, ack: { ...ack, refused: [0, 0], ranges: [] } })
    }),
  )
})

test('a batch cannot exceed the largest sequence number of an ack', () => {
  const frame = Buffer.alloc(BATCH_HEAD_BYTES)
  const head = { session: '0'.repeat(16), epoch: 1, base: 1, first: 2 ** 48 - 1, transmission: 1 }
  writeBatchHead(frame, 0, { ...head, count: 1 })
  expect(readFrame(frame)).toMatchObject(head)
  writeBatchHead(frame, 0, { ...head, count: 2 })
  expect(readFrame(frame)).toBeUndefined()
})

test('entries round-trip, and truncation or corruption is detected', () => {
  const entry = fc.tuple(fc.constantFrom('a', 'b', 'ü'.repeat(100)), fc.uint8Array({ maxLength: 40 }))
  fc.assert(
    fc.property(fc.array(entry, { minLength: 1, maxLength: 20 }), (entries) => {
      const bytes = Buffer.alloc(10_000)
      let [to, topic] = [0, '']
      for (const [name, body] of entries) {
        to = writeEntry(bytes, to, name === topic ? undefined : Buffer.from(name), body)
        topic = name
      }
      expect(areEntries(bytes, 0, to, entries.length)).toBe(true)
      for (const wrong of [to - 1, to + 1]) expect(areEntries(bytes, 0, wrong, entries.length)).toBe(false)
      expect(areEntries(bytes, 0, to, entries.length + 1)).toBe(false)
      const reader = new EntryReader(bytes, 0)
      for (const [name, body] of entries) {
        reader.next()
        expect(reader.topic).toBe(name)
        expect(bytes.subarray(reader.from, reader.to)).toEqual(Buffer.from(body))
      }
    }),
  )
})

test('corrupted or forged frames neither throw nor add messages', async () => {
  await fc.assert(
    fc.asyncProperty(fc.nat(0x7fffffff), async (seed) => {
      const world = new World(seed)
      const ledger = new Ledger()
      const [b, a] = [world.start('b'), world.start('a')]
      b.handle('work', (bytes, context) => ledger.take(bytes, context))
      const session = await a.sessions.open('b')
      const { random } = world
      const carry = world.carry.bind(world)
      world.carry = (from, to, frame) => {
        const target = from === a ? b : a
        const made = new Uint8Array(frame)
        // Corrupt only headers. Payload changes are undetectable here, and the lane identifies the sender.
        const headBytes = Math.min(made.length, BATCH_HEAD_BYTES + 4)
        const cut = made.subarray(0, Math.floor(random() * made.length))
        target.sessions.onFrame(from.sender, cut)
        made[0] = Math.floor(random() * 8)
        made.fill(Math.floor(random() * 256), 14 + Math.floor(random() * 20), headBytes)
        if (made[0] !== frame[0]) target.sessions.onFrame(from.sender, made)
        return carry(from, to, frame)
      }
      for (let number = 0; number < 50; number += 1) {
        session.send('work', numbered(number))
        await world.runUntil(() => false, Math.floor(random() * 20))
      }
      await world.runUntil(() => session.waiting.messages === 0, 10_000)
      // A peer can only harm what it sends itself.
      expect(ledger.seen).toEqual(upTo(50).filter((number) => ledger.seen.includes(number)))
    }),
    { numRuns: 50 },
  )
})

const LAST = 2 ** 48 - 1
/** Realistic and boundary sequence numbers. */
const ANY_SEQUENCE = fc.oneof(fc.nat(9), fc.constantFrom(LAST - 2, LAST - 1, LAST))
const ANY_U32 = fc.constantFrom(1, 1, 1, 1, 0, 2, 0xffff_ffff)
const ANY_RANGE = fc.tuple(ANY_SEQUENCE, ANY_SEQUENCE)

/** Frames of the session `id`, which need not make sense, and bytes that are no frame. */
function anyFrame(id: string): fc.Arbitrary<Uint8Array> {
  const session = fc.constantFrom(id, id, id, 'f'.repeat(16))
  const short = fc.constantFrom('unknown', 'end')
  const ack = fc.record({
    session,
    epoch: ANY_U32,
    handled: ANY_SEQUENCE,
    arrived: ANY_SEQUENCE,
    transmission: ANY_U32,
    refused: fc.oneof(fc.constant([0, 0] as const), ANY_RANGE),
    ranges: fc.array(ANY_RANGE, { maxLength: 3 }),
  })
  const head = { session, epoch: ANY_U32, base: ANY_SEQUENCE, first: ANY_SEQUENCE, transmission: ANY_U32 }
  const topics = fc.array(fc.constantFrom('work', 'slow', 'nobody'), { maxLength: 4 })
  return fc.oneof(
    fc.uint8Array({ maxLength: 100 }),
    fc.tuple(session, ANY_SEQUENCE, fc.boolean()).map((fields) => helloFrame(...fields)),
    fc.tuple(session, ANY_U32, ANY_SEQUENCE).map((fields) => welcomeFrame(...fields)),
    fc.tuple(short, session, ANY_U32).map((fields) => shortFrame(...fields)),
    ack.map(ackFrame),
    fc.tuple(fc.record(head), topics, fc.option(ack)).map(([fields, names, riding]) => {
      const frame = Buffer.alloc(200)
      writeBatchHead(frame, 0, { ...fields, count: names.length })
      if (riding !== null) addAck(frame, riding)
      let to = BATCH_HEAD_BYTES
      for (const name of names) to = writeEntry(frame, to, Buffer.from(name), numbered(0))
      return frame.subarray(0, to)
    }),
  )
}

function attempt(send: () => boolean): string {
  try {
    return String(send())
  } catch (error) {
    return isSkeinError(error) ? error.code : String(error)
  }
}

test('no input causes a throw, directly or in a timer', async () => {
  const id = '0'.repeat(16)
  const arrival = fc.tuple(anyFrame(id), fc.boolean(), fc.constantFrom(0, 0, 0, 7, 200))
  await fc.assert(
    fc.asyncProperty(
      fc.array(arrival, { minLength: 1, maxLength: 40 }),
      fc.boolean(),
      async (frames, isDurable) => {
        const world = new World()
        Reflect.set(world, 'random', () => 0)
        const [b, a] = [world.start('b'), world.start('a', new MemoryStorage())]
        b.handle('work', () => {})
        b.handle('slow', () => new Promise<void>((resolve) => void world.clock.schedule(30, resolve)))
        const session = await a.sessions.open('b', { durable: isDurable ? 'out' : undefined })
        expect(session.id).toBe(id)
        const send = () => {
          // A receiver can end a session by what it says.
          expect(attempt(() => session.send('slow', numbered(0)))).toMatch(/^(true|ERR_SKEIN_SESSION_ENDED)$/)
        }
        for (const atMs of [0, 0, 0, 20, 60, 100]) world.clock.schedule(atMs, send)
        await world.runUntil(() => false, 10)
        for (const [frame, isToSender, pauseMs] of frames) {
          if (isToSender) a.sessions.onFrame(b.sender, frame)
          else b.sessions.onFrame(a.sender, frame)
          if (pauseMs > 0) await world.runUntil(() => false, pauseMs)
        }
        await world.runUntil(() => false, SESSION_LIMITS.handlerWaitMs + 1000)
        expect([a.failures, b.failures]).toEqual([[], []])
      },
    ),
    { numRuns: 200 },
  )
})
