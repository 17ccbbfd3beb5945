/** Snapshots that race with slow handlers, passivation and handoff. */
import { describe, expect, test, vi } from 'vitest'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import type { Entity, EntityContext } from '../../../src/services/units/sharding/entity.js'
import { counter, counterOnly, INTERVAL_MS, settled, shard } from './shard.js'

/** What the next owner would find. */
const countIn = async (kept: Uint8Array, id: string) => (await shard(counterOnly, kept).add(id))! - 1

describe('a save between messages', () => {
  async function one(tell: (state: Uint8Array) => Uint8Array | Promise<Uint8Array> = (state) => state) {
    const made: { context: EntityContext; change(): void }[] = []
    const all = shard((_id, context, kept) => {
      const { handle, snapshot } = counter(kept)
      made.push({ context, change: () => void handle(Buffer.of()) })
      return { handle, snapshot: () => tell(snapshot()) }
    })
    await all.add('one')
    return { ...all, ...made[0]! }
  }

  test('of a passivating entity is persisted, and hides no later state', async () => {
    const { context, change, written, add, keep } = await one()
    context.passivate()
    change()
    await context.save()
    expect(await countIn(written(), 'one')).toBe(2)
    expect(await add('one')).toBe(3)
    expect(await countIn(await keep(), 'one')).toBe(3)
  })

  test('that is overtaken by a later one does not undo it', async () => {
    const pendingSnapshots: (() => void)[] = []
    const { context, change, written } = await one(
      (state) => new Promise((resolve) => void pendingSnapshots.push(() => resolve(state))),
    )
    const first = context.save()
    change()
    for (const save of [context.save(), first]) {
      pendingSnapshots.pop()!()
      await save
      expect(await countIn(written(), 'one')).toBe(2)
    }
  })

  test('of a passivated entity persists its last state', async () => {
    const { context, written } = await one()
    context.passivate()
    await settled()
    await context.save()
    expect(await countIn(written(), 'one')).toBe(1)
  })

  test('of a passivated entity is refused if it has changed since, or its successor has', async () => {
    const { context, change, add, keep } = await one()
    context.passivate()
    await settled()
    change()
    await expect(context.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    expect(await add('one')).toBe(2)
    await keep()
    await expect(context.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
  })

  test('is refused when the shard has stopped here', async () => {
    const { context, change, entities } = await one()
    await entities.stop()
    change()
    await expect(context.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
  })
})

describe('a slow entity', () => {
  /** Handlers block until the test releases them, except those of `quick`. */
  function slowOnes() {
    const ends = new Map<string, () => void>()
    const all = shard((id, _context, kept) => {
      const { handle, snapshot } = counter(kept)
      const end = () => new Promise<void>((resolve) => void ends.set(id, resolve))
      return {
        snapshot,
        handle: (bytes) => (id === 'quick' ? handle(bytes) : end().then(() => handle(bytes))),
      }
    })
    const step = async (act: () => void) => {
      await settled()
      act()
      // A write begins at the end of the turn in which it was asked for.
      await settled()
      await settled()
    }
    return {
      ...all,
      finish: (id: string) => step(() => ends.get(id)!()),
      pass: (ms: number) => step(() => all.clock.runFor(ms)),
    }
  }

  test('is saved after its current message, ahead of the queue', async () => {
    const { add, keep, finish, written } = slowOnes()
    for (let i = 0; i < 10; i += 1) void add('slow')
    for (const count of [1, 2]) {
      void keep()
      await finish('slow')
      expect(await countIn(written(), 'slow')).toBe(count)
    }
  })

  test('does not delay the snapshots of others, and is reported once', async () => {
    const { add, keep, pass, written, failures } = slowOnes()
    void add('slow')
    for (const count of [1, 2, 3]) {
      await add('quick')
      const kept = keep()
      await pass(INTERVAL_MS / 2)
      expect(await countIn(written(), 'quick')).toBe(count)
      await kept
    }
    await pass(UNIT_LIMITS.entityTurnMs)
    expect(failures).toHaveLength(1)
  })

  test('responds and is saved during a handoff, even beside a hung entity', async () => {
    const { add, keep, pass, finish, control, written, failures } = slowOnes()
    void add('stuck')
    const answer = add('slow').catch(String)
    await add('quick')
    control.abort()
    void keep()
    await pass(UNIT_LIMITS.turnMs - 1)
    expect(await countIn(written(), 'quick')).toBe(1)
    await finish('slow')
    expect([await answer, await countIn(written(), 'slow'), failures]).toEqual([1, 1, []])
  })

  test('answers though an earlier snapshot ends while its shard is handed over', async () => {
    const { add, keep, finish, control } = slowOnes()
    void add('first')
    void keep()
    const answer = add('second').catch(String)
    control.abort()
    const last = keep()
    await finish('first')
    await finish('second')
    expect([await answer, await countIn(await last, 'second')]).toEqual([1, 1])
  })
})

describe('with snapshotIdle false, a snapshot is taken', () => {
  function watched(kept?: Uint8Array) {
    const snapshot = vi.fn<NonNullable<Entity['snapshot']>>(() => Uint8Array.of(1))
    const all = shard(() => ({ handle: async () => {}, snapshot }), kept, undefined, false)
    const asked = async () => {
      snapshot.mockClear()
      await all.keep()
      return snapshot.mock.calls.length
    }
    return { ...all, snapshot, asked }
  }

  test('once after a message, at a handoff, and after a restore', async () => {
    const { add, asked, control, written } = watched()
    await Promise.all(['one', 'two'].map(add))
    expect([await asked(), await asked()]).toEqual([2, 0])
    await add('one')
    expect([await asked(), await asked()]).toEqual([1, 0])
    control.abort()
    expect(await asked()).toBe(2)
    const next = watched(written())
    await next.entities.ready()
    expect([await next.asked(), await next.asked()]).toEqual([2, 0])
  })

  test('again after a message that its snapshot has overtaken', async () => {
    const { add, asked } = watched()
    await add('one')
    await Promise.all([add('one'), add('one'), asked()])
    expect([await asked(), await asked()]).toEqual([1, 0])
  })

  test('again until it succeeds', async () => {
    const { add, asked, snapshot } = watched()
    await add('one')
    snapshot.mockReturnValueOnce('no bytes' as never).mockRejectedValueOnce(new Error('not now'))
    for (const count of [1, 1, 1, 0]) expect(await asked()).toBe(count)
  })
})
