/** The structured codec against V8's own serializer, which release 0.3.0 uses. */
import { deepStrictEqual } from 'node:assert'
import { deserialize, serialize } from 'node:v8'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { STRUCTURED_CODEC } from '../../../src/messaging/values/structured.js'
import { StructuredReader } from '../../../src/messaging/values/structured-reader.js'
import { message } from '../../../src/node/index.js'
import { StateFormat } from '../../../src/services/units/state/state-format.js'

const { encode, decode } = STRUCTURED_CODEC
const carry = <T>(value: T) => decode(encode(value)) as T

/** Reads as on Bun. The codec sets the version first, as this does. */
function readWithoutV8(bytes: Uint8Array): unknown {
  const reader = new StructuredReader(Buffer.from([0xff, 15, ...bytes.subarray(2)]))
  reader.readHeader()
  return reader.readValue()
}

const anything = fc.anything({
  withBigInt: true,
  withBoxedValues: true,
  withMap: true,
  withSet: true,
  withSparseArray: true,
  withTypedArray: true,
  stringUnit: 'binary',
})

test('values survive, also to and from V8', () => {
  const survives = (value: unknown) => {
    const expected = deserialize(serialize(value))
    deepStrictEqual(carry(value), expected)
    deepStrictEqual(deserialize(encode(value)), expected)
    for (const write of [encode, serialize]) deepStrictEqual(readWithoutV8(write(value)), expected)
    deepStrictEqual(decode(serialize(value)), expected)
  }
  fc.assert(fc.property(anything, survives), { seed: 1, numRuns: 300 })
  const shared = { id: 1 }
  const values = [
    [shared, Buffer.from('a'), shared, new DataView(new ArrayBuffer(3)), new ArrayBuffer(2)],
    [/ä.日/dgimsuy, -(2n ** 64n), 0n, -(2 ** 31), 2 ** 31, 'é'.repeat(100), new Date(5)],
    Object.assign([1, 2], { total: 3 }),
    new Map([[['key'], ['value']]]),
    JSON.parse('{"__proto__":{"admin":true}}'),
  ]
  for (const value of values) survives(value)
})

test('the reader for Bun restores errors and cycles, and refuses truncated bytes', () => {
  const error = new RangeError('too high', { cause: new Set([1n]) })
  const value: unknown[] = [new Date(1), error, Buffer.from('abc'), error]
  value.push(value)
  const bytes = encode(value)
  const copy = readWithoutV8(bytes) as Error[]
  deepStrictEqual(copy, value)
  expect(copy[1]).toMatchObject({ stack: error.stack, cause: error.cause })
  for (let length = 2; length < bytes.length; length += 1)
    expect(() => readWithoutV8(bytes.subarray(0, length))).toThrow('incomplete')
})

test('an error keeps its name, cause and properties', () => {
  const cause = Object.assign(new RangeError('too high'), { code: 'E_LIMIT', limit: new Map([['eur', 5n]]) })
  const error = Object.assign(new Error('declined', { cause }), { name: 'PaymentError', previous: cause })
  const [copy, all, aborted] = carry([
    error,
    new AggregateError([cause], 'all'),
    AbortSignal.abort().reason,
  ] as const)
  expect(copy).toMatchObject({ name: 'PaymentError', message: 'declined', stack: error.stack })
  expect(copy.cause).toBeInstanceOf(RangeError)
  expect({ ...(copy.cause as object) }).toEqual({ code: 'E_LIMIT', limit: cause.limit })
  expect(copy.previous).toBe(copy.cause)
  expect([all.name, all.errors]).toEqual(['AggregateError', [copy.cause]])
  expect(aborted).toMatchObject({ name: 'AbortError', code: 20 })
  expect(deserialize(encode(error)).cause.message).toBe('too high')
})

test('the bytes of an error do not depend on the version of Node.js', () => {
  const error = Object.defineProperty(new TypeError('m', { cause: 1 }), 'stack', { value: 's' })
  const bytes = Buffer.from('\xff\x0frTm"\x01ms"\x01scI\x02.', 'latin1')
  expect(Buffer.from(encode(error))).toEqual(bytes)
  expect(decode(bytes)).toMatchObject({ name: 'TypeError', message: 'm', stack: 's', cause: 1 })
})

test('reads the format version that 0.3.0 writes on a newer V8', () => {
  expect(decode(Buffer.from('\xff\x10"\x02hi', 'latin1'))).toBe('hi')
})

test.each<[string, unknown]>([
  ['URL', new URL('https://example.org')],
  ['Blob', new Blob(['x'])],
  ['Headers', new Headers()],
  ['Promise', Promise.resolve()],
  ['WeakMap', new WeakMap()],
  ['SharedArrayBuffer', new SharedArrayBuffer(1)],
  ['symbol', Symbol('x')],
  ['function', Object.assign(new Error('x'), { retry() {} })],
])('the sender refuses a %s', (type, value) => {
  expect(() => encode({ nested: [value] })).toThrow(`cannot carry this ${type}`)
})

class Money {
  readonly #cents = 5
  toJSON() {
    return this.#cents
  }
}

const { input, output } = message('order', { encoding: 'structured' })

test.each<[string, unknown]>([
  ['value', new Money()],
  ['value.lines[1].price', { lines: [{}, { price: new Money() }] }],
  ['value["by name"][0][1]', { 'by name': new Map([['a', new Money()]]) }],
  ['value[0].cause', new Set([new Error('x', { cause: new Money() })])],
])('a message is refused if %s has only private fields', (path, value) => {
  for (const coding of [input, output])
    expect(() => coding.encode(value)).toThrow(`${path} is an instance of Money that has no public fields`)
})

test('a message may have other objects without fields', () => {
  const value = [{}, Object.create(null), [], new Map(), new Date(0), new Error(), /a/, new ArrayBuffer(0)]
  expect(input.encode(value)).toEqual(encode(value))
})

test('stored state may have an object with only private fields', () => {
  const bytes = new StateFormat('cart', undefined, 'structured').encode({ price: new Money() }, 'cart')
  expect(decode(bytes)).toEqual({ price: {} })
})
