/** What a handler's node sends for a type with an `output` schema. */
import { randomUUID } from 'node:crypto'
import { type } from 'arktype'
import fc from 'fast-check'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { jsonForm, NOT_JSON } from '../../../src/messaging/codecs/json-form.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import type { StandardSchema } from '../../../src/messaging/codecs/shape.js'
import { isJson } from '../../../src/messaging/codecs/value.js'

const secret = { passwordHash: 'x' }

/** Returns a function from a handler's value to the value that a caller without the schema gets. */
function senderOf(output: unknown, encoding: 'json' | 'structured' = 'json') {
  const typed = message('get', { output: output as StandardSchema, encoding }).output
  const plain = message('get', { encoding }).output
  return async (value: unknown) => plain.read(typed.encode(await typed.conform!(value)), () => new Error())
}

const standard = (validate: (value: never) => unknown) => ({ '~standard': { version: 1, validate } })

class Money {
  readonly #cents: number | undefined
  constructor(cents?: number) {
    this.#cents = cents
  }
  toString() {
    return `${this.#cents}`
  }
}

const Cents = z.number().transform((euros) => 100 * euros)
const Renamed = z.object({ user_name: z.string().optional() }).transform((row) => ({ name: row.user_name }))
const Priced = z.object({ cents: z.number().optional() })
let turn = 0

describe.each(['json', 'structured'] as const)('with the encoding %s', (encoding) => {
  it.each<[string, unknown, object]>([
    ['zod', z.object({ id: z.string() }), { id: '7' }],
    ['valibot', v.object({ id: v.string() }), { id: '7' }],
    ['arktype', type({ '+': 'delete', id: 'string' }), { id: '7' }],
    ['a transform', z.object({ cents: Cents }), { cents: 1 }],
    ['an async schema', z.object({ cents: Cents }).refine(async () => true), { cents: 1 }],
    ['a default', z.object({ n: z.number().default(1) }), {}],
    ['a generated id', z.object({ id: z.string().default(randomUUID), cents: Cents }), { cents: 1 }],
    [
      'a default of two values',
      z.object({ n: z.number().default(() => turn++ & 2), cents: Cents }),
      { cents: 1 },
    ],
    [
      'a generated field',
      z.object({ n: z.number() }).transform(({ n }) => ({ n, id: randomUUID() })),
      { n: 1 },
    ],
    ['a field in a closure', Priced.transform(({ cents }) => ({ price: () => cents })), { cents: 1 }],
    [
      'a private field',
      Priced.transform(({ cents }) => Object.assign(new Money(cents), { id: 1 })),
      { cents: 1 },
    ],
    [
      'a nested private field',
      Priced.transform(({ cents }) => ({ price: [new Money(cents)] })),
      { cents: 1 },
    ],
    [
      'a field of any type in a closure',
      z.object({ n: z.any().optional() }).transform((row) => ({ get: () => row.n })),
      { n: 5 },
    ],
    ['a renamed field', Renamed, { user_name: 'a' }],
    ['an async renaming', Renamed.transform(async (user) => [user]), { user_name: 'a' }],
    [
      'a consumed field',
      z.object({ a: z.number(), b: z.number() }).transform(({ a }) => ({ a })),
      { a: 1, b: 2 },
    ],
    [
      'two schemas in a row',
      z.object({ a: z.number(), b: z.number() }).pipe(z.object({ a: z.number() }) as never),
      { a: 1, b: 2 },
    ],
    [
      'a union',
      z.union([z.object({ passwordHash: z.string(), admin: z.string() }), z.object({ a: z.number() })]),
      { a: 1 },
    ],
    [
      'a library that works in place',
      standard((row: { n: number; passwordHash?: string }) => {
        delete row.passwordHash
        row.n *= 2
        return { value: row }
      }),
      { n: 1 },
    ],
  ])('%s: the known fields are sent unchanged, and no other', async (_, output, known) => {
    const send = senderOf(output, encoding)
    for (const extra of [secret, {}, secret, secret]) {
      const value = { ...known, ...extra }
      expect(await send(value)).toEqual(known)
      expect(value).toEqual({ ...known, ...extra })
    }
  })

  it('removes fields beneath a renamed one, in every item', async () => {
    const output = z.object({ all_users: z.array(Renamed) }).transform((page) => ({ users: page.all_users }))
    const users = [{ user_name: 'a' }, {}, { user_name: 'b' }]
    const value = { all_users: users.map((user) => ({ ...user, ...secret })), ...secret }
    expect(await senderOf(output, encoding)(value)).toEqual({ all_users: users })
  })

  it('keeps the entries of a record whose keys the schema changes', async () => {
    const output = z.record(z.string().toLowerCase(), z.object({ n: z.number() }))
    expect(await senderOf(output, encoding)({ A: { n: 1, ...secret } })).toEqual({ A: { n: 1 } })
  })

  it('removes different fields from one object in two places', async () => {
    const user = { id: '7', email: 'a@b', ...secret }
    const output = z.object({ own: z.object({ email: z.string() }), shown: z.object({ id: z.string() }) })
    expect(await senderOf(output, encoding)({ own: user, shown: user })).toEqual({
      own: { email: 'a@b' },
      shown: { id: '7' },
    })
  })

  it('fails if it cannot tell whether the schema needs a field', async () => {
    const output = z.looseObject({}).transform(({ cents }) => new Money(cents as number))
    await expect(senderOf(output, encoding)({ cents: 1 })).rejects.toThrow(
      'Move that transform out of the schema',
    )
  })
})

it.each([
  [{ rows: [Promise.resolve({ id: 1 })] }, 'a promise: await it'],
  [{ rows: [new Money()] }, 'Money that has no public fields'],
])('names the part of %o that cannot travel', async (value, fault) => {
  for (const output of [
    z.object({ rows: z.array(z.object({ id: z.number() })) }),
    type({ rows: type({ id: 'number' }).array() }),
  ])
    await expect(senderOf(output)(value)).rejects.toThrow(fault)
})

it('validates the value that the caller would get', async () => {
  const output = z.object({
    at: z.date(),
    user: z.object({ id: z.number() }),
    tags: z.record(z.string(), z.string()),
  })
  const user = { id: 1, toJSON: () => ({ id: 2, ...secret }) }
  expect(await senderOf(output)({ at: new Date(0), user, tags: { none: undefined } })).toEqual({
    at: new Date(0),
    user: { id: 2 },
    tags: {},
  })
})

it('visits each of many users that refer to each other once', async () => {
  type User = { id: number; colleagues: User[] }
  const team: User[] = Array.from({ length: 40 }, (_, id) => ({ id, colleagues: [] }))
  for (const user of team) user.colleagues = team.filter((other) => other !== user)
  for (const output of [
    z.object({ team: z.any() }),
    standard(({ team }: { team: unknown }) => ({ value: { team } })),
  ]) {
    const sent = (await senderOf(output, 'structured')({ team, ...secret })) as { team: User[] }
    expect(Object.keys(sent)).toEqual(['team'])
    expect(sent.team[1]!.colleagues[0] === sent.team[0]).toBe(true)
  }
})

it('runs a renaming schema once, after it has learnt the fields', async () => {
  let runs = 0
  const send = senderOf(Renamed.refine(() => ++runs > 0))
  await send({ user_name: 'a' })
  runs = 0
  expect([await send({ user_name: 'b' }), runs]).toEqual([{ user_name: 'b' }, 1])
})

it('the JSON form of any JSON value is what encoding and parsing it gives', () => {
  const anything = fc.anything({
    withDate: true,
    withMap: true,
    withBoxedValues: true,
    withSparseArray: true,
    withNullPrototype: true,
  })
  fc.assert(
    fc.property(anything, fc.boolean(), (value, mustCopy) => {
      const text = JSON.stringify([value])
      expect(jsonForm([value], mustCopy)).toEqual(isJson([value], 0) ? JSON.parse(text) : NOT_JSON)
      expect(JSON.stringify([value])).toBe(text)
    }),
    { seed: 1, numRuns: 300 },
  )
})
