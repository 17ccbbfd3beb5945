/** The entities of one shard: failure isolation, passivation and mailbox limits. */
import { describe, expect, test } from 'vitest'
import { RequestDeclined, RequestExpired } from '../../../src/messaging/failures.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import type { Entity, EntityContext, EntityFactory } from '../../../src/services/units/sharding/entity.js'
import { counter, counterOnly, settled, shard } from './shard.js'

describe('the state of a shard', () => {
  test.each([
    ['throws', () => Promise.reject(new Error('no state')), 'no state'],
    ['is no bytes', () => 'text' as unknown as Uint8Array, 'the snapshot of bad is string'],
  ])(
    'has the previous state of an entity whose snapshot %s, and the latest of the others',
    async (_, fail, why) => {
      let isBad = false
      const factory: EntityFactory = (id, _context, kept) => {
        const good = counter(kept)
        return { ...good, snapshot: () => (isBad && id === 'bad' ? fail() : good.snapshot()) }
      }
      const { keep, failures, add } = shard(factory)
      await Promise.all([add('bad'), add('good')])
      await keep()
      isBad = true
      expect(await Promise.all([add('bad'), add('good')])).toEqual([2, 2])
      const kept = await keep()
      expect(failures).toEqual([expect.stringContaining(why)])
      isBad = false
      const next = shard(factory, kept)
      await next.entities.ready()
      expect(await Promise.all([next.add('bad'), next.add('good')])).toEqual([2, 3])
    },
  )

  test('does not wait for a hung handler', async () => {
    const { keep, clock, failures, add } = shard((id, _context, kept) =>
      id === 'stuck' ? { handle: () => new Promise(() => {}) } : counter(kept),
    )
    void add('stuck')
    await add('good')
    const kept = keep()
    await settled()
    clock.runFor(UNIT_LIMITS.entityTurnMs)
    expect(await shard(counterOnly, await kept).add('good')).toBe(2)
    expect(failures).toEqual([expect.stringContaining('stuck has handled one message for')])
  })

  test('survives an entity that cannot be restored', async () => {
    const first = shard(counterOnly)
    await Promise.all([first.add('bad'), first.add('good')])
    const kept = await first.keep()
    let isBroken = true
    const { entities, failures, add, list } = shard((id, _context, state) => {
      if (isBroken && id === 'bad') throw new Error('not now')
      return counter(state)
    }, kept)
    await entities.ready()
    expect(failures).toEqual(['bad: not now'])
    expect(await list()).toEqual({ count: 2, running: ['good'], resting: ['bad'] })
    expect(await add('good')).toBe(2)
    isBroken = false
    expect(await add('bad')).toBe(2)
  })

  test('is unaffected when an entity modifies its restored bytes', async () => {
    const first = shard(counterOnly)
    await first.add('one')
    const kept = await first.keep()
    const { entities, add, keep } = shard((id, _context, state) => {
      const { handle } = counter(state)
      state?.fill(9)
      return { handle, snapshot: () => (id === 'one' ? Promise.reject(new Error('no state')) : Buffer.of(1)) }
    }, kept)
    await entities.ready()
    await add('two')
    expect(await shard(counterOnly, await keep()).add('one')).toBe(2)
  })

  test('excludes changes after the final snapshot, which are not acknowledged', async () => {
    let finish = () => {}
    const { keep, clock, control, add, entities } = shard((_id, _context, kept) => {
      const { handle, snapshot } = counter(kept)
      return {
        snapshot,
        handle: async (bytes) => {
          await new Promise<void>((resolve) => (finish = resolve))
          return handle(bytes)
        },
      }
    })
    const slow = expect(add('slow')).rejects.toThrow('is not saved')
    const waiting = expect(add('slow')).rejects.toBeInstanceOf(RequestDeclined)
    control.abort()
    const kept = keep()
    await settled()
    clock.runFor(UNIT_LIMITS.turnMs)
    await kept
    finish()
    await Promise.all([slow, waiting])
    await entities.stop()
  })
})

describe('a passivating entity', () => {
  /** Records the starts and stops of entities. */
  function witnessed(make: (context: EntityContext, kept: Uint8Array | undefined) => Entity) {
    const lifecycle: string[] = []
    const factory: EntityFactory = (id, context, kept) => {
      lifecycle.push(`${id} begins with ${kept?.[0] ?? 'nothing'}`)
      return { ...make(context, kept), stop: () => void lifecycle.push(`${id} ends`) }
    }
    return { lifecycle, factory }
  }

  test('resumes from its state after each idle timeout', async () => {
    const { lifecycle, factory } = witnessed((_context, kept) => counter(kept))
    const { entities, add, clock, list } = shard(factory, undefined, 1000)
    expect(await add('one')).toBe(1)
    clock.runFor(999)
    expect(await add('one')).toBe(2)
    await settled()
    clock.runFor(999)
    await settled()
    expect(await list()).toEqual({ count: 1, running: ['one'], resting: [] })
    clock.runFor(1)
    await settled()
    expect(await list()).toEqual({ count: 1, running: [], resting: ['one'] })
    expect(await add('one')).toBe(3)
    await settled()
    clock.runFor(1000)
    await settled()
    expect(lifecycle).toEqual(['one begins with nothing', 'one ends', 'one begins with 2', 'one ends'])
    await add('one')
    await entities.stop()
    expect([lifecycle.at(-1), clock.nextEventMs()]).toEqual(['one ends', undefined])
  })

  test('stays while it handles a message or its snapshot fails', async () => {
    let finish = () => {}
    let isBad = false
    const { lifecycle, factory } = witnessed((_context, kept) => ({
      handle: () => new Promise<void>((resolve) => (finish = resolve)),
      snapshot: () => (isBad ? Promise.reject(new Error('no state')) : counter(kept).snapshot()),
    }))
    const { ask, clock, failures } = shard(factory, undefined, 1000)
    const slow = ask('one')
    clock.runFor(5000)
    await settled()
    expect(lifecycle).toEqual(['one begins with nothing'])
    finish()
    await slow
    isBad = true
    clock.runFor(1000)
    await settled()
    expect([lifecycle.length, failures]).toEqual([1, ['one: no state']])
    isBad = false
    clock.runFor(1000)
    await settled()
    expect(lifecycle.at(-1)).toBe('one ends')
  })

  test('is not kept alive by periodic snapshots', async () => {
    const { lifecycle, factory } = witnessed((_context, kept) => {
      const { handle, snapshot } = counter(kept)
      return { handle, snapshot: async () => snapshot() }
    })
    const { add, clock, keep } = shard(factory, undefined, 1000)
    await add('one')
    for (let i = 0; i < 4; i += 1) {
      await settled()
      clock.runFor(250)
      await keep()
    }
    await settled()
    expect(lifecycle.at(-1)).toBe('one ends')
  })

  test('finishes its current message, and leaves queued ones to the next instance', async () => {
    const { lifecycle, factory } = witnessed((context, kept) => {
      const { handle, snapshot } = counter(kept)
      return {
        snapshot,
        handle: (bytes) => {
          context.passivate()
          context.passivate()
          return handle(bytes)
        },
      }
    })
    const { add } = shard(factory)
    expect(await Promise.all([add('one'), add('one')])).toEqual([1, 2])
    await settled()
    expect(lifecycle).toEqual(['one begins with nothing', 'one ends', 'one begins with 1', 'one ends'])
  })

  test('with a null snapshot is not restored', async () => {
    const { lifecycle, factory } = witnessed((_context, kept) => {
      const { handle, snapshot } = counter(kept)
      return { handle, snapshot: () => (snapshot()[0] === 2 ? null : snapshot()) }
    })
    const { add, keep, list } = shard(factory)
    await Promise.all([add('one'), add('two')])
    const before = await keep()
    expect(await add('one')).toBe(2)
    const after = await keep()
    await settled()
    expect(await list()).toEqual({ count: 1, running: ['two'], resting: [] })
    expect(lifecycle.at(-1)).toBe('one ends')
    expect(await add('one')).toBe(1)
    for (const [kept, ids] of [
      [before, ['one', 'two']],
      [after, ['two']],
    ] as const) {
      const next = shard(factory, kept)
      await next.entities.ready()
      expect((await next.list()).running.sort()).toEqual(ids)
    }
  })

  test('stays passive after a restart, while running entities resume', async () => {
    const { lifecycle, factory } = witnessed((context, kept) => {
      const { handle, snapshot } = counter(kept)
      return {
        snapshot,
        handle: (bytes) => {
          if (kept === undefined) context.passivate()
          return handle(bytes)
        },
      }
    })
    const { add, keep } = shard(factory)
    await Promise.all(['a', 'b', 'c'].map(add))
    await settled()
    expect(await add('b')).toBe(2)
    const kept = await keep()
    lifecycle.length = 0
    const next = shard(factory, kept)
    await next.entities.ready()
    expect(lifecycle).toEqual(['b begins with 2'])
    expect(await next.list()).toEqual({ count: 3, running: ['b'], resting: ['a', 'c'] })
    expect(await next.keep()).toEqual(kept)
    expect(await Promise.all(['a', 'b', 'c'].map(next.add))).toEqual([2, 3, 2])
  })

  test('without state leaves no entry', async () => {
    const { add, clock, list, written, keep } = shard(() => ({ handle: () => {} }), undefined, 10)
    for (let round = 0; round < 2; round += 1) {
      await Promise.all(Array.from({ length: 1000 }, (_, i) => add(`${i}`)))
      await settled()
      clock.runFor(10)
      await settled()
      expect(await list()).toEqual({ count: 0, running: [], resting: [] })
    }
    await keep()
    expect(written()).toHaveLength(0)
  })
})

test('a change is saved before the response, with the last state of the other entities', async () => {
  const { add, written } = shard((id, context, kept) => {
    const { handle, snapshot } = counter(kept)
    return {
      snapshot,
      handle: async (bytes) => {
        const answer = handle(bytes)
        if (id === 'careful') await context.save()
        return answer
      },
    }
  })
  for (const count of [1, 2]) {
    expect(await add('careful')).toBe(count)
    expect(await shard(counterOnly, written()).add('careful')).toBe(count + 1)
  }
})

describe('too many messages for one entity', () => {
  const { mailboxMessagesMax } = UNIT_LIMITS
  function stuck() {
    const finish: (() => void)[] = []
    const handled: string[] = []
    const made = shard((id) => ({
      handle: () => {
        handled.push(id)
        return id === 'slow' ? new Promise<void>((resolve) => void finish.push(resolve)) : undefined
      },
    }))
    return { ...made, finish, handled }
  }

  test('are declined until some are handled, without affecting other entities', async () => {
    const { ask, finish, handled } = stuck()
    const waiting = Array.from({ length: 1 + mailboxMessagesMax }, () => ask('slow'))
    await expect(ask('slow')).rejects.toThrow('mailbox is full')
    await expect(ask('slow')).rejects.toBeInstanceOf(RequestDeclined)
    await ask('other')
    finish.shift()!()
    await waiting[0]
    await settled()
    const last = ask('slow')
    await expect(ask('slow')).rejects.toBeInstanceOf(RequestDeclined)
    for (let left = mailboxMessagesMax; left >= 0; left -= 1) {
      await settled()
      finish.shift()!()
    }
    await last
    expect(handled.filter((id) => id === 'slow')).toHaveLength(2 + mailboxMessagesMax)
  })

  test('are dropped when their callers stop waiting, which frees capacity', async () => {
    const { ask, finish, handled } = stuck()
    let isLate = false
    const refuseLate = () => {
      if (isLate) throw new RequestExpired('slow', 1)
    }
    const first = ask('slow')
    const crowd = Array.from({ length: mailboxMessagesMax }, () => ask('slow', refuseLate))
    const ends = Promise.allSettled(crowd)
    isLate = true
    const fresh = ask('slow')
    expect((await ends).filter(({ status }) => status === 'rejected')).toHaveLength(mailboxMessagesMax)
    for (const message of [first, fresh]) {
      finish.shift()!()
      await message
      await settled()
    }
    expect(handled).toEqual(['slow', 'slow'])
  })
})

test('a paged listing has each entity once', async () => {
  const { add, list } = shard(counterOnly)
  const ids = Array.from({ length: 300 }, (_, i) => `${i}`)
  await Promise.all(ids.map(add))
  const parts = await Promise.all([0, 1, 2, 3].map((part) => list(part, 4)))
  for (const { running } of parts) expect(running.length).toBeGreaterThan(30)
  expect(parts.flatMap(({ running }) => running).sort()).toEqual(ids.sort())
})

test('rejects a factory without a result, and an entity of another shard', async () => {
  const { add } = shard((id) => (id === 'nothing' ? (undefined as unknown as Entity) : counter(undefined)))
  await expect(add('nothing')).rejects.toThrow('with a method handle')
  await expect(add('elsewhere')).rejects.toThrow('the same number of shards')
})
