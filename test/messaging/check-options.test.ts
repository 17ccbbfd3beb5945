/** The ranges and derived defaults of the messaging options. */

import { describe, expect, it } from 'vitest'
import { namesOf, Reader } from '../../src/base/options/reader.js'
import { readMessaging } from '../../src/messaging/check-options.js'
import { OPTIONS } from './endpoint-world.js'

const GIB = 2 ** 30
const read = (messaging: object) =>
  readMessaging(new Reader({ messaging }, '', namesOf<{ messaging: object }>({ messaging: true }), new Map()))

describe('messaging options', () => {
  it('have their defaults', () => {
    expect(read({})).toEqual({ ...OPTIONS, lendBytes: undefined, debugPoison: false, streamsMax: 16_384 })
  })

  it.each([
    ['largeMessageBytes', 1, 65_536],
    ['messageBytesMax', 65_536, GIB],
    ['outboxBytesMax', 131_072, GIB],
    ['largeOutboxBytesMax', GIB / 16, 4 * GIB],
    ['outboxMessagesMax', 16, 2 ** 24],
    ['highWaterBytes', 1024, GIB],
    ['lowWaterBytes', 0, 2 ** 20 - 1],
    ['requestTimeoutMs', 1, 2 ** 31 - 1],
    ['unreachableTimeoutMs', 100, 3_600_000],
    ['laneIdleMs', 100, 86_400_000],
    ['lanesMax', 1, 65_536],
  ] as const)('accept %s from %i to %i', (name, min, max) => {
    for (const value of [min, max]) expect(read({ [name]: value })[name]).toBe(value)
    for (const value of [min - 1, max + 1]) expect(() => read({ [name]: value })).toThrow(`messaging.${name}`)
  })

  it('derive defaults from related options', () => {
    expect(read({ messageBytesMax: GIB, highWaterBytes: 4096 })).toMatchObject({
      largeOutboxBytesMax: GIB,
      lowWaterBytes: 1024,
    })
    expect(read({ highWaterBytes: GIB }).lowWaterBytes).toBe(262_144)
  })

  it.each([[null], [[]], [7], [{ t: 'text' }]])('reject %j as handlers', (handlers) => {
    expect(() => read({ handlers })).toThrow('messaging.handlers')
  })
})
