import { expect, it } from 'vitest'
import { Env } from '../../../src/core/context/context.js'
import { LeaseHold } from '../../../src/core/downing/lease/holder.js'
import { makeUid } from '../../../src/core/model/address.js'
import { settingsOf } from '../machines.js'

it('suspends the release timer while the lease records a removal', () => {
  const self = { uid: makeUid(1000, 1), nodeId: 'a', address: { host: 'h', port: 1 } }
  const env = new Env(settingsOf(self))
  const lease = new LeaseHold(env)
  const gone = makeUid(1000, 2)
  lease.request({ acquireDelayMs: 0, releaseAfterMs: 40_000 }, 'verdict')
  lease.tick()
  lease.answered({ outcome: 'granted', token: 1, removed: [] })
  lease.tick()
  expect(lease.nextDeadline()).toBe(40_000)
  expect(lease.notes([gone])).toBe(false)
  env.nowMs = 50_000
  lease.tick()
  // A deadline in the past would make the machine spin without time passing.
  expect(lease.nextDeadline()).toBeUndefined()
  lease.answered({ outcome: 'noted', removed: [gone] })
  expect(lease.nextDeadline()).toBe(40_000)
  lease.tick()
  expect(env.takeEffects().map(({ type }) => type)).toEqual(['acquireLease', 'noteLease', 'releaseLease'])
})

it('holds the lease for releaseAfterMs after its last target is removed', () => {
  const self = { uid: makeUid(1000, 1), nodeId: 'a', address: { host: 'h', port: 1 } }
  const env = new Env(settingsOf(self))
  const lease = new LeaseHold(env)
  lease.request({ acquireDelayMs: 0, releaseAfterMs: 40_000 }, 'verdict')
  lease.tick()
  lease.answered({ outcome: 'granted', token: 1 })
  const requests = () => env.takeEffects().map(({ type }) => type)
  expect(requests()).toEqual(['acquireLease'])
  for (const number of [2, 3]) {
    const uid = makeUid(1000, number)
    env.state.addMember({
      ...{ uid, nodeId: `n${number}`, address: { host: 'h', port: number }, roles: [], appVersion: '' },
      ...{ status: 'up', upNumber: number, cause: 'none', downReason: 'none' },
    })
    lease.used([uid])
    env.nowMs += 30_000
    lease.tick()
    expect(lease.nextDeadline(), 'not while it is a member').toBeUndefined()
    env.state.changeMember(uid, { status: 'removed', cause: 'downed' })
    lease.tick()
    env.nowMs += 39_999
    lease.tick()
    expect(requests()).toEqual([])
    expect(lease.nextDeadline()).toBe(env.nowMs + 1)
  }
  env.nowMs += 1
  lease.tick()
  expect(requests()).toEqual(['releaseLease'])
})
