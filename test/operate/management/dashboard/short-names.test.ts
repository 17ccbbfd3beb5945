import { expect, it } from 'vitest'
import { shortNames } from '../../../../src/operate/management/dashboard/view/short-names.js'

it.each([
  [
    'the pods of a Deployment',
    ['x2k4p', 'x2k4q', 'm9q7z'].map((end) => `checkout-service-7d9f8b6c5d-${end}`),
  ],
  ['DNS names', [1, 10, 11].map((index) => `orders-${index}.orders.shop.svc.cluster.local:7355`)],
  [
    'names that differ in the middle',
    [1, 2].map((index) => `${'long-'.repeat(8)}${index}${'.local'.repeat(8)}`),
  ],
])('keeps %s distinct', (_, names) => {
  for (const max of [12, 26]) {
    const short = [...shortNames(names, max).values()]
    expect(new Set(short).size).toBe(names.length)
    expect(short.map(({ length }) => length)).toEqual(names.map(() => max))
  }
})

it('leaves a name that fits', () => {
  expect(shortNames(['orders-1'], 8).get('orders-1')).toBe('orders-1')
})
