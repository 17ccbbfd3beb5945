import { expect, it } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import { Context } from '../../../src/membership/context/context.js'
import { settingsOf } from '../machines.js'

it('size-dependent delays grow with event loop lag, and recover afterwards', () => {
  const uid = makeUid(1_700_000_000_000, 1)
  const address = { host: '10.0.0.1', port: 1001 }
  const context = new Context(settingsOf({ uid, nodeId: 'n1', address }))
  const identity = { uid, nodeId: 'n1', address, roles: [], appVersion: '' }
  context.state.addMember({ ...identity, status: 'up', upNumber: 1, cause: 'none', downReason: 'none' })
  context.beginStep(1000, 1000)
  expect(context.scaledDelayMs(4)).toBe(4)
  context.beginStep(3000, 1000)
  expect(context.scaledDelayMs(4)).toBe(20)
  context.beginStep(63_000, 63_000)
  expect(context.scaledDelayMs(4)).toBeCloseTo(4, 1)
})
