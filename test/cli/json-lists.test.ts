import { expect, it } from 'vitest'
import { parseJsonLists } from '../../src/cli/decide/json-lists.js'

const items = Array.from({ length: 5000 }, (_, index) => ({ id: `"],[{${index}\\`, parts: [[index], {}] }))
const long = JSON.stringify('x'.repeat(70_000))

it.each([0, 2])('yields the items of a long list in batches, with an indent of %i', (indent) => {
  const { outline, itemsOf } = parseJsonLists(
    JSON.stringify({ none: [], items, other: { a: [7] } }, null, indent),
  )
  const { items: batches, ...rest } = outline as { items: unknown[] }
  expect(rest).toEqual({ none: [], other: { a: [7] } })
  expect(batches.length).toBeGreaterThan(1)
  expect(batches.length).toBeLessThan(20)
  expect([...itemsOf(batches)]).toEqual(items)
})

it.each([',]}', ',,1]}', '}}', ',"', ']', ']}]'])('refuses a list that ends in %s', (end) => {
  expect(() => parseJsonLists(`{"a":[${long}${end}`)).toThrow('it is not JSON')
})

it('names the line of an error in a later batch', () => {
  expect(() => parseJsonLists(`{"a":[\n${long},\n{"b" 1}]}`)).toThrow('in line 3')
})
