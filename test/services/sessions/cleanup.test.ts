/** Sessions release their memory, timers, waiters and disk space. */
import { describe, expect, it } from 'vitest'
import { SESSION_LIMITS } from '../../../src/services/sessions/limits.js'
import { Outgoing } from '../../../src/services/sessions/outgoing.js'
import type { OutgoingInput } from '../../../src/services/sessions/outgoing-io.js'
import { SessionSegments } from '../../../src/services/sessions/segments.js'
import type { Session } from '../../../src/services/sessions/session.js'
import { SessionOutbox } from '../../../src/services/sessions/session-outbox.js'
import { Ledger, MemoryStorage, numbered, type TestNode, upTo, World } from './world.js'

function worker(world: World, ledger = new Ledger()): TestNode {
  const node = world.start('b')
  node.handle('work', (bytes, context) => ledger.take(bytes, context))
  return node
}

const isDone = (session: Session) => () => session.waiting.messages === 0

describe('a caller of drain()', () => {
  for (const ending of ['closed', 'replaced'] as const)
    it(`is let go when the session is ${ending}`, async () => {
      const world = new World()
      worker(world)
      const { sessions } = world.start('a')
      const session = await sessions.open('b', { onNewIncarnation: 'fail' })
      await world.runUntil(() => false, 100)
      world.isCut = true
      while (session.send('work', new Uint8Array(100_000))) {}
      let released = 0
      for (let waiter = 0; waiter < 2; waiter += 1) void session.drain().then(() => ++released)
      await world.settle()
      expect(released).toBe(0)
      if (ending === 'closed') await session.close()
      else world.start('b')
      await world.settle()
      expect(released).toBe(2)
      await session.drain()
    })
})

it('a receiver frees the buffers of each session that ends', async () => {
  const world = new World()
  const b = worker(world)
  for (let round = 0; round < 3; round += 1) {
    const a = world.start('a')
    const session = await a.sessions.open('b')
    session.send('work', numbered(0))
    expect(await world.runUntil(isDone(session), 1000)).toBe(true)
    // The first of two frames is lost, and the second one waits for it.
    world.isCut = true
    session.send('work', numbered(1))
    await world.runUntil(() => false, 1)
    world.isCut = false
    session.send('work', numbered(2, 50_000))
    expect(await world.runUntil(() => b.sessions.heldBytes > 0, 50)).toBe(true)
    world.remove('a')
    await world.runUntil(() => false, 100)
    expect([b.sessions.heldBytes, b.sessions.received]).toEqual([0, 0])
  }
})

it('nothing is sent to a removed peer', async () => {
  const world = new World()
  worker(world)
  const a = world.start('a')
  const session = await a.sessions.open('b')
  for (let round = 0; round < 2; round += 1) {
    session.send('work', numbered(2 * round))
    expect(await world.runUntil(isDone(session), 1000)).toBe(true)
    world.remove('b')
    const before = a.framesOut
    session.send('work', numbered(2 * round + 1))
    await world.runUntil(() => false, 60_000)
    expect([a.framesOut - before, session.waiting.messages]).toEqual([0, 1])
    worker(world)
    expect(await world.runUntil(isDone(session), 1000)).toBe(true)
  }
})

it('the back-off resets after a long outage', async () => {
  const world = new World()
  const ledger = new Ledger()
  const b = worker(world, ledger)
  const session = await world.start('a').sessions.open('b')
  let number = 0
  const send = () => session.send('work', numbered(number++))
  /** Drops a frame, and returns the time until its retransmission. */
  const repairMs = async () => {
    world.isCut = true
    send()
    await world.runUntil(() => false, 10)
    world.isCut = false
    const fromMs = world.clock.nowMs()
    expect(await world.runUntil(isDone(session), 10_000)).toBe(true)
    return world.clock.nowMs() - fromMs
  }
  send()
  expect(await world.runUntil(isDone(session), 1000)).toBe(true)
  const first = await repairMs()
  expect(first).toBeLessThan(2 * SESSION_LIMITS.resendMinMs)
  for (const ends of ['by itself', 'when it can be reached again', 'with another incarnation']) {
    world.isCut = true
    send()
    await world.runUntil(() => false, 60_000)
    world.isCut = false
    if (ends === 'when it can be reached again') world.nodes.get('a')!.listener!.changed('b')
    if (ends === 'with another incarnation') worker(world, ledger)
    if (ends !== 'by itself') {
      // The reply to the first probe is lost.
      world.isCut = true
      await world.runUntil(() => false, 10)
      world.isCut = false
      expect(await world.runUntil(isDone(session), 2.5 * SESSION_LIMITS.resendMinMs), ends).toBe(true)
    }
    expect(await world.runUntil(isDone(session), 10_000), ends).toBe(true)
    expect(await repairMs(), ends).toBe(first)
  }
  expect(ledger.seen).toEqual(upTo(number))
  expect(b.failures).toEqual([])
})

it('the back-off resets for a new or responding peer', () => {
  const outbox = new SessionOutbox(new SessionSegments())
  outbox.append('work', numbered(0), 0)
  const machine = new Outgoing(
    {
      session: '0123456789abcdef',
      isDurable: false,
      outlivesSender: false,
      onNewIncarnation: 'redirect',
      ageMsMax: undefined,
      boundTo: undefined,
    },
    outbox,
  )
  let nowMs = 0
  /** The timeout after this input. */
  const resendDelayMs = (input: OutgoingInput) => {
    machine.handle([input], nowMs)
    return machine.nextDeadline()! - nowMs
  }
  const isSilent = () => {
    const endMs = nowMs + 60_000
    for (; nowMs < endMs; nowMs = machine.nextDeadline()!) machine.handle([], nowMs)
  }
  const afterHello = resendDelayMs({ type: 'peer', uid: 'a1' })
  const afterWelcome = resendDelayMs({ type: 'welcome', from: 'a1', epoch: 1, handled: 0 })
  for (const uid of ['a2', 'a3']) {
    isSilent()
    expect(resendDelayMs({ type: 'peer', uid })).toBeLessThan(1.5 * afterHello)
    isSilent()
    expect(resendDelayMs({ type: 'welcome', from: uid, epoch: 1, handled: 0 })).toBeLessThan(
      1.5 * afterWelcome,
    )
  }
})

it('an ended durable session is erased from disk', async () => {
  const world = new World()
  const storage = new MemoryStorage()
  const { sessions } = world.start('a', storage)
  for (const count of [1, 5]) {
    worker(world)
    const session = await sessions.open('b', { durable: 'jobs', onNewIncarnation: 'fail' })
    await world.runUntil(() => false, 100)
    world.isCut = true
    for (const number of upTo(count)) {
      session.send('work', numbered(number))
      await world.runUntil(() => false, 10)
    }
    expect(storage.sessions.records.size).toBe(count + 1)
    world.remove('b')
    world.isCut = false
    await world.runUntil(() => false, 1000)
    expect([...storage.sessions.records.keys()]).toEqual([])
  }
})

it('a session that ends during a write is also erased', async () => {
  const world = new World()
  const storage = new MemoryStorage()
  worker(world)
  const { sessions } = world.start('a', storage)
  const session = await sessions.open('b', { durable: 'jobs', onNewIncarnation: 'fail' })
  await world.runUntil(() => false, 100)
  const write = storage.sessions.write.bind(storage.sessions)
  let finish = () => {}
  const slowDisk = new Promise<void>((resolve) => (finish = resolve))
  storage.sessions.write = (changes) => write(changes).then(() => slowDisk)
  session.send('work', numbered(0))
  await world.runUntil(() => false, 10)
  world.remove('b')
  await world.runUntil(() => false, 1000)
  expect(storage.sessions.records.size).toBe(2)
  finish()
  await world.settle()
  expect([...storage.sessions.records.keys()]).toEqual([])
})

it('a name is released after a failed open, and after its session ends', async () => {
  const world = new World()
  worker(world)
  const storage = new MemoryStorage()
  const { sessions } = world.start('a', storage)
  const { records } = storage.sessions
  for (const _ of [1, 2]) {
    records.set('jobs\nsession', Buffer.from('{}'))
    for (const __ of [1, 2])
      await expect(sessions.open('b', { durable: 'jobs' })).rejects.toMatchObject({
        code: 'ERR_SKEIN_STORAGE',
      })
    records.clear()
    const session = await sessions.open('b', { durable: 'jobs' })
    session.send('work', numbered(0))
    expect(await world.runUntil(isDone(session), 1000)).toBe(true)
    await session.close()
  }
})

it('an outbox reuses its memory', async () => {
  const world = new World()
  const ledger = new Ledger()
  worker(world, ledger)
  const session = await world.start('a').sessions.open('b')
  let number = 0
  for (let round = 0; round < 20; round += 1) {
    for (let count = 0; count < 100; count += 1) session.send('work', numbered(number++, 10_000))
    expect(await world.runUntil(isDone(session), 5000)).toBe(true)
    expect(session.waiting).toEqual({ messages: 0, bytes: 0 })
  }
  expect(ledger.seen).toEqual(upTo(number))
})
