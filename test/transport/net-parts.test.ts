/** The buffer for split frames, and the classification of socket errors. */

import { describe, expect, it } from 'vitest'
import { HeldBytes } from '../../src/transport/net/net-lane-socket.js'
import { dialFailure, isReset } from '../../src/transport/net/socket-errors.js'

describe('buffered bytes', () => {
  function holding(length: number): HeldBytes {
    const held = new HeldBytes()
    held.append(new Uint8Array(length), 0, length)
    return held
  }

  it.each([
    [4096, 4096],
    [4097, 0],
  ])('of size %i retain a buffer of %i once consumed', (length, kept) => {
    const held = holding(length)
    held.drop(length)
    expect(held.bytes.length).toBe(kept)
  })

  it('pass their buffer to another lane, unless it is very large', () => {
    const lanes = [2 ** 18, 2 ** 19, 5000].map(holding)
    const { bytes } = lanes[0]!
    for (const held of lanes) held.clear()
    expect([10, 5000, 5000].map((length) => holding(length).bytes === bytes)).toEqual([false, true, false])
  })
})

it.each([
  ['ECONNREFUSED', 'refused', false],
  ['ETIMEDOUT', 'timeout', false],
  ['EHOSTUNREACH', 'unreachable', false],
  ['ECONNRESET', 'unreachable', true],
  ['EPIPE', 'unreachable', true],
  ['ECONNABORTED', 'unreachable', true],
])('%s fails a dial as %s, and is a reset: %s', (code, reason, resets) => {
  const error = Object.assign(new Error(code), { code })
  expect([dialFailure(error), isReset(error)]).toEqual([reason, resets])
})

it.each([
  [['ECONNREFUSED', 'EHOSTUNREACH'], 'unreachable'],
  [['ECONNREFUSED', 'ETIMEDOUT'], 'timeout'],
  [['ENETUNREACH', 'ECONNREFUSED'], 'refused'],
  [['ECONNREFUSED', 'EADDRNOTAVAIL'], 'refused'],
  [['ENETUNREACH', 'EADDRNOTAVAIL'], 'unreachable'],
])('a name whose addresses fail with %j fails a dial as %s', (codes, reason) => {
  const errors = codes.map((code) => Object.assign(new Error(code), { code }))
  // Node gives the aggregate the code of its first error.
  expect(dialFailure(Object.assign(new AggregateError(errors), { code: codes[0]! }))).toBe(reason)
})
