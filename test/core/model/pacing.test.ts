import { expect, it } from 'vitest'
import { Env } from '../../../src/core/context/context.js'
import { makeUid } from '../../../src/core/model/address.js'
import { settingsOf } from '../machines.js'

it('size-dependent delays grow with event loop lag, and recover afterwards', () => {
  const uid = makeUid(1_700_000_000_000, 1)
  const address = { host: '10.0.0.1', port: 1001 }
  const env = new Env(settingsOf({ uid, nodeId: 'n1', address }))
  const identity = { uid, nodeId: 'n1', address, roles: [], appVersion: '' }
  env.state.addMember({ ...identity, status: 'up', upNumber: 1, cause: 'none', downReason: 'none' })
  env.beginStep(1000, 1000)
  expect(env.pauseMs(4)).toBe(4)
  env.beginStep(3000, 1000)
  expect(env.pauseMs(4)).toBe(20)
  env.beginStep(63_000, 63_000)
  expect(env.pauseMs(4)).toBeCloseTo(4, 1)
})
