/** Which writes skein accepts if a schema or a codec changes their values on load. */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { json, jsonCodec } from '../../../../src/node/index.js'
import { StateFormat } from '../../../../src/services/units/state/state-format.js'
import { app, KINDS, type State, set } from './app.js'

const zod = (field: z.ZodType) => z.object({ field })
const valibot = (field: v.GenericSchema) => v.object({ field })
const codec = (field: z.ZodType) => ({
  ...jsonCodec(),
  decode: (bytes: Uint8Array) => zod(field).parse(json(bytes)),
})
const count = z.number().min(1)
const numbers = z.array(z.number())
const positive = (all: number[]) => all.filter((n) => n > 0)
const sorted = (all: number[]) => all.sort()
const cents = (euros: number) => euros * 100
const clamped = z.number().transform((n) => Math.max(0, n))
const shares = (all: number[]) => all.map((n) => n / all.reduce((sum, one) => sum + one))
const quantity = count.catch(1)
let serial = 0

type Row = [name: string, shape: State, field: unknown, earlier?: unknown]
const pair = z.object({ a: count, b: count })
const cart = z.object({ all: numbers }).transform(({ all }) => ({ all, total: all.length }))
const ERASED: Row[] = [
  ['a list that has become too short', zod(numbers.min(2).catch([])), [1], [1, 2]],
  ['an object that was invalid before', zod(pair.catch({ a: 1, b: 1 })), { a: 6, b: 0 }, { a: 5, b: 0 }],
  ['a varying fallback', zod(pair.catch(() => ({ a: ++serial, b: 1 }))), { a: 5, b: 0 }, { a: 5, b: 2 }],
  ['a hand-written fallback', zod(z.any().transform((all) => (all[0] > 0 ? all : []))), [0], []],
  ['a list', zod(z.array(count).catch([])), [1, 0], [1]],
  ['the first item of a list', zod(z.array(count).catch([])), [0], []],
  ['an object', zod(pair.catch({ a: 1, b: 1 })), { a: 5, b: 0 }, { a: 5, b: 2 }],
  ['an object that equals it', zod(pair.catch({ a: 1, b: 1 })), { a: 1, b: 0 }, { a: 1, b: 1 }],
  ['null', zod(pair.nullable().catch(null)), { a: 5, b: 0 }, { a: 5, b: 2 }],
  ['an edited item', zod(z.array(pair.catch({ a: 1, b: 1 }))), [{ a: 5 }], [{ a: 5, b: 2 }]],
  ['the whole state', zod(count).catch({ field: 1 }), 0, 2],
  ['an asynchronous schema', zod(z.array(count).catch([])).refine(async () => true), [1, 0], [1]],
  ['valibot', valibot(v.fallback(v.array(v.string()), [])), ['a', 0], ['a']],
  ['arktype', type({ field: type('number[]').pipe((all) => (all.includes(0) ? [] : all)) }), [1, 0], [1]],
  ['the list of a codec', codec(z.array(count).catch([])), [0, 1], [0]],
  ['the object of a codec', codec(pair.catch({ a: 1, b: 1 })), { a: 5, b: 0 }, { a: 5, b: 2 }],
  ['null in a codec', codec(pair.nullable().catch(null)), { a: 5, b: 0 }, { a: 5, b: 2 }],
]
const REPLACED: Row[] = [
  ['one item', zod(z.array(quantity)), [1, 0, 2], [1, 2]],
  ['a sorted item', zod(z.array(quantity).transform(sorted)), [3, 2, 0], [3, 2]],
  ['a text', zod(z.enum(['a', 'b']).catch('a')), 'c', 'b'],
  ['an invalid fallback', zod(z.email().catch('')), 'nobody'],
  ['a new object', zod(pair.nullable().catch(null)), { a: 5, b: 0 }, null],
  ['another object', zod(pair.nullable().catch(null)), { a: 5, b: 0 }, { a: 2, b: 3 }],
  ['another list', zod(z.array(count).catch([])), [1, 0], [2]],
  [
    'an inserted item',
    zod(z.array(pair.catch({ a: 1, b: 1 }))),
    [
      { a: 5, b: 0 },
      { a: 5, b: 2 },
    ],
    [{ a: 5, b: 2 }],
  ],
  ['a moved item', zod(z.array(pair.catch({ a: 1, b: 1 }))), [{ a: 5 }], [{ a: 5, b: 2 }, { a: 5 }]],
  ['within another fallback', zod(quantity).catch({ field: 3 }), 0, 2],
  ['one of two fields', zod(z.object({ a: quantity, b: quantity })), { a: 2, b: 0 }, { a: 2, b: 2 }],
  ['an empty list', codec(numbers.min(1).catch([1])), [], [2]],
  ['a varying fallback', zod(count.catch(() => ++serial)), -1, 2],
  ['arktype', type({ field: type('unknown').pipe((n) => (n === 2 ? n : 1)) }), 7, 2],
  ['a codec', codec(quantity), 0, 2],
]
const REPEATED: Row[] = [
  ['zod', zod(z.array(z.object({ price: z.number().transform(cents) }))), [{ price: 5 }]],
  ['valibot', valibot(v.pipe(v.number(), v.transform(cents))), 5],
  ['arktype', type({ field: type('string').pipe((text) => `#${text}`) }), 'a'],
  ['a codec', codec(z.number().transform(cents)), 5],
  ['a date', zod(z.coerce.date().transform((at) => new Date(+at + 1))), new Date(0)],
  ['a reordered list', zod(numbers.transform((all) => all.reverse().map(cents))), [1, 2]],
  ['an asynchronous schema', zod(z.number().transform(async (n) => n + 1)), 5],
]
const NORMALIZED: Row[] = [
  ['trim', zod(z.string().trim().catch('')), ' '],
  ['rounding', codec(z.number().transform(Math.round).catch(0)), 0.2],
  ['a clamp', zod(clamped), -5],
  ['a clamp to the fallback', zod(z.lazy(() => clamped.catch(0))), -5],
  ['a clamp within a fallback', zod(clamped).catch({ field: 1 }), -5],
  ['a filter', zod(numbers.transform(positive)), [0, -1], [0]],
  ['a filter with catch', zod(numbers.transform(positive).catch([])), [0, -1], [0, 1]],
  [
    'a filter with fallback',
    valibot(v.fallback(v.pipe(v.array(v.number()), v.transform(positive)), [])),
    [0, 0],
    [0, 1],
  ],
  ['a sort', zod(z.array(count.catch(1)).transform(sorted)), [3, 2, 1]],
  ['a limit', zod(z.array(z.any()).transform((all) => all.slice(-1))), [1, 2]],
  ['a coercion', zod(z.coerce.boolean()), 'yes'],
  ['two steps', zod(z.string().transform((text) => text.trim().slice(0, 2))), 'a b'],
  ['an asynchronous transform', zod(z.any().transform(async (text) => text.slice(0, 1))), 'ab'],
  ['a varying default', zod(clamped).extend({ id: z.number().default(() => ++serial) }), -5],
  ['a derived field', z.object({ n: count.catch(1) }).transform(({ n }) => ({ n, field: 2 * n })), 7],
  [
    'the placeholder of a derived field',
    zod(z.object({ n: quantity }).transform(({ n }) => ({ n, total: 3 * n }))),
    { n: 2, total: 0 },
  ],
  ['a floating-point error', zod(numbers.transform(shares)), Array(6).fill(1)],
  ['a field that is reset', codec(z.any().transform(() => false)), true],
  ['a list that the schema ignores', zod(z.preprocess(() => [], numbers)), [1, 2], [1]],
  ['a list that is reset', zod(numbers.transform(() => [])), [1, 2], [1]],
  ['a list that a codec resets', codec(z.any().transform(() => [])), [1], []],
  [
    'a derived total within a fallback',
    zod(cart.catch({ all: [], total: 0 })),
    { all: [], total: 1 },
    { all: [1], total: 1 },
  ],
  ['a reset to a varying value', zod(z.any().transform(() => `id ${++serial}`)), 'a'],
  [
    'a sort that swaps ties',
    zod(z.array(pair).transform((all) => all.sort((x, y) => (x.a > y.a ? 1 : -1)))),
    [
      { a: 2, b: 1 },
      { a: 1, b: 2 },
      { a: 2, b: 3 },
    ],
  ],
  ['the time of the load', z.object({}).transform(() => ({ field: 2e12 + ++serial })), 7],
  ['a transient field', { ...codec(count.default(1)), encode: () => Buffer.from('{}') }, 5],
]

async function check(encoding: 'json' | 'structured', shape: State, field: unknown, earlier?: unknown) {
  const [format, state] = [new StateFormat('app', shape, encoding), { field }]
  const replaces = new Uint8Array(format.encode({ field: earlier }, 'app'))
  await format.check(state, format.encode(state, 'app'), replaces, 'app')
}

describe.each(['json', 'structured'] as const)('a write (%s)', (encoding) => {
  it.each(ERASED)('is refused if a fallback erases other values: %s', (_, ...row) =>
    expect(check(encoding, ...row)).rejects.toThrow(/in field.* with a fallback/),
  )
  it.each(REPLACED)('is accepted if a fallback replaces only its value: %s', (_, ...row) =>
    expect(check(encoding, ...row)).resolves.toBeUndefined(),
  )
  it.each(REPEATED)('is refused if it changes at every load: %s', (_, shape, field) =>
    expect(check(encoding, shape, field)).rejects.toThrow(/in field.* at every load/),
  )
  it.each(NORMALIZED)('is accepted with %s', (_, ...row) =>
    expect(check(encoding, ...row)).resolves.toBeUndefined(),
  )
})

it('a placeholder and a stale derived list do not block other writes', async () => {
  const schema = z
    .object({ n: count.catch(1), all: numbers })
    .transform((state) => ({ ...state, top: positive(state.all) }))
  const { call } = await app({ state: { n: 0, all: [], top: [] }, schema })
  for (const n of [1, 2]) expect(await call(({ all }) => all.push(n))).toBe(n)
})

it('an item with a derived list can be added, edited and moved', async () => {
  const note = z.object({ text: z.string() }).transform(({ text }) => ({ text, words: text.split(' ') }))
  const { call } = await app({ state: { field: [] }, schema: zod(z.array(note)) })
  await call(({ field }) => field.push({ text: 'a', words: ['a'] }))
  await call(({ field }) => Object.assign(field[0], { text: 'a b' }))
  expect(await call(({ field }) => field.unshift({ text: 'c', words: [] }))).toBe(2)
})

it('values that a fallback replaces neither block later writes nor hide a loss', async () => {
  const schema = z.object({
    last: pair.catch({ a: 1, b: 1 }).nullable(),
    byUser: z.record(z.string(), quantity),
    lines: z.array(count).catch([]),
  })
  const { call } = await app({ state: { last: null, byUser: {}, lines: [] }, schema })
  await call(set({ last: { a: 5, b: 0 } }))
  await call(set({ byUser: Object.fromEntries([...'abcdefghijklmnopqrst'].map((name) => [name, 0])) }))
  await call(({ lines }) => lines.push(1))
  await expect(call(({ lines }) => lines.push(0))).rejects.toThrow('fallback')
})

it('many items with a derived field do not hide an erased one', async () => {
  const schema = zod(z.array(cart.catch({ all: [], total: 0 })))
  const carts = (all: unknown[]) => Array.from({ length: 50 }, () => ({ all, total: 1 }))
  const written = carts([1, 2]).map((one, at) => (at === 30 ? { ...one, all: [1, 'two'] } : one))
  await check('json', schema, carts([1, 2]), carts([1]))
  await expect(check('json', schema, written, carts([1]))).rejects.toThrow('field.30')
})

it('the checks enter maps and sets', async () => {
  const [map, prices] = [z.map(z.string(), pair.catch({ a: 1, b: 1 })), z.set(count.transform(cents))]
  const [written, earlier] = [0, 2].map((b) => new Map([['a', { a: 5, b }]]))
  await expect(check('structured', zod(map), written, earlier)).rejects.toThrow('fallback')
  await expect(check('structured', zod(prices), new Set([5]))).rejects.toThrow('every load')
})

it.each(KINDS)('a fallback repairs a stored state, and erases no later write (%s)', async (kind) => {
  const next = { state: { field: [] }, schema: zod(z.array(count).catch([])) }
  const { call, read, deploy } = await app({ state: {} }, kind)
  await call(set({ field: 'invalid' }))
  await deploy(next)
  await call(({ field }) => field.push(1))
  await expect(call(({ field }) => field.push(0))).rejects.toThrow('fallback')
  await call(({ field }) => field.push(2))
  await deploy(next)
  expect(await read()).toEqual({ field: [1, 2] })
})
