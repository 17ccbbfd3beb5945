/** What a release that changes the declaration does to stored states. */
import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { json, jsonCodec } from '../../../../src/node/index.js'
import { writeRecord } from '../../../../src/services/units/state/stored-record.js'
import { app, type Handler, type Options, type State, set } from './app.js'

describe.each([
  ['an object', 'sharded', (initial: object) => initial],
  ['a function', 'sharded', (initial: object) => () => initial],
  ['a function of a singleton', 'singleton', (initial: object) => () => initial],
] as const)('with %s', (_, kind, state) => {
  it('an added field appears, and a deleted or dynamic one is left alone', async () => {
    const limits = { monthly: 9, trial: true }
    const { call, read, deploy } = await app({ state: state({ limits, stock: {}, coupon: 'new' }) }, kind)
    await call((account) => {
      delete account.limits.trial
      delete account.coupon
      Object.assign(account, { note: 'optional', stock: { pear: 1 } })
    })
    await deploy({
      state: state({ limits: { ...limits, daily: { cents: 1 } }, stock: {}, coupon: 'new', log: [] }),
    })
    const expected = {
      limits: typeof state({}) === 'function' ? { monthly: 9 } : { monthly: 9, daily: { cents: 1 } },
      stock: { pear: 1 },
      note: 'optional',
      log: [],
    }
    expect(await read()).toEqual(expected)
  })

  it('a rename that the schema refuses is repaired by the migration of the error', async () => {
    const { call, read, deploy } = await app({ state: state({ cents: 0 }) }, kind)
    await call(set({ cents: 100 }))
    const next = { state: state({ balance: 0 }), schema: z.object({ balance: z.number() }) }
    await deploy(next)
    const error = await read().catch(String)
    const migration = /version: 1, (migrate.*return state })/.exec(error as string)![1]
    await deploy({ ...next, version: 1, ...new Function(`return { ${migration} }`)() })
    expect(await read()).toEqual({ balance: 100 })
  })

  it('one variant of a union does not gain the field of another', async () => {
    const release = (draft: object, shape: z.ZodRawShape): Options => ({
      state: state({ kind: 'draft', ...draft }),
      schema: z.union([
        z.object({ kind: z.literal('draft'), ...shape }),
        z.object({ kind: z.literal('sent') }),
      ]),
    })
    const { call, deploy } = await app(release({}, {}), kind)
    await call(set({ kind: 'sent' }))
    await deploy(release({ editor: '' }, { editor: z.string() }))
    expect(await call((letter, context) => context.save().then(() => letter))).toEqual({ kind: 'sent' })
  })

  it('keys that differ at each start are no rename', async () => {
    const on = (day: string) => ({ state: state({ days: { [day]: 0 }, n: 0 }) })
    const { call, read, deploy } = await app(on('2030-01-01'), kind)
    await call(set({ n: 1 }))
    await deploy(on('2030-01-02'))
    expect(await read()).toEqual({ days: { '2030-01-01': 0 }, n: 1 })
  })
})

it('a top-level field of an object that gives way to a new one needs a version', async () => {
  const { call, read, deploy } = await app({ state: { cents: 0, wallet: { id: 1 } } })
  await call(set({ cents: 100 }))
  await deploy({ state: { wallet: { id: 1, balance: 0 } } })
  await expect(read()).rejects.toThrow('state.wallet.balance = state.cents; delete state.cents')
})

it('a function adds nothing in place of a field until the version rises', async () => {
  const { call, read, deploy, events } = await app({ state: () => ({ n: 0, gift: 5 }) })
  const state = () => ({ n: 0, trial: 3 })
  for (const n of [1, 2]) {
    await call(set({ n }))
    await deploy({ state })
    expect(await read()).toEqual({ n, gift: 5 })
  }
  await deploy({ state, version: 1 })
  expect([await read(), events]).toEqual([{ n: 2, gift: 5, trial: 3 }, ['missing trial', 'missing trial']])
})

it('an object that follows a function does not restore a nested field', async () => {
  const initial = { vouchers: { welcome: 5 } }
  const { call, read, deploy } = await app({ state: () => initial })
  await call(({ vouchers }) => delete vouchers.welcome)
  await deploy({ state: initial })
  expect(await read()).toEqual({ vouchers: {} })
})

it('an added field that the schema lacks is not taken for a deleted one', async () => {
  const { call, read, deploy } = await app({ state: { n: 0 } })
  await call(set({ n: 1 }))
  const [state, schema] = [{ n: 0, limit: 9 }, z.object({ n: z.number() })]
  await deploy({ state, schema })
  await expect(call(set({ n: 2 }))).rejects.toThrow('limit, which its schema drops')
  await deploy({ state, schema: schema.extend({ limit: z.number() }) })
  expect(await read()).toEqual({ n: 1, limit: 9 })
})

it('a failure of the function stops only a state that is known to lack one of its fields', async () => {
  const { call, read, deploy } = await app({ state: () => ({ n: 0 }) })
  for (const id of ['anna', 'ben', 'cleo'])
    await call((state, context) => [state.n++, context.passivate()], id)
  await call(() => {}, 'dora')
  await deploy({
    state: async (id: string) => (id === 'ben' ? { n: 0, limit: 9 } : Promise.reject(new Error('no row'))),
  })
  expect([await read(), await read('ben')]).toEqual([{ n: 1 }, { n: 1, limit: 9 }])
  await expect(read('cleo')).rejects.toThrow(/lacks a field.*no row.*returns a value for this id/)
})

it('a function runs for one stored state of an unchanged release, and its failure harms none', async () => {
  const state = vi.fn(() => ({ n: 0 }))
  const { call, read, deploy, warnings } = await app({ state })
  for (const id of ['anna', 'ben', 'cleo']) await call(set({ n: 1 }), id)
  await deploy()
  state.mockClear().mockRejectedValueOnce(new Error('no database'))
  for (const id of ['anna', 'ben', 'cleo']) expect(await read(id)).toEqual({ n: 1 })
  expect([state.mock.calls.length, warnings]).toEqual([
    2,
    [expect.stringContaining('loads as it was stored')],
  ])
})

it('a value that a function adds is stored before a response shows it', async () => {
  let tickets = 0
  const { call, read, deploy } = await app({ state: () => ({ n: 0 }) })
  await call(() => {})
  for (const _ of [1, 2]) {
    await deploy({ state: () => ({ n: 0, ticket: ++tickets }) })
    expect(await read()).toEqual({ n: 0, ticket: 1 })
  }
})

it('a nested field is added where the schema requires it, but not to another variant', async () => {
  const release = (since: object, limits: object, shape: z.ZodRawShape): Options => ({
    state: { phase: { kind: 'idle', ...since }, limits },
    schema: z.object({
      phase: z.union([
        z.object({ kind: z.literal('idle'), ...shape }),
        z.object({ kind: z.literal('busy') }),
      ]),
      limits: z.object(shape),
    }),
  })
  const { call, read, deploy } = await app(release({}, {}, {}))
  await call(set({ phase: { kind: 'busy' } }))
  await deploy(release({ n: 1 }, { n: 2 }, { n: z.number() }))
  expect(await read()).toEqual({ phase: { kind: 'busy' }, limits: { n: 2 } })
})

it.each<[string, (name: string) => Options]>([
  ['a default', (name) => ({ state: { [name]: 0 }, schema: z.object({ [name]: z.number().default(0) }) })],
  ['only the schema', (name) => ({ state: {}, schema: z.object({ [name]: z.number().default(0) }) })],
])('a possible rename opens with %s, keeps the former value, and warns', async (_, release) => {
  const { call, read, deploy, events, stored } = await app(release('cents'))
  await call(set({ cents: 100 }))
  await deploy(release('balance'))
  expect([await read(), events]).toEqual([{ balance: 0 }, ['missing balance']])
  expect(json((await stored())!)).toEqual({ balance: 0, cents: 100 })
})

it.each<[string, z.ZodType]>([
  ['prefers it', z.any().transform(({ n, count }) => ({ count: n ?? count }))],
  [
    'refuses both',
    z.union([
      z.object({ count: z.number(), n: z.undefined().optional() }),
      z.object({ n: z.number(), count: z.undefined().optional() }).transform(({ n }) => ({ count: n })),
    ]),
  ],
])('a write drops a converted field, and keeps other omitted ones, if the schema %s', async (_, schema) => {
  const { call, deploy, stored } = await app({ state: { n: 0 } })
  await call(set({ n: 0, note: 'kept' }))
  await deploy({ state: { count: 0 }, schema: schema as never })
  await call(set({ count: 5 }))
  expect(json((await stored())!)).toEqual({ count: 5, note: 'kept' })
})

describe('a record that cannot show deletions', () => {
  /** Writes JSON without metadata, as a hand-written snapshot does. */
  const bare = { state: {}, schema: { ...jsonCodec(), name: 'bare' } }

  it('loads as it was stored without a declared field, and warns', async () => {
    const { call, read, deploy, events } = await app(bare)
    await call(set({ limits: { monthly: 1 } }))
    await deploy({ state: { limits: { monthly: 9, daily: 2 } } })
    expect([await read(), events]).toEqual([{ limits: { monthly: 1 } }, ['missing limits.daily']])
    await call((state) => state.limits.monthly++)
    await deploy({ state: { limits: { monthly: 9, daily: 2 } } })
    expect(await read()).toEqual({ limits: { monthly: 2 } })
  })

  it('loads if a handler may have replaced one field with another', async () => {
    const { call, read, deploy, events } = await app(bare)
    await call(set({ sent: 'text' }))
    await deploy({ state: { draft: '' } })
    expect([await read(), events]).toEqual([{ sent: 'text' }, ['missing draft']])
  })

  it('gains the fields that it shows to be new, like those of 0.8.0, and warns of a possible rename', async () => {
    const encode = (state: State) =>
      writeRecord({ body: Buffer.from(JSON.stringify(state)), version: 0, deleted: [] })
    const { call, read, deploy, events } = await app({ state: {}, schema: { ...bare.schema, encode } })
    await call(set({ cents: 100 }))
    await deploy({ state: { balance: 0 } })
    expect([await read(), events]).toEqual([{ cents: 100, balance: 0 }, ['missing balance']])
  })

  it('loads without a column that the row of an asynchronous function has gained', async () => {
    const { call, read, deploy } = await app(bare)
    await call(set({ email: 'a' }))
    const row = { email: 'a', phone: '1' }
    await deploy({ state: async () => row })
    expect(await read()).toEqual({ email: 'a' })
  })

  it('loads with a dictionary, another variant, or a schema that decides', async () => {
    const { call, read, deploy, events } = await app(bare)
    const saved = { stock: {}, phase: { kind: 'busy', driver: 1 } }
    await call(set(saved))
    const state = { stock: { pear: 1 }, phase: { kind: 'idle', since: 0 } }
    await deploy({ state })
    expect(await read()).toEqual(saved)
    const schema = z.looseObject({ a: z.number(), b: z.number().optional() })
    await deploy({ state: { ...state, a: 1, b: 2 }, schema })
    expect([await read(), events.at(-1)]).toEqual([{ ...saved, a: 1 }, 'missing b,stock.pear,phase.since'])
  })
})

describe('a write keeps what an older schema omits', () => {
  const line = z.object({ sku: z.string(), count: z.number() })
  const older = z.object({ lines: z.array(line), users: z.record(z.string(), z.object({ n: z.number() })) })
  const [a, b] = [
    { sku: 'a', count: 1, off: 10 },
    { sku: 'b', count: 1, off: 20 },
  ]
  const saved = { lines: [a, b], users: { anna: { n: 1, phone: '1' }, ben: { n: 1, phone: '2' } }, at: 7 }
  async function rolledBack(options: Options) {
    const initial = { state: { lines: [], users: {} }, ...options }
    const running = await app({ ...initial, schema: undefined })
    await running.call(set(structuredClone(saved)))
    await running.deploy(initial)
    const upgraded = () => running.deploy({ ...initial, schema: undefined }).then(() => running.read())
    return { ...running, upgraded }
  }

  it.each<[string, Options]>([
    ['JSON', { schema: older }],
    ['the structured encoding', { schema: older, encoding: 'structured' }],
    ['an asynchronous schema', { schema: older.refine(async () => true) }],
    ['a JSON codec', { schema: jsonCodec({ validate: older.parse }) }],
  ])('in items and entries, with %s', async (_, options) => {
    const { call, upgraded } = await rolledBack({ ...options, undoOnError: true })
    await expect(call(({ lines }) => Promise.reject(lines.pop()))).rejects.toThrow()
    await call(({ lines, users }) => {
      lines.reverse()[0].count = 2
      lines.unshift({ sku: 'c', count: 1 })
      delete users.ben
    })
    await call((state) => {
      state.users.anna.n = 2
      state.users = { ...state.users, ben: { n: 0 } }
    })
    expect(await upgraded()).toEqual({
      lines: [{ sku: 'c', count: 1 }, { ...b, count: 2 }, a],
      users: { anna: { n: 2, phone: '1' }, ben: { n: 0 } },
      at: 7,
    })
  })

  it.each<[string, Handler]>([
    ['an object', ({ users }) => Object.assign(users, { anna: { n: 2 } })],
    ['the owner of an equal object', set({ users: { anna: { n: 1 } } })],
  ])('or is refused, if it replaces %s', async (_, replace) => {
    const { call, upgraded } = await rolledBack({ schema: older })
    await expect(call(replace)).rejects.toThrow('users.anna, whose stored field phone the schema omits')
    await call((state) => void Object.assign(state, { users: structuredClone(state.users), lines: [] }))
    expect(await upgraded()).toEqual({ ...saved, lines: [] })
  })

  it('or is refused, if a new item may be the copy of a stored one', async () => {
    const { call, upgraded } = await rolledBack({ schema: older })
    const copied = (change: object) => (state: State) => {
      state.lines = state.lines.map((one: object) => ({ ...one, ...change }))
    }
    await expect(call(copied({ count: 2 }))).rejects.toThrow('whose stored field off the schema omits')
    await call(copied({}))
    await call(({ lines }) => lines.push({ ...lines.shift(), sku: 'c' }))
    expect(await upgraded()).toEqual({ ...saved, lines: [b, { sku: 'c', count: 1 }] })
  })
})

describe('dates', () => {
  const at = new Date('2030-01-02T03:04:05.678Z')
  const text = z.iso.datetime().transform((iso) => new Date(iso))

  it.each<[string, z.ZodType | undefined]>([
    ['no schema', undefined],
    ['z.date()', z.date()],
    ['z.coerce.date()', z.coerce.date()],
    ['a schema of texts', text],
  ])('load back with %s, and an invalid one is refused', async (_, date) => {
    const schema = date && z.object({ iso: z.string(), log: z.array(date.nullable()) })
    const { call, read, deploy, stored } = await app({ state: { iso: '', log: [] }, schema })
    const state = { iso: at.toJSON(), log: [at, null, at] }
    await call(set(structuredClone(state)))
    await expect(call(({ log }) => log.push(new Date('soon')))).rejects.toThrow('an invalid date in log.3')
    expect([await read(), json((await stored())!)]).toEqual([state, JSON.parse(JSON.stringify(state))])
    await deploy()
    expect(await call((loaded) => loaded)).toEqual(state)
  })

  it('an invalid one is refused in the structured encoding', async () => {
    const { call } = await app({ state: { log: [] }, encoding: 'structured' })
    await expect(call(({ log }) => log.push(new Date('soon')))).rejects.toThrow('an invalid date in log.0')
  })

  it('a stored text becomes a date if the schema requires one', async () => {
    const { call, read, deploy } = await app({ state: {} })
    await call(set({ iso: at.toJSON(), log: Array(20).fill(at.toJSON()) }))
    await deploy({ state: {}, schema: z.object({ iso: z.string(), log: z.array(z.date()) }) })
    expect(await read()).toEqual({ iso: at.toJSON(), log: Array(20).fill(at) })
  })
})

describe('no two states share an object', () => {
  it.each<[string, (initial: object) => Options]>([
    ['the initial object', (state) => ({ state })],
    ['the initial object, in the structured encoding', (state) => ({ state, encoding: 'structured' })],
    ['the initial object, without autoSave', (state) => ({ state, autoSave: false, undoOnError: false })],
    ['the result of a function', (state) => ({ state: () => state })],
  ])('after a reset from %s', async (_, release) => {
    const empty = { items: [], nested: { at: new Date(0) } }
    const { call } = await app(release(empty))
    for (const id of ['anna', 'ben']) await call(set(empty), id)
    await call(({ items, nested }) => items.push(nested.at.setTime(7)))
    const untouched = { items: [], nested: { at: new Date(0) } }
    expect([await call((cart) => cart, 'ben'), empty]).toEqual([untouched, untouched])
  })

  it('after a reset that changes nothing', async () => {
    const empty = { n: 0, items: [] }
    const { call } = await app({ state: empty })
    for (const handler of [set({ n: 1 }), () => {}, () => {}, set({ items: empty.items })])
      await call(handler)
    expect([await call(({ items }) => items.push(1)), empty.items]).toEqual([1, []])
  })

  it('a function may not return a class instance twice, at any depth', async () => {
    class Cart {
      constructor(readonly items: string[]) {}
    }
    const [shared, items] = [new Cart([]), []]
    const carts: Record<string, () => Cart> = {
      a: () => shared,
      b: () => new Cart(items),
      c: () => new Cart([]),
    }
    const { read } = await app({
      state: (id: string) => ({ cart: carts[id[0]!]!() }),
      encoding: 'structured',
    })
    for (const id of ['a1', 'b1', 'c1', 'c2']) await read(id)
    for (const id of ['a2', 'b2']) await expect(read(id)).rejects.toThrow('return a new instance each time')
  })
})
