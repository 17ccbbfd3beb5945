/** Declared JSON formats: what they write, what they accept and what they reject. */
import { expect, test } from 'vitest'
import * as json from '../../src/wire/json.js'

type Message =
  | { type: 'ping' }
  | { type: 'put'; rows: readonly (readonly [string, bigint])[]; ttl?: number | undefined }

const digits = json.converted(json.text, (text) => (/^\d+$/.test(text) ? BigInt(text) : undefined), String)
const message = json.variants<Message>({
  ping: {},
  put: {
    rows: json.keyed('r', json.list(json.tuple(json.textUpTo(2), digits), 2)),
    ttl: json.optional(json.countIn(1, 9)),
  },
})

test('writes the declared keys in the declared order, and reads them back', () => {
  const value: Message = { ttl: 9, rows: [['ab', 0n]], type: 'put' }
  const bytes = json.encode(message, value)
  expect(`${bytes}`).toBe('{"type":"put","r":[["ab","0"]],"ttl":9}')
  expect(json.decode(message, bytes)).toStrictEqual(value)
})

test.each([
  '',
  '{',
  'null',
  '[]',
  '{"type":"constructor"}',
  '{"type":"put","rows":[]}',
  '{"type":"put","r":[["a"]]}',
  '{"type":"put","r":[["abc","1"]]}',
  '{"type":"put","r":[["a","x"]]}',
  '{"type":"put","r":[["a","1"],["b","1"],["c","1"]]}',
  ...[0, 10, 1.5, null].map((ttl) => `{"type":"put","r":[],"ttl":${ttl}}`),
])('rejects %s', (text) => {
  expect(json.decode(message, text)).toBeUndefined()
})

test('accepts what a later release adds, and only an open object keeps its keys', () => {
  const later = '{"more":1,"row":[1,2]}'
  const fields = { row: json.tuple(json.count) }
  expect(json.decode(json.object(fields), later)).toStrictEqual({ row: [1, 2] })
  expect(JSON.stringify(json.decode(json.openObject(fields), later))).toBe(later)
})
