/** With the default encoding, a value arrives as it was sent, or its sender gets an error. */
import { deepStrictEqual } from 'node:assert'
import { runInNewContext } from 'node:vm'
import fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { lineOf } from '../../../src/cli/call/encodings.js'
import { type Cluster, dispatch, json, jsonCodec, message, on } from '../../../src/node/index.js'
import { ToolNodes } from '../../services/topics/support.js'
import { ends, gate, WAYS } from '../live-ends.js'

class Money {
  readonly #cents = 120
  get cents() {
    return this.#cents
  }
}

class User {
  readonly passwordHash = 'secret'
  readonly seen = new Date(0)
  toJSON() {
    return { seen: this.seen }
  }
}

const any = message<unknown, unknown>('any')
const refuse = (): never => {
  throw new Error('refused')
}
const arriving = (value: unknown) => any.input.read(any.input.encode(value), refuse)
const REFUSED = [Promise.resolve(1), () => {}, Symbol('s'), [1].values(), new WeakMap(), new Money()]

const { tree } = fc.letrec((tie) => {
  const few = { maxLength: 3 }
  const part = tie('tree')
  return {
    tree: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(
        fc.constantFrom(null, true, Number.NaN, Number.NEGATIVE_INFINITY, /a/g, '\ud800'),
        fc.string({ unit: 'grapheme', maxLength: 5 }),
        fc.double().map((number) => number + 0),
        fc.bigInt(),
        fc.date({ noInvalidDate: true }),
        fc.uint8Array(few),
        fc.uint8Array(few).map((bytes) => Buffer.from(bytes)),
        fc.string(few).map((code) => Object.assign(new RangeError('too far'), { code })),
        fc.constantFrom(...REFUSED),
      ),
      fc.array(fc.option(part, { nil: undefined }), few),
      fc.sparseArray(part, few),
      fc
        .array(fc.tuple(fc.constantFrom('b', 'a', '7', '2', '__proto__', 'data'), part), few)
        .map(Object.fromEntries),
      fc.array(fc.tuple(part, part), few).map((entries) => new Map(entries)),
      fc.array(part, few).map((items) => new Set(items)),
    ),
  }
})

function hasRefusedPart(value: unknown): boolean {
  if (REFUSED.includes(value as never)) return true
  if (value instanceof Map || value instanceof Set) return [...value].some(hasRefusedPart)
  return typeof value === 'object' && value !== null && Object.values(value).some(hasRefusedPart)
}

/** Each path carries a value between two members, and resolves with what has arrived. */
async function pathsBetween(a: Cluster, b: Cluster) {
  let given: unknown
  let arrival = gate<unknown>()
  const take = (value: unknown) => arrival.open(value)
  const give = message<unknown, unknown>('give')
  const fail = message('fail', { errors: { ODD: true } })
  const echoes = message<unknown, unknown>('echoes', { stream: 'server' })
  const news = message<unknown>('news')
  b.handle(any, take)
  b.handle(give, async () => given)
  b.handle(fail, () => Promise.reject(fail.error('ODD', given)))
  b.handleStream(echoes, (value) => [value])
  b.topic(news).subscribe(take)
  const [rows] = [a, b].map((node) =>
    node.sharded('rows', { shards: 4, factory: () => ({ handle: dispatch(on(give, (value) => value)) }) }),
  )
  await expect.poll(() => a.topic(news).publish('probe')).toBe(1)
  await arrival.opened
  const session = await a.session(b.self.nodeId)
  const router = a.router()
  for (const node of [a, b]) node.handle(message('echo'), (value) => value)
  const oneWay = (send: (value: unknown) => unknown) => async (value: unknown) => {
    arrival = gate()
    await send(value)
    return arrival.opened
  }
  let entities = 0
  return Object.entries<(value: unknown) => Promise<unknown>>({
    request: oneWay((value) => a.request(b.self, any, value)),
    send: oneWay((value) => a.send(b.self, any, value)),
    sendToAll: oneWay((value) => a.sendToAll(any, value)),
    topic: oneWay((value) => a.topic(news).publish(value)),
    session: oneWay((value) => session.send(any, value)),
    router: async (value) => router.request(message('echo'), value),
    entity: async (value) => rows!.entity(`${entities++ % 8}`).request(give, value),
    response(value) {
      given = value
      return a.request(b.self, give, 0)
    },
    async stream(value) {
      for await (const echo of a.stream(b.self, echoes, value)) return echo
    },
    async details(value) {
      given = value
      const error = await a.request(b.self, fail, 0).catch((thrown: unknown) => thrown)
      if (fail.isError(error, 'ODD')) return error.details
      throw error
    },
  })
}

it('on every path, a generated value arrives equal, or is refused with its path', async () => {
  const nodes = new ToolNodes()
  onTestFinished(() => nodes.end())
  const [a, b] = await nodes.form(2, { messaging: { debugPoison: true } })
  const paths = await pathsBetween(a!, b!)
  const values = fc.sample(tree, { seed: 1, numRuns: 60 }).map((value) => ({ value }))
  expect(new Set(values.map(hasRefusedPart)).size).toBe(2)
  for (const [name, carry] of paths)
    for (const sent of values) {
      if (hasRefusedPart(sent)) await expect(carry(sent), name).rejects.toThrow(/value\.value\S* is an? /)
      else deepStrictEqual({ [name]: await carry(sent) }, { [name]: sent })
    }
})

it.each(WAYS)('small and large values keep their types (%s)', async (way) => {
  const { a, b, to } = await ends(way)
  b.handle(any, (value) => value)
  const cycle: unknown[] = []
  cycle.push(cycle, cycle)
  for (const value of [1, new Date(0), 1n, Number.NaN, cycle, Buffer.alloc(100_000, 7), undefined])
    deepStrictEqual(await a.request(to, any, value), value)
})

describe('a value that JSON would change', () => {
  it('is still its JSON to a plain parser', () => {
    for (const value of fc.sample(tree, { seed: 2, numRuns: 500 })) {
      if (hasRefusedPart(value)) continue
      let text: string
      try {
        text = JSON.stringify(value)
      } catch {
        continue
      }
      expect(JSON.stringify(json(any.input.encode(value)))).toBe(text)
    }
  })

  it('obeys toJSON at every depth', () => {
    const [user, seen] = [new User(), { seen: new Date(0) }]
    const hidden = Object.defineProperty({ passwordHash: 'secret' }, 'toJSON', { value: () => seen })
    const list = Object.assign(['secret'], { toJSON: () => seen })
    const sent = [user, new Map([[user, new Set([user])]]), hidden, list, new URL('http://a/')]
    deepStrictEqual(arriving(sent), [seen, new Map([[seen, new Set([seen])]]), seen, seen, 'http://a/'])
    deepStrictEqual(arriving({ hidden }), { hidden: seen })
  })

  it('obeys the toJSON with which a date or bytes hide their content', () => {
    class Key extends Uint8Array {
      toJSON = () => 'hidden'
    }
    class Birthday extends Date {
      override toJSON() {
        return 'hidden'
      }
    }
    const salt = Object.assign(Buffer.from('secret'), { toJSON: () => 'hidden' })
    const plainSubclass = new (class extends Date {})(0)
    deepStrictEqual(arriving([new Key(1), new Birthday(0), salt, plainSubclass]), [
      'hidden',
      'hidden',
      'hidden',
      new Date(0),
    ])
  })

  it.runIf('rawJSON' in JSON)('sends raw JSON as the value that it stands for', () => {
    deepStrictEqual(arriving({ cents: Object(JSON).rawJSON('12.50') }), { cents: 12.5 })
  })

  it('omits the stack and the hidden properties of an error', () => {
    const error = Object.assign(new TypeError('wrong', { cause: 'secret' }), { user: new User() })
    Object.defineProperty(error, 'code', { value: 'secret' })
    const bytes = any.input.encode({ error, id: 1n })
    expect(Buffer.from(bytes).toString('latin1')).not.toMatch(/secret|values\.io/)
    deepStrictEqual(arriving(error), Object.assign(new TypeError('wrong'), { user: { seen: new Date(0) } }))
  })

  it('may come from another realm, lack a prototype, or be deep', () => {
    const foreign = runInNewContext('({ empty: {}, at: [new Date(0)], ids: new Set([1]) })')
    deepStrictEqual(arriving([foreign, Object.create(null)]), [
      { empty: {}, at: [new Date(0)], ids: new Set([1]) },
      {},
    ])
    const deep = Array.from({ length: 500 }).reduce((inner) => [inner], new Date(0))
    deepStrictEqual(arriving(deep), deep)
  })

  it('is refused with the path of a part that cannot travel', () => {
    expect(() => arriving({ rows: [{ 'a b': new Money() }] })).toThrow(
      'value.rows[0]["a b"] is an instance of Money',
    )
    expect(() => arriving(Object.assign(new Map(), { hits: 1 }))).toThrow('entries and properties')
  })

  it('stays JSON with jsonCodec()', () => {
    const { input } = message('pure', { input: jsonCodec() })
    expect(Buffer.from(input.encode([new Date(0), new Set([1])])).toString()).toBe(
      '["1970-01-01T00:00:00.000Z",{}]',
    )
  })

  it('is printed by skein call', () => {
    expect(lineOf(any.input.encode({ ids: new Set([1]) }), 'json')).toBe('{"ids":[1]}')
  })

  it('is not confused with JSON that starts with whitespace', () => {
    expect(any.input.read(Buffer.from('\r\r\r\r\n\n\n\n[1]'), refuse)).toEqual([1])
  })
})

it.each([
  ['only checks', z.object({ at: z.date(), rest: z.any() })],
  ['refines', z.object({ at: z.date().refine(() => true), rest: z.any() })],
])('a schema that %s sees a value as it arrives', async (_, output) => {
  const { a, b, to } = await ends('net')
  const row = message('row', { input: z.date(), output })
  let rest: unknown = new Map([[1, new User()]])
  b.handle(row, (at) => ({ at, rest, passwordHash: 'secret', save() {} }))
  const at = new Date(5)
  const expected = { at, rest: new Map([[1, { seen: new Date(0) }]]) }
  deepStrictEqual(await a.request(to, row, at), expected)
  deepStrictEqual(await a.request(to, message('row'), at), expected)
  rest = new Money()
  await expect(a.request(to, row, at)).rejects.toThrow('value.rest is an instance of Money')
})
