/** The public API of entities and hosted units, and their building blocks. */
import { describe, expect, test, vi } from 'vitest'
import { InvalidOptionError } from '../../../src/base/options/invalid-option.js'
import { withTimeout } from '../../../src/base/time/with-timeout.js'
import { RequestDeclined } from '../../../src/messaging/failures.js'
import {
  fencingToken,
  firstFence,
  restartFence,
  termAt,
} from '../../../src/services/units/allocation/fencing-token.js'
import { Mailbox } from '../../../src/services/units/delivery/mailbox.js'
import { readEntityMessage, shardQuery } from '../../../src/services/units/delivery/protocol.js'
import type { Unit } from '../../../src/services/units/delivery/unit.js'
import { host } from '../../../src/services/units/host.js'
import { decodeAllocation } from '../../../src/services/units/io/codec.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import type { Entity, EntityContext, EntityFactory } from '../../../src/services/units/sharding/entity.js'
import { answerQuery, entityList } from '../../../src/services/units/sharding/entity-list.js'
import { EntityStates } from '../../../src/services/units/sharding/entity-states.js'
import type { ShardedOptions } from '../../../src/services/units/sharding/ports.js'
import type { UnitSender } from '../../../src/services/units/sharding/proxy.js'
import { IdleTracker } from '../../../src/services/units/sharding/shard.js'
import { sharded } from '../../../src/services/units/sharding/sharded.js'
import { singleton } from '../../../src/services/units/singleton.js'
import { entityHead } from './heads.js'
import { gate, lower, outcome, ScriptedNode, settled } from './scripted-node.js'
import { working } from './scripted-service.js'
import { statesIn } from './shard.js'

const boom = new Error('boom')
const fail = () => Promise.reject(boom)
const nothing = () => {}
const ONE = Uint8Array.of(1)
const KEPT = { create: () => 0, restore: () => 0, snapshot: () => ONE }

async function carts(
  make: (context: EntityContext, id: string) => Partial<Entity> | Promise<Entity>,
  options: Partial<ShardedOptions> = {},
) {
  const made = working()
  const post = {
    unit: (name: string) => ({ name, send: nothing, request: (bytes: Uint8Array) => made.ask(name, bytes) }),
    shard: (shard: string) => (name: string) => ({
      name,
      send: nothing,
      request: () => made.ask(shard, entityHead(name)),
    }),
  }
  const contexts: EntityContext[] = []
  const factory: EntityFactory = async (id, context) => {
    contexts.push(context)
    return { handle: nothing, ...(await make(context, id)) }
  }
  const group = sharded(made.work, post as unknown as UnitSender, 'carts', {
    factory,
    shards: 1,
    remember: true,
    autoSave: false,
    ...options,
  })
  await settled()
  const increment = (id = 'x') => group.entity(id).request(ONE)
  return { ...made, group, contexts, increment, shard: made.work.supervisor('carts#0')! }
}

describe('entities', () => {
  test('are all stopped after their messages, whatever one throws, and leave no timer', async () => {
    const [slow, stop] = [gate(), vi.fn(fail)]
    const { node, group, increment } = await carts(
      (_, id) => ({ stop, handle: () => (id === 'slow' ? slow.passed : undefined) }),
      { remember: false, passivateAfterMs: 1000 },
    )
    await increment()
    const [first, second] = [increment('slow'), increment('slow')]
    await settled()
    expect(await outcome(Promise.resolve(group[Symbol.asyncDispose]()))).toBe('pending')
    await node.pass(UNIT_LIMITS.drainMs)
    expect(stop).not.toHaveBeenCalled()
    slow.open()
    expect(await Promise.all([first, second].map(outcome))).toEqual([undefined, expect.any(RequestDeclined)])
    await settled()
    expect([stop.mock.calls.length, node.waitMs, node.warnings]).toEqual([2, undefined, []])
  })

  test('that are remembered give no answer after their shard was lost', async () => {
    const slow = gate()
    const { shard, increment } = await carts(() => ({ handle: () => slow.passed }))
    const answer = increment()
    await settled()
    shard.stop('fenced')
    await settled()
    slow.open()
    await expect(answer).rejects.toMatchObject({
      topic: 'skein:unit/carts#0/x',
      message: expect.stringContaining('not saved'),
    })
  })

  test('that are not remembered are never asked for their state', async () => {
    const snapshot = vi.fn(() => ONE)
    const { shard, group, increment, contexts } = await carts(() => ({ snapshot }), { remember: false })
    await increment()
    await expect(contexts[0]?.save()).rejects.toThrow('can store nothing')
    expect(await shard.save()).toBeUndefined()
    contexts[0]?.passivate()
    await settled()
    expect([await group.entities().count(), snapshot.mock.calls]).toEqual([0, []])
  })

  test('that are starting are not counted or saved, and skip expired messages', async () => {
    const [made, handle, refuseLate] = [gate<Entity>(), vi.fn(), vi.fn()]
    const { shard, group, contexts, store } = await carts(() => made.passed)
    const answer = shard.handle(entityHead('x'), refuseLate)
    await expect(contexts[0]?.save()).rejects.toThrow('can store nothing')
    expect([await group.entities().count(), store.kept]).toEqual([0, []])
    const listed = await shard.handle(shardQuery('{"part":0,"parts":1}'))
    expect(JSON.parse(`${listed}`).running).toEqual([])
    refuseLate.mockImplementation(() => {
      throw new RequestDeclined()
    })
    made.open({ handle })
    await expect(answer).rejects.toBeInstanceOf(RequestDeclined)
    expect(handle).not.toHaveBeenCalled()
  })

  test('are idle from their last message, and passivate once', async () => {
    const stop = vi.fn(fail)
    const { node, increment, failures, contexts } = await carts(() => ({ stop }), { passivateAfterMs: 1000 })
    for (const _ of [1, 2]) {
      await increment()
      await node.pass(999)
    }
    expect(stop).not.toHaveBeenCalled()
    await node.pass(1)
    expect(stop).toHaveBeenCalledOnce()
    contexts[0]?.passivate()
    await settled()
    expect(failures()).toEqual([{ type: 'unitFailed', unit: 'carts#0/x', error: boom }])
  })

  test('may call passivate in their factory', async () => {
    const { increment, contexts, group } = await carts(({ passivate }) => {
      passivate()
      return { snapshot: () => ONE }
    })
    await Promise.all([increment(), increment()])
    await settled()
    expect([contexts.length, await group.entities().count()]).toEqual([2, 1])
  })

  test('with a slow snapshot are asked once, and get no message meanwhile', async () => {
    const state = gate<Uint8Array>()
    const snapshot = vi.fn(() => state.passed)
    const { shard, increment, store } = await carts(() => ({ snapshot }))
    await increment()
    const saved = shard.save()
    expect(await outcome(increment())).toBe('pending')
    state.open(ONE)
    expect([await saved, snapshot.mock.calls.length, statesIn(store.kept[0]).of('x')?.[0]]).toEqual([1, 1, 1])
  })

  test('have names of up to 256 bytes', async () => {
    const { increment } = await carts(() => ({}))
    await increment('é'.repeat(128))
    expect(() => increment('x'.repeat(257))).toThrow(InvalidOptionError)
    for (const bytes of [entityHead(''), entityHead('x'.repeat(257)), entityHead('xy').subarray(0, 3)])
      expect(() => readEntityMessage(bytes)).toThrow('names no entity')
  })

  test('hash to the same shard as in earlier releases', async () => {
    const { group, increment, contexts, ask } = await carts(() => ({}), { shards: undefined })
    await increment('a')
    expect([group.shardsHere, contexts[0]?.name]).toEqual([64, `carts#${0xe40c292c % 64}`])
    await expect(ask('carts#0', entityHead('a'))).rejects.toThrow('another shard')
  })

  test.each<object>([
    { shards: 0 },
    { shards: 4097 },
    { intervalMs: 9 },
    { intervalMs: 86_400_001 },
    { passivateAfterMs: 0 },
    { passivateAfterMs: 2 ** 31 },
    { remember: 1 },
    { factory: 1 },
    { other: 1 },
  ])('are refused with %j', async (options) => {
    await expect(carts(() => ({}), options)).rejects.toThrow(InvalidOptionError)
  })
})

describe('a list of entities', () => {
  type Request = (bytes: Uint8Array, options?: object) => Promise<Uint8Array>
  const listOf = (request: Request) =>
    entityList(['carts#0'], (name) => ({ name, request: request as Unit['request'], send: nothing }))
  test('uses bounded, idempotent pages', async () => {
    lower(UNIT_LIMITS, { entitiesListed: 4 })
    const all = Array.from({ length: 9 }, (_, at) => ({ id: `${at} cart`, isRunning: at < 5 }))
    const request = vi.fn<Request>(async (bytes) => answerQuery(bytes.subarray(2), all, 9))
    const found = []
    for await (const one of listOf(request)) found.push(one)
    expect(found.sort((a, b) => a.id.localeCompare(b.id))).toEqual(all)
    expect(request.mock.calls.map(([, options]) => options)).toEqual(Array(4).fill({ idempotent: true }))
  })

  test.each(['count', 'running', 'resting'])('is refused without %s', async (key) => {
    const answer = Buffer.from(JSON.stringify({ count: 0, running: [], resting: [], [key]: null }))
    await expect(listOf(async () => answer).count()).rejects.toMatchObject({ code: 'ERR_SKEIN_REMOTE_ERROR' })
  })
})

describe('the states of entities', () => {
  test('change their revision exactly when they change', () => {
    const states = new EntityStates()
    const steps = [
      ['wake', ONE, true],
      ['wake', ONE, false],
      ['record', undefined, false],
      ['record', ONE, true],
      ['record', ONE, false],
      ['record', undefined, true],
      ['passivate', undefined, true],
      ['passivate', undefined, false],
      ['record', undefined, true],
      ['passivate', ONE, true],
      ['passivate', Uint8Array.of(2), true],
      ['wake', ONE, true],
    ] as const
    for (const [at, [method, state, isChange]] of steps.entries()) {
      const { revision } = states
      states[method]('x', state)
      expect(states.revision !== revision, `step ${at}`).toBe(isChange)
    }
    expect([states.of('x'), states.restingCount]).toEqual([Uint8Array.of(2), 0])
  })

  test('are copied when they are recorded', async () => {
    const [states, bytes] = [new EntityStates(), Uint8Array.of(7)]
    states.wake('none')
    states.record('empty', Uint8Array.of())
    states.record('é', bytes)
    for (const id of 'xy') states.passivate(id, bytes)
    bytes.fill(0)
    const read = statesIn(await states.checkpoint().bytes())
    expect([...read.running].map((id) => read.of(id)?.join())).toEqual([undefined, '', '7'])
    expect([...read.resting].map((id) => id + read.of(id)?.join())).toEqual(['x7', 'y7'])
  })
})

describe('a hosted unit', () => {
  test.each<object>([
    ...['create', 'snapshot', 'restore', 'run', 'handle', 'stop', 'other'].map((key) => ({ [key]: 1 })),
    { intervalMs: 9 },
    { intervalMs: 86_400_001 },
    ...[{ afterMs: -1 }, { handBack: 1 }, { other: 1 }].map((standBy) => ({ standBy })),
  ])('is refused with %j', (wrong) => {
    expect(() => host(working().work, 'job', { ...KEPT, ...wrong })).toThrow(InvalidOptionError)
  })

  test.each([
    [undefined, undefined],
    [true, { afterMs: 10_000, handsBack: true }],
    [
      { afterMs: 0, handBack: false },
      { afterMs: 0, handsBack: false },
    ],
  ])('with standBy %j is offered as %j', (given, standBy) => {
    const { work, node } = working('ab', 'b')
    host(work, 'job', { ...KEPT, standBy: given })
    expect(() => singleton(work, 'one', 1 as never)).toThrow(InvalidOptionError)
    singleton(work, 'one', nothing)
    expect(decodeAllocation(node.calls.at(-1)!.bytes)).toMatchObject({
      offers: [{ placement: 'home', standBy }, { placement: 'oldest' }],
    })
  })

  test('may be a class instance, and may modify the bytes that it is restored from', async () => {
    class Job {
      readonly log: string[] = []
      readonly intervalMs = 10
      create = () => ONE
      restore = (bytes: Uint8Array) => bytes
      snapshot = (state: Uint8Array) => state
      async run(state: Uint8Array) {
        this.log.push(`run ${state}`)
      }
      handle(state: Uint8Array) {
        this.log.push(`handle ${state.fill(8)}`)
      }
      stop(state: Uint8Array) {
        this.log.push(`stop ${state}`)
      }
    }
    const { work, node, store, ask } = working()
    const options = new Job()
    store.kept.push(Uint8Array.of(7))
    const job = host(work, 'job', options)
    await node.pass(10)
    await ask('job')
    await node.pass(10)
    expect(store.kept.join()).toBe('7,8')
    await job[Symbol.asyncDispose]()
    expect(options.log).toEqual(['run 7', 'handle 8', 'stop 8'])
    expect(await job.save({ receipt: false } as never)).toBeUndefined()
  })
})

describe('a mailbox', () => {
  test.each([
    [[4, 6], 1],
    [[1, 1, 1], 0],
    [[11], 0],
  ])('queues %j bytes and repeatedly rejects %i more', async (sizes, more) => {
    lower(UNIT_LIMITS, { mailboxMessagesMax: 3, mailboxBytesMax: 10 })
    const mailbox = new Mailbox()
    for (const _ of [1, 2, 3]) {
      const turns = [mailbox.turn(fail).catch(nothing), mailbox.turn(nothing)]
      const taken = sizes.map((bytes) => mailbox.message(bytes, nothing, nothing))
      await expect(mailbox.message(more, nothing, nothing)).rejects.toBeInstanceOf(RequestDeclined)
      await Promise.all([...turns, ...taken])
      expect(mailbox.isIdle).toBe(true)
    }
  })

  test('drops expired messages when it is full or when they reach the front', async () => {
    lower(UNIT_LIMITS, { mailboxBytesMax: 10 })
    const mailbox = new Mailbox()
    const late = () => {
      throw boom
    }
    const all = [nothing, late, nothing, late].map(async (refuseLate, at) =>
      mailbox.message(5, refuseLate, async () => at),
    )
    expect(await Promise.all(all.map(outcome))).toEqual([0, boom, 2, boom])
  })
})

test('idle entries expire once each on one timer, and never after the end', () => {
  const { clock } = new ScriptedNode()
  const due: string[] = []
  const idle = new IdleTracker<string>(clock, 100, (one) => due.push(`${one} ${clock.nowMs()}`))
  for (const [one, ms] of [
    ['x', 1],
    ['y', 49],
    ['x', 150],
    ['x', 50],
    ['y', 60],
    ['z', 0],
  ] as const) {
    idle.add(one)
    clock.runFor(ms)
  }
  idle.end()
  expect([due, clock.nextEventMs()]).toEqual([['x 100', 'y 101', 'x 300'], undefined])
  const over = new IdleTracker(clock, 100, nothing)
  over.end()
  over.add('x')
  expect(clock.nextEventMs()).toBeUndefined()
})

test.each([fail, settled])('a task that ends in time leaves no timer (%#)', async (task) => {
  const { clock } = new ScriptedNode()
  await withTimeout(task(), clock, 100, () => boom).catch(nothing)
  expect(clock.nextEventMs()).toBeUndefined()
})

test('the fields of a fencing token do not overflow', () => {
  expect([fencingToken(1, 256), fencingToken(2 ** 40, 0), restartFence(255), firstFence(256, 256)]).toEqual([
    fencingToken(1, 255),
    2 ** 48 - 2 ** 16,
    255,
    512,
  ])
  expect([-500, 1500, 2 ** 50].map(termAt)).toEqual([
    { number: 0, assignmentNumbers: 0 },
    { number: 1, assignmentNumbers: 64 },
    { number: 2 ** 32 - 2 ** 24, assignmentNumbers: 0 },
  ])
})
