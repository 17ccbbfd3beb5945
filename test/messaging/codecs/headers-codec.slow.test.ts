/** The shortcuts for headers and names agree with the general functions, whatever came before. */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { readName } from '../../../src/base/platform/utf8.js'
import { checkHeaders, decodeHeaders, stringifyHeaders } from '../../../src/messaging/headers.js'

const unit = fc.constantFrom(...'ab"\\,:{} \n\0é🧶', '\ud800')
const names = fc.constantFrom('a', '1', '"', '__proto__')
const headers = fc
  .array(fc.tuple(names, fc.string({ unit, maxLength: 3 })), { minLength: 1, maxLength: 2 })
  .map((entries) => Object.fromEntries(entries))
const RUNS = { seed: 1, numRuns: 2000 }

it('headers are encoded as JSON', () => {
  fc.assert(
    fc.property(headers, (given) => stringifyHeaders(given) === JSON.stringify(given)),
    RUNS,
  )
})

it('headers with one edit are decoded or refused as JSON is', () => {
  const parse = (bytes: Buffer) => {
    try {
      return checkHeaders(JSON.parse(bytes.toString()))
    } catch {
      return undefined
    }
  }
  fc.assert(
    fc.property(headers, fc.nat(), fc.nat(2), unit, (given, position, deleted, inserted) => {
      const json = JSON.stringify(given)
      const at = position % (json.length + 1)
      for (const text of [json, json.slice(0, at) + inserted + json.slice(at + deleted)]) {
        const bytes = Buffer.from(text)
        expect(JSON.stringify(decodeHeaders(bytes))).toBe(JSON.stringify(parse(bytes)))
      }
    }),
    RUNS,
  )
})

it('names that share a cache slot are not confused', () => {
  for (let pair = 0; pair < 2 ** 16; pair += 7) {
    const bytes = Buffer.of(pair >> 8, pair)
    expect([readName(bytes, 0, 2), readName(bytes, 0, 2)]).toEqual([`${bytes}`, `${bytes}`])
  }
})
