/** Moving a session to another receiver, and copied outboxes. */
import { describe, expect, it } from 'vitest'
import type { Undelivered } from '../../../src/services/sessions/ports.js'
import { Ledger, MemoryStorage, numbered, numberOf, upTo, World } from './world.js'

const options = { durable: 'jobs' } as const

/** Starts a receiver that records into a shared ledger. */
function worker(world: World, nodeId: string, ledger = new Ledger()): Ledger {
  const node = world.start(nodeId)
  node.sessions.resume((session) => ledger.places.get(session) ?? 0)
  node.handle('work', (bytes, context) => ledger.take(bytes, context))
  return ledger
}

function copyOf(storage: MemoryStorage): MemoryStorage {
  const copy = new MemoryStorage()
  for (const [key, value] of storage.sessions.records) copy.sessions.records.set(key, value)
  return copy
}

describe('a session whose receiver is permanently gone', () => {
  for (const durable of [undefined, 'jobs'])
    it(`is given to another, and to a third one${durable === undefined ? '' : ', on disk too'}`, async () => {
      const world = new World()
      const storage = new MemoryStorage()
      const a = world.start('a', storage)
      const done = worker(world, 'first')
      const session = await a.sessions.open('first', { durable })
      for (const number of upTo(3)) session.send('work', numbered(number))
      expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
      for (const [place, next] of ['second', 'third'].entries()) {
        world.remove(session.to)
        const from = 3 + 3 * place
        for (let number = from; number < from + 3; number += 1) session.send('work', numbered(number))
        await world.runUntil(() => false, 10_000)
        expect(session.waiting.messages).toBe(3)
        await session.moveTo(next)
        expect(session.to).toBe(next)
        // Also when it comes later.
        worker(world, next, done)
        expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
      }
      expect(done.seen).toEqual(upTo(9))
      expect([...done.places]).toEqual([[session.id, 9]])
    })

  it('can be reopened after a restart, and then moved', async () => {
    const world = new World()
    const storage = new MemoryStorage()
    const before = await world.start('a', storage).sessions.open('gone', options)
    for (const number of upTo(3)) before.send('work', numbered(number))
    await world.runUntil(() => false, 100)
    const done = worker(world, 'b')
    const { sessions } = world.start('a', storage)
    await expect(sessions.open('b', options)).rejects.toThrow(/holds 3 messages for gone.*moveTo/)
    await (await sessions.open('gone', options)).moveTo('b')
    // The process exits right after the move has been persisted.
    const session = await world.start('a', storage).sessions.open('b', options)
    expect(await world.runUntil(() => session.waiting.messages === 0, 10_000)).toBe(true)
    expect(done.seen).toEqual(upTo(3))
  })

  it('sends nothing until the move is persisted, and keeps its receiver if that fails', async () => {
    const world = new World()
    const storage = new MemoryStorage()
    const session = await world.start('a', storage).sessions.open('gone', options)
    for (const number of upTo(3)) session.send('work', numbered(number))
    await world.runUntil(() => false, 100)
    const done = worker(world, 'b')
    storage.sessions.delay = () => new Promise((resolve) => void world.clock.schedule(500, resolve))
    storage.sessions.fault = new Error('the disk is full')
    const moved = session.moveTo('b').catch((error) => error)
    worker(world, 'b', done)
    await world.runUntil(() => false, 1000)
    expect(await moved).toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
    expect(done.seen).toEqual([])
    const again = await world.start('a', copyOf(storage)).sessions.open('gone', options)
    expect(again.waiting.messages).toBe(3)
  })

  it('ends at a former receiver that still runs, and can move back', async () => {
    const world = new World()
    const b = world.start('b')
    const seen: number[] = []
    b.handle('work', (bytes) => void seen.push(numberOf(bytes)))
    const done = worker(world, 'c')
    const session = await world.start('a').sessions.open('b')
    for (const [number, to] of ['b', 'c', 'b', 'c'].entries()) {
      await session.moveTo(to)
      session.send('work', numbered(number))
      expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
      await world.runUntil(() => false, 100)
      expect([b.sessions.received, world.nodes.get('c')!.sessions.received]).toEqual(
        to === 'b' ? [1, 0] : [0, 1],
      )
    }
    expect([seen, done.seen]).toEqual([
      [0, 2],
      [1, 3],
    ])
  })

  it('cannot move to an invalid target, or after it has ended', async () => {
    const world = new World()
    const session = await world.start('a').sessions.open('b')
    await expect(session.moveTo('')).rejects.toThrow(/a nodeId or a member/)
    await session.close()
    await expect(session.moveTo('c')).rejects.toMatchObject({ code: 'ERR_SKEIN_SESSION_ENDED' })
  })
})

describe('a copy of an outbox', () => {
  it('is refused under another nodeId, and says why; neither outbox loses anything', async () => {
    const world = new World()
    const storage = new MemoryStorage()
    const done = worker(world, 'b')
    const session = await world.start('a', storage).sessions.open('b', options)
    session.send('work', numbered(0))
    expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
    const copy = copyOf(storage)
    for (const round of [1, 2]) {
      const undelivered: Undelivered[] = []
      const cloned = await world
        .start('clone', copy)
        .sessions.open('b', { ...options, onUndelivered: (message) => undelivered.push(message) })
      cloned.send('work', numbered(100 + round))
      const flushed = cloned.flushed().catch((error) => error)
      await world.runUntil(() => false, 1000)
      expect(await flushed).toMatchObject({
        code: 'ERR_SKEIN_SESSION_ENDED',
        message: expect.stringMatching(/another nodeId.*copy.*stay on disk/),
      })
      expect(() => cloned.send('work', numbered(0))).toThrow(/another nodeId/)
      expect([undelivered, cloned.waiting.messages]).toEqual([[], 0])
    }
    const [, batch] = [...copy.sessions.records.keys()].sort()
    expect(batch, 'it is still on disk').toMatch(/batch/)
    session.send('work', numbered(1))
    expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
    expect(done.seen).toEqual([0, 1])
  })

  it.each([true, false])(
    'is refused before its receiver knows the original (is there: %s)',
    async (isThere) => {
      const world = new World()
      world.areNamed = true
      const storage = new MemoryStorage()
      const first = await world.start('a', storage).sessions.open('b', options)
      first.send('work', numbered(0))
      await first.close()
      const copy = copyOf(storage)
      const done = new Ledger()
      if (isThere) worker(world, 'b', done)
      for (const _ of ['once', 'again']) {
        const cloned = await world.start('clone', copy).sessions.open('b', options)
        cloned.send('work', numbered(100))
        const flushed = cloned.flushed().catch((error) => error)
        await world.runUntil(() => false, 1000)
        expect(await Promise.race([flushed, 'waits'])).toMatchObject({
          code: 'ERR_SKEIN_SESSION_ENDED',
          message: expect.stringMatching(/another nodeId, a,.*copy.*stay on disk/),
        })
      }
      expect([done.seen, copy.sessions.records.size]).toEqual([[], 4])
      if (!isThere) worker(world, 'b', done)
      const session = await world.start('a', storage).sessions.open('b', options)
      expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
      expect(done.seen).toEqual([0])
    },
  )
})
