import { expect, it } from 'vitest'
import { describeOptions, leaseMajority } from '../../src/node/index.js'

it('names a missing lease', () => {
  const downing = leaseMajority({} as never)
  expect(() => describeOptions({ name: 'shop', listen: '127.0.0.1:0', downing })).toThrow(
    'option downing.lease is undefined',
  )
})
