/** The tables between internal fields and JSON keys. */
import { expect, test } from 'vitest'
import { jsonKeys } from '../../src/wire/json-keys.js'

type Term = { coordinator: string }
const keys = jsonKeys<{ terms: Term[]; count: number }>({
  count: 'n',
  terms: ['all', jsonKeys<Term>({ coordinator: 'keeper' })],
})

test('renamed fields keep their JSON keys and their order', () => {
  const value = { terms: [{ coordinator: 'a' }], count: 1 }
  expect(JSON.stringify(keys.write(value))).toBe('{"all":[{"keeper":"a"}],"n":1}')
  expect(keys.read(keys.write(value))).toEqual(value)
})

test('unknown keys are omitted, and malformed values are left to validation', () => {
  const json = JSON.parse('{"__proto__":{"count":1},"count":2,"all":[null,3]}')
  expect(keys.read(json)).toStrictEqual({ terms: [null, 3] })
})
