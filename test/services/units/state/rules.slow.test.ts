/** The rules of docs/guides/state.md, one situation at a time. */
import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { json, jsonCodec, type StatefulEntityContext } from '../../../../src/node/index.js'
import { app, type Handler, KINDS, type Options, type State, set } from './app.js'

const FENCED = { code: 'ERR_SKEIN_FENCED' }
const increment: Handler = (state) => ++state.n
const failAfter =
  (change: Handler): Handler =>
  (state, context) => {
    change(state, context)
    throw new Error('refused')
  }
/** Writes JSON without metadata, as 0.4.0 and hand-written snapshots do. */
const bareJson = { ...jsonCodec(), name: 'bare' }

describe.each(KINDS)('only user code changes stored state (%s)', (kind) => {
  it('a release with a narrower schema reads without writing, and its write keeps the other fields', async () => {
    const { call, read, deploy, stored, test, events } = await app({ state: { n: 0 } }, kind)
    await call(set({ note: 'kept' }))
    await deploy({ state: { n: 0 }, schema: z.object({ n: z.number() }), intervalMs: 100 })
    await call((_, context) => context.save())
    await test.advance(300)
    expect([await read(), json((await stored())!), events]).toEqual([{ n: 0 }, { n: 0, note: 'kept' }, []])
    await call(increment)
    expect(json((await stored())!)).toEqual({ n: 1, note: 'kept' })
  })

  it("each claim writes once before it responds, but an entity's untouched initial object is not kept", async () => {
    const { call, read, deploy, snapshot } = await app({ state: { n: 0 } }, kind)
    for (const id of ['anna', 'ben']) await call(() => {}, id)
    expect((await snapshot())?.version).toBe(1)
    await deploy({ state: { n: 7 } })
    expect([await read(), (await snapshot())?.version]).toEqual([{ n: kind === 'sharded' ? 7 : 0 }, 2])
  })

  it('a default that differs at each load is stored before a response shows it', async () => {
    let ids = 0
    const next = { state: {}, schema: z.object({ n: z.number(), id: z.number().default(() => ++ids) }) }
    const { call, read, deploy, stored, test } = await app({ state: { n: 0 } }, kind)
    await call(increment)
    await deploy({ ...next, intervalMs: 100 })
    await test.advance(3000)
    expect(json((await stored())!)).toEqual({ n: 1 })
    const shown = await read()
    await deploy(next)
    expect(await read()).toEqual(shown)
  })

  it('the result of a function is kept', async () => {
    let calls = 0
    const { call, read, deploy } = await app({ state: () => ({ n: ++calls }) }, kind)
    await call(() => {})
    await deploy()
    expect(await read()).toEqual({ n: 1 })
  })
})

describe('an acknowledged write loads back', () => {
  class Money {
    cents = 1
    format() {}
  }
  const shaped = (v: z.ZodType): Options => ({ schema: z.object({ v }) })
  const onlyA = z.object({ a: z.number() })

  it.each<[string, unknown, unknown, Options]>([
    ['Map in v', {}, new Map([[1, 2]]), {}],
    ['Infinity in v', null, Infinity, shaped(z.any())],
    ['undefined in v.0', [null], [undefined], {}],
    ['v: ', 0, 1n, {}],
    ['Date in v', 0, new Date(), shaped(z.any().transform(Number))],
    ['Money in v', {}, new Money(), { encoding: 'structured' }],
    ['field v.0.b', [], [{ a: 1, b: 2 }], shaped(z.array(onlyA))],
    ['field v.1.b', [], [{ a: 0 }, { a: 1, b: 2 }], shaped(z.array(onlyA).transform((all) => all.slice(-1)))],
    ['field v,', { a: 1 }, { a: 'one' }, shaped(onlyA.optional().catch(undefined))],
    ['field v.b', { a: 1 }, { a: 1, b: 2 }, shaped(onlyA.refine(async () => true))],
    [
      'field v.0.b',
      new Set(),
      new Set([{ a: 1, b: 2 }]),
      { ...shaped(z.set(onlyA)), encoding: 'structured' },
    ],
    [
      'v.b, which its codec',
      {},
      { b: 2 },
      { schema: { ...bareJson, encode: () => Buffer.from('{"v":{}}') } },
    ],
  ])('or is refused: %s', async (words, initial, v, options) => {
    const { call, read } = await app({ state: { v: initial }, ...options })
    await expect(call(set({ v }))).rejects.toThrow(words)
    expect(await read()).toEqual({ v: initial })
  })

  it('through defaults and transforms', async () => {
    const schema = z.object({
      name: z.string().trim(),
      at: z.coerce.date().optional(),
      sorted: z
        .array(z.any())
        .transform((all) => all.sort((a, b) => a.n - b.n))
        .default([]),
    })
    const { call, read, deploy } = await app({ state: { name: '' }, schema })
    await call(set({ name: ' a ', at: new Date(7), sorted: [{ n: 2, x: 1 }, { n: 1 }], absent: undefined }))
    await deploy()
    expect(await read()).toEqual({ name: 'a', at: new Date(7), sorted: [{ n: 1 }, { n: 2, x: 1 }] })
  })

  const tasks = z.array(z.object({ due: z.coerce.date().nullable(), done: z.boolean().optional() }))
  const [open, dated] = [{ due: null }, { due: new Date(7) }]
  it.each<[string, z.ZodType, unknown, unknown]>([
    [
      'sorts dates',
      tasks.transform((all) => all.sort((a, b) => +a.due! - +b.due!)),
      [dated, open],
      [open, dated],
    ],
    [
      'filters',
      tasks.transform((all) => all.filter(({ done }) => !done)),
      [open, { ...open, done: true }],
      [open],
    ],
    ['removes blanks', z.string().transform((text) => text.trim() || undefined), ' ', undefined],
  ])('through a transform that %s', async (_, schema, v, loaded) => {
    const { call, read, deploy } = await app({ state: {}, ...shaped(schema.optional()) })
    await call(set({ v }))
    await deploy()
    expect(await read()).toEqual({ v: loaded })
  })

  class Bag {
    constructor(readonly list: string[]) {}
  }
  const bag = z.object({ list: z.array(z.string()) }).transform(({ list }) => new Bag(list))
  const shared = { list: [] }
  it.each<[string, Options]>([
    ['a default', { state: {}, schema: z.object({ v: z.any().default(shared) }) }],
    ['a class in a default', { state: {}, ...shaped(bag.default(new Bag([]))) }],
    ['an added field', { state: { v: shared } }],
    ['migrate', { state: {}, version: 1, migrate: () => ({ v: shared }) }],
    ['a function', { state: () => ({ v: shared }) }],
  ])('and instances share no object of %s', async (source, options) => {
    const { call, deploy } = await app({ state: {} })
    if (source !== 'a function') for (const id of ['anna', 'ben']) await call(set({ n: 1 }), id)
    await deploy(options)
    for (const id of ['anna', 'ben']) expect(await call(({ v }) => v.list.push(id), id)).toBe(1)
  })
})

describe('state can evolve', () => {
  it.each(['json', 'structured'] as const)(
    'an added field appears, and a deleted one does not (%s)',
    async (encoding) => {
      const { call, read, deploy } = await app({ state: { n: 0, größe: 1 }, encoding })
      await call((state) => delete state.größe)
      await deploy({ state: { n: 0, größe: 1, log: [] }, encoding })
      expect(await read()).toEqual({ n: 0, log: [] })
    },
  )

  it('a default of the schema takes precedence over the initial value', async () => {
    const { call, read, deploy } = await app({ state: {} })
    await call(set({ n: 1 }))
    const schema = z.object({ n: z.number(), plan: z.string().default('old'), unit: z.string() })
    await deploy({ state: { n: 0, plan: 'new', unit: 'kg' }, schema })
    expect(await read()).toEqual({ n: 1, plan: 'old', unit: 'kg' })
  })

  it('save() stores a field that the schema has renamed', async () => {
    const { call, deploy, stored } = await app({ state: { n: 0 } })
    await call(increment)
    await deploy({ state: {}, schema: z.any().transform(({ n, count }) => ({ count: count ?? n })) })
    await call((_, context) => context.save())
    expect(json((await stored())!)).toMatchObject({ count: 1 })
  })

  it('a migration is stored by the next save, and older code then refuses the state', async () => {
    const { call, read, deploy } = await app({ state: { n: 0 } })
    const next: Options = { state: {}, version: 2, migrate: async ({ n }, from) => ({ count: n, from }) }
    await call(increment)
    await deploy({ ...next, migrate: () => undefined as never })
    await expect(read()).rejects.toThrow('from version 0 to 2: it must return the new state')
    await deploy(next)
    await call((_, context) => context.save())
    await deploy()
    await expect(call(increment)).rejects.toThrow('has version 2, but this node declares version 0')
    await deploy(next)
    expect(await read()).toEqual({ count: 1, from: 0 })
  })
})

describe('an error is a response too', () => {
  it.each([false, true])('with undoOnError %s', async (undoOnError) => {
    const { call, read, deploy } = await app({ state: { n: 0 }, undoOnError })
    await expect(call(failAfter(increment))).rejects.toThrow('refused')
    await deploy()
    expect(await read()).toEqual({ n: undoOnError ? 0 : 1 })
  })

  it.each([true, false])(
    'an undo covers alarms and deletion, but no earlier message (autoSave %s)',
    async (autoSave) => {
      const { call } = await app({ state: { n: 0 }, undoOnError: true, autoSave, alarm() {} })
      await call(increment)
      await expect(call(failAfter((_, context) => context.setAlarm({ afterMs: 9000 })))).rejects.toThrow()
      await expect(call(failAfter((_, context) => context.delete()))).rejects.toThrow()
      expect(await call(({ n }, context) => [n, context.getAlarm()])).toEqual([1, null])
    },
  )
})

describe('a context belongs to one instance', () => {
  it('and cannot act on the next one', async () => {
    const instances: [State, StatefulEntityContext][] = []
    const { call, read, events } = await app({ state: { n: 0 }, start: (...given) => instances.push(given) })
    await call((_, context) => context.passivate())
    const [state, context] = instances[0]!
    state.n = 9
    await expect(context.save()).rejects.toMatchObject(FENCED)
    await call(increment)
    context.delete()
    await expect(context.save()).rejects.toMatchObject(FENCED)
    expect([await read(), instances.length, events]).toEqual([
      { n: 1 },
      2,
      [expect.stringContaining('has stopped')],
    ])
  })

  it.each(['start', 'stop'])('and saves within %s', async (hook) => {
    let isSaved = false
    const save: Handler = async (state, context) => {
      state.n += 1
      isSaved = (await context.save()) !== undefined
    }
    const { call, read, deploy, test } = await app({ state: { n: 0 }, [hook]: save })
    await call((_, context) => context.passivate())
    await test.advanceUntil(() => isSaved)
    await deploy({ state: {} })
    expect(await read()).toEqual({ n: 1 })
  })
})

describe('responses wait for the save, and the next message does not', () => {
  it.each(KINDS)('so messages share a write (%s)', async (kind) => {
    const { begin, call, snapshot, test } = await app({ state: { n: 0 } }, kind)
    await call(increment)
    test.failDisk(test.nodes[0], 'hung')
    const [handler, answered] = [vi.fn(increment), [] as number[]]
    const calls = Array.from({ length: 20 }, (_, i) =>
      begin(i % 2 ? undefined : handler).then(() => answered.push(i)),
    )
    await test.advance(100)
    expect([handler.mock.calls.length, answered]).toEqual([10, []])
    test.repairDisk(test.nodes[0])
    await test.advanceUntil(Promise.all(calls))
    expect(answered).toEqual([...calls.keys()])
    expect((await snapshot())?.version).toBeLessThanOrEqual(3)
  })

  it.each(['json', 'structured'] as const)(
    'a read-only handler neither sees nor makes an unsaved change (%s)',
    async (encoding) => {
      const states: State[] = []
      const schema = z.any().refine(async () => true)
      const { call, callReadOnly, read } = await app({
        state: { list: [] },
        encoding,
        schema,
        start: (state) => states.push(state),
      })
      await expect(callReadOnly(({ list }) => list.push(1))).rejects.toThrow('not extensible')
      states[0].list.push(2)
      expect(await read()).toEqual({ list: [] })
      await call(() => {})
      expect(await read()).toEqual({ list: [2] })
    },
  )

  it('a read-only handler cannot modify a map or a set', async () => {
    const state = { map: new Map([[1, 2]]), set: new Set([1]) }
    const { callReadOnly, read } = await app({ state, encoding: 'structured' })
    await expect(callReadOnly(({ map }) => map.set(3, 4))).rejects.toThrow('readOnly')
    await expect(callReadOnly((given) => given.set.clear())).rejects.toThrow('readOnly')
    expect(await read()).toEqual(state)
  })

  it('a handler may reuse the buffer of its response', async () => {
    const buffer = new Uint8Array(1)
    const { test } = await app({ state: { n: 0 }, handle: (state) => buffer.fill(++state.n) }, 'singleton')
    const next = async () => (await test.nodes[0].unit('app').request(''))[0]
    await test.advanceUntil(next())
    expect(await test.advanceUntil(Promise.all([next(), next(), next()]))).toEqual([2, 3, 4])
  })

  it('each periodic snapshot includes a thousand small idle entities', async () => {
    const states: State[] = []
    const start = (state: State) => states.push(state)
    const { begin, deploy, test } = await app({ state: { n: 0 }, intervalMs: 1000, start })
    const callAll = (handler?: Handler) =>
      test.advanceUntil(Promise.all(Array.from({ length: 1000 }, (_, i) => begin(handler, `${i}`))))
    await callAll(increment)
    await test.advance(1500)
    for (const state of states) state.n = 7
    await test.advance(1100)
    await deploy()
    expect((await callAll()).filter((state: State) => state.n !== 7).length).toBe(0)
  })

  it('neither reads nor most idle entities are serialized, and a timer still loses nothing', async () => {
    const [encode, states] = [vi.fn(bareJson.encode), [] as State[]]
    const options: Options = {
      state: { n: 0, text: 'x'.repeat(4096) },
      schema: { ...bareJson, encode },
      intervalMs: 1000,
    }
    const { begin, read, stored, test } = await app({ ...options, start: (state) => states.push(state) })
    await test.advanceUntil(Promise.all(Array.from({ length: 700 }, (_, i) => begin(increment, `${i}`))))
    await test.advance(1500)
    encode.mockClear()
    await read('0')
    expect(encode).not.toHaveBeenCalled()
    await test.advance(1000)
    expect(encode.mock.calls.length).toBeLessThan(300)
    for (const waitMs of [3000, 1000, 1001]) {
      states[0].n = waitMs
      await test.advance(waitMs)
      expect(json((await stored('0'))!)).toMatchObject({ n: waitMs })
    }
  })
})
