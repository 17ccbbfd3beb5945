/** What a handler's node sends for a type with an `output` schema, and what its caller gets. */
import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { type } from 'arktype'
import fc from 'fast-check'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { jsonForm, NOT_JSON } from '../../../src/messaging/codecs/json-form.js'
import { message, readAnswer } from '../../../src/messaging/codecs/message-type.js'
import type { StandardSchema } from '../../../src/messaging/codecs/shape.js'
import { isJson, isMarkedFinal } from '../../../src/messaging/codecs/value.js'
import { dispatch, on } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { TEST_SEED } from '../../support/seed.js'
import { testCluster } from '../../support/test-cluster.js'
import { all } from './codec-support.js'

type Encoding = 'json' | 'structured'

const SECRET = 'SECRET'
const secret = { passwordHash: SECRET }

/** Returns the bytes of a response, and the values of a caller with the schema and of one without. */
async function respond(output: unknown, value: unknown, encoding: Encoding = 'json') {
  const typed = message('get', { output: output as StandardSchema, encoding })
  const bytes = Buffer.from(typed.output.encode(await typed.output.conform!(value)))
  const [sent, got] = [readAnswer(message('get', { encoding }), bytes), await readAnswer(typed, bytes)]
  return { bytes, sent, got, isMarked: isMarkedFinal(bytes, 0, bytes.length) }
}

function senderOf(output: unknown, encoding?: Encoding) {
  return async (value: unknown) => (await respond(output, value, encoding)).sent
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

class Account {
  constructor(readonly id: unknown) {}
}

const Cents = z.number().transform((euros) => 100 * euros)
const mask = (card: string) => `…${card.slice(-4)}`
const toMap = (counts: Record<string, number>) => new Map(Object.entries(counts))
const inPlace = standard((row: { n: number; passwordHash?: string }) => {
  delete row.passwordHash
  row.n *= 2
  return { value: row }
})

describe.each(['json', 'structured'] as const)('with the encoding %s', (encoding) => {
  const [Id, id] = [z.object({ id: z.number() }), { id: 7 }]
  const Row = Id.extend({ passwordHash: z.string() })

  it.each<[string, unknown, object, unknown, boolean]>([
    ['zod', Id, id, id, false],
    ['valibot', v.object({ id: v.number() }), id, id, false],
    ['arktype', type({ '+': 'delete', id: 'number' }), id, id, false],
    ['a default', z.object({ n: z.number().default(1) }), {}, { n: 1 }, false],
    ['a default that zod refuses', z.object({ a: z.email().default('') }), {}, { a: '' }, false],
    ['a mask', z.object({ a: z.string().transform(mask) }), { a: `${SECRET}4242` }, { a: '…4242' }, false],
    ['a class', Id.transform((row) => new Account(row.id)), id, new Account(7), false],
    ['a product', z.object({ id: Cents }), id, { id: 700 }, true],
    [
      'a later date',
      z.object({ at: z.date().transform((at) => new Date(+at + 1)) }),
      { at: new Date(0) },
      { at: new Date(1) },
      true,
    ],
    ['an async schema', z.object({ id: Cents }).refine(async () => true), id, { id: 700 }, true],
    ['a required field that it drops', Row.transform((row) => ({ id: row.id })), id, id, true],
    ['a bigint', Id.transform((row) => BigInt(row.id)), id, 7n, true],
    ['nothing', Id.transform(() => undefined), id, undefined, true],
    ['a library that works in place', inPlace, { n: 1 }, { n: 2 }, true],
  ])('the caller gets the result of %s', async (_, output, known, result, isMarked) => {
    const value = { ...known, ...secret }
    const response = await respond(output, value, encoding)
    expect([response.got, response.isMarked]).toStrictEqual([result, isMarked])
    expect([response.bytes.includes(SECRET), value]).toEqual([false, { ...known, ...secret }])
  })

  it('a generated default is sent', async () => {
    const { sent, got } = await respond(z.object({ id: z.string().default(randomUUID) }), {}, encoding)
    expect(got).toEqual(sent)
  })

  it('a result that the caller cannot rebuild fails, with its path', async () => {
    const output = z.object({ owners: z.array(z.number().transform((id) => new Account(id))) })
    await expect(respond(output, { owners: [1] }, encoding)).rejects.toThrow(/owners\.0: .*Return plain data/)
    const hidden = z.object({ price: z.number().transform((cents) => new Money(cents)) })
    await expect(respond(hidden, { price: 1 }, encoding)).rejects.toThrow(/value\.price .* no public fields/)
  })

  it('the mark does not let an input skip its schema', async () => {
    const { bytes } = await respond(Cents, 1, encoding)
    const { input } = message('get', { input: z.string(), encoding })
    expect(() => input.read(bytes, () => new Error('refused'))).toThrow('refused')
  })
})

it('the caller rebuilds an instance from its toJSON', async () => {
  const output = z.url().transform((text) => new URL(text))
  expect((await respond(output, 'https://example.com')).got).toEqual(new URL('https://example.com'))
})

it('a plain JSON parser skips the mark', async () => {
  expect(JSON.parse(String((await respond(Cents, 1)).bytes))).toBe(100)
})

it('a transform runs at most three times, on both ends together', async () => {
  for (const convert of [mask, (card: string) => `${card}!`]) {
    let runs = 0
    await respond(
      z
        .string()
        .refine(() => ++runs)
        .transform(convert),
      '4242',
    )
    expect(runs).toBeLessThanOrEqual(3)
  }
})

describe('for any schema and response', () => {
  type Post = { isDraft: boolean }
  const published = (posts: Post[]) => posts.filter((post) => !post.isDraft)
  const renamed = ({ user_name }: { user_name: string }) => ({ name: user_name })
  const toAccount = ({ id }: { id: number }) => new Account(id)
  const word = fc.stringMatching(/^[a-zé]{0,6}$/)
  /** A row with a secret, as a plain object, an instance of a class, or an error. */
  const rowOf = (fields: Record<string, fc.Arbitrary<unknown>>) =>
    fc
      .tuple(fc.record(fields), fc.constantFrom(Object.prototype, Account.prototype, Error.prototype))
      .map(([row, base]) =>
        Object.assign(base === Error.prototype ? new Error('') : Object.create(base), row, secret),
      )
  const post = fc.oneof(
    fc.record({ text: word, isDraft: fc.constant(false) }),
    fc.constant({ text: SECRET, isDraft: true }),
  )
  const failure = word.map((text) => Object.assign(new Error(`!${text}`), { config: secret }))
  const users = fc.array(fc.tuple(word, rowOf({ id: fc.nat() })), { maxLength: 3 }).map((all) => new Map(all))
  const deleting = (fields: object) => type({ '+': 'delete', ...fields } as never) as unknown as type.Any
  const idOnly = (rows: Map<string, { id: number }>) =>
    new Map([...rows].map(([key, { id }]) => [key, { id }]))

  /** For each kind of field: its values, and its schema in zod, valibot and arktype. */
  const FIELDS: Record<string, [fc.Arbitrary<unknown>, unknown, unknown, unknown]> = {
    stripped: [
      rowOf({ at: fc.date({ noInvalidDate: true }) }),
      z.object({ at: z.date() }),
      v.object({ at: v.date() }),
      deleting({ at: 'Date' }),
    ],
    masked: [
      word.map((end) => `${SECRET}4242${end}`),
      z.string().transform(mask),
      v.pipe(v.string(), v.transform(mask)),
      type('string').pipe(mask),
    ],
    filtered: [
      fc.array(post, { maxLength: 4 }),
      z.array(z.any()).transform(published),
      v.pipe(v.array(v.any()), v.transform(published)),
      type('object[]').pipe(published as never),
    ],
    renamed: [
      rowOf({ user_name: word }),
      z.object({ user_name: z.string() }).transform(renamed),
      v.pipe(v.object({ user_name: v.string() }), v.transform(renamed)),
      type({ user_name: 'string' }).pipe(renamed),
    ],
    defaulted: [
      fc.option(fc.nat(), { nil: undefined, freq: 2 }),
      z.number().default(1),
      v.optional(v.number(), 1),
      'number = 1',
    ],
    error: [
      failure,
      z.object({ message: z.string() }),
      v.object({ message: v.string() }),
      type({ message: 'string' }).pipe(({ message }) => ({ message })),
    ],
    map: [
      users,
      z.map(z.string(), z.object({ id: z.number() })),
      v.map(v.string(), v.object({ id: v.number() })),
      type('Map').pipe(idOnly as never),
    ],
    dictionary: [
      fc.dictionary(word, fc.nat(), { maxKeys: 3, noNullPrototype: true }),
      z.record(z.string(), z.number()).transform(toMap),
      v.pipe(v.record(v.string(), v.number()), v.transform(toMap)),
      type('Record<string, number>').pipe(toMap),
    ],
    instance: [
      rowOf({ id: fc.nat() }),
      z.object({ id: z.number() }).transform(toAccount),
      v.pipe(v.object({ id: v.number() }), v.transform(toAccount)),
      type({ id: 'number' }).pipe(toAccount),
    ],
  }
  const scenario = fc.subarray(Object.keys(FIELDS), { minLength: 1 }).chain((names) =>
    fc.record({
      names: fc.constant(names),
      value: fc.record(Object.fromEntries(names.map((name) => [name, FIELDS[name]![0]]))),
      encoding: fc.constantFrom<Encoding>('json', 'structured'),
    }),
  )

  it.each<[string, number, (fields: never) => unknown]>([
    ['zod', 1, z.object],
    ['valibot', 2, v.object],
    ['arktype', 3, deleting],
  ])('of %s, only the result is sent, and the caller gets it', async (_, column, objectOf) => {
    const property = fc.asyncProperty(scenario, async ({ names, value, encoding }) => {
      const fields = Object.fromEntries(names.map((name) => [name, FIELDS[name]![column]]))
      const output = objectOf(fields as never) as StandardSchema
      const plain = message('get', { encoding })
      const given: Record<string, unknown> = { ...value, ...secret }
      if (given['defaulted'] === undefined) delete given['defaulted']
      const decoded = (of: unknown) => readAnswer(plain, plain.output.encode(of))
      const { value: result } = (await output['~standard'].validate(decoded(given))) as { value: unknown }
      const response = await respond(output, given, encoding).catch((error: Error) => error)
      if (response instanceof Error) {
        // An instance needs the caller's schema, and these fields cannot pass it twice.
        expect([
          names.includes('instance'),
          names.includes('renamed') || names.includes('dictionary'),
        ]).toEqual([true, true])
        return void expect(response.message).toContain('instance: ')
      }
      expect(response.bytes.includes(SECRET)).toBe(false)
      expect([response.sent, response.got]).toStrictEqual([decoded(result), result])
    })
    await fc.assert(property, { seed: TEST_SEED, numRuns: 60 })
  })
})

it.each(['json', 'structured'] as const)('every kind of call gets the result, with %s', async (encoding) => {
  await using test = await testCluster({ nodes: 2, messaging: { errorProperties: ['stack', 'issues'] } })
  const [a, b] = test.nodes
  const output = v.pipe(
    v.object({ n: v.number() }),
    v.transform(({ n }) => new Map([['cents', 100 * n]])),
  )
  const [get, watch] = [
    message('get', { output, encoding }),
    message('watch', { output, encoding, stream: 'server' }),
  ]
  const answer = (n: unknown) => ({ n: n as number, ...secret })
  const logged: string[] = []
  for (const node of test.nodes) {
    node.handle(get, answer)
    node.handleStream(watch, (n) => [answer(n)])
    node.singleton('one', { run() {}, handle: dispatch(on(get, answer)) })
    node.on('handlerFailed', ({ error }) => logged.push(String(error)))
  }
  const router = a.router()
  const first = async (stream: AsyncIterable<unknown>) => (await all(stream))[0]
  const askAll = async (n: unknown, directMax: number) => {
    const { answers, silent } = await a.requestAll(get, n, { directMax }).collect()
    return silent.length > 0 ? Promise.reject(silent[0]!.error) : answers[1]!.value
  }
  const callAll = (n: unknown) => [
    ...[a, b].map((to) => a.request(to.self, get, n)),
    ...[a, b].map((to) => first(a.stream(to.self, watch, n))),
    ...[a, b].map((from) => from.unit('one').request(get, n)),
    ...[0, 64].map((directMax) => askAll(n, directMax)),
    router.request(get, n),
    first(router.stream(watch, n)),
  ]
  const outcomes = async <T>(calls: Promise<T>[]) => {
    await test.advanceUntil(Promise.all(calls))
    return Promise.all(calls)
  }
  // The second round finds open connections, and the third passes interceptors.
  for (const round of [1, 2, 3]) {
    if (round === 3) for (const node of test.nodes) node.use((_, next) => next())
    for (const got of await outcomes(callAll(round))) expect(got).toEqual(new Map([['cents', 100 * round]]))
  }
  // valibot quotes the value that it refuses.
  for (const error of await outcomes(callAll(SECRET).map((call) => errorOf(call))))
    expect([
      error.message.includes('n: the schema refuses it'),
      inspect(error, { depth: 9 }).includes(SECRET),
    ]).toEqual([true, false])
  expect(logged[0]).toContain(SECRET)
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
