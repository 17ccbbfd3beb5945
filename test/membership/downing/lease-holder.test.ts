import { expect, it } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import { Context } from '../../../src/membership/context/context.js'
import { LeaseHolder } from '../../../src/membership/downing/lease/holder.js'
import { settingsOf } from '../machines.js'

it('suspends the release timer while the lease records a removal', () => {
  const self = { uid: makeUid(1000, 1), nodeId: 'a', address: { host: 'h', port: 1 } }
  const context = new Context(settingsOf(self))
  const lease = new LeaseHolder(context)
  const gone = makeUid(1000, 2)
  lease.request({ acquireDelayMs: 0, releaseAfterMs: 40_000 }, 'verdict')
  lease.tick()
  lease.answered({ outcome: 'granted', token: 1, removed: [] })
  lease.tick()
  expect(lease.nextDeadline()).toBe(40_000)
  expect(lease.ensureRecorded([gone])).toBe(false)
  context.nowMs = 50_000
  lease.tick()
  // A deadline in the past would make the machine spin without time passing.
  expect(lease.nextDeadline()).toBeUndefined()
  lease.answered({ outcome: 'noted', removed: [gone] })
  expect(lease.nextDeadline()).toBe(40_000)
  lease.tick()
  expect(context.takeEffects().map(({ type }) => type)).toEqual(['acquireLease', 'noteLease', 'releaseLease'])
})

it('holds the lease for releaseAfterMs after its last target is removed', () => {
  const self = { uid: makeUid(1000, 1), nodeId: 'a', address: { host: 'h', port: 1 } }
  const context = new Context(settingsOf(self))
  const lease = new LeaseHolder(context)
  lease.request({ acquireDelayMs: 0, releaseAfterMs: 40_000 }, 'verdict')
  lease.tick()
  lease.answered({ outcome: 'granted', token: 1 })
  const requests = () => context.takeEffects().map(({ type }) => type)
  expect(requests()).toEqual(['acquireLease'])
  for (const number of [2, 3]) {
    const uid = makeUid(1000, number)
    context.state.addMember({
      ...{ uid, nodeId: `n${number}`, address: { host: 'h', port: number }, roles: [], appVersion: '' },
      ...{ status: 'up', upNumber: number, cause: 'none', downReason: 'none' },
    })
    lease.holdUntilRemoved([uid])
    context.nowMs += 30_000
    lease.tick()
    expect(lease.nextDeadline(), 'not while it is a member').toBeUndefined()
    context.state.changeMember(uid, { status: 'removed', cause: 'downed' })
    lease.tick()
    context.nowMs += 39_999
    lease.tick()
    expect(requests()).toEqual([])
    expect(lease.nextDeadline()).toBe(context.nowMs + 1)
  }
  context.nowMs += 1
  lease.tick()
  expect(requests()).toEqual(['releaseLease'])
})
