import { expect, it } from 'vitest'
import { NO_UID, type UniqueAddress } from '../../../src/base/address.js'
import { prepareShutdown } from '../../../src/membership/convergence/cluster-shutdown.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { Admission, type AdmissionHooks } from '../../../src/membership/join/admission.js'
import { digestOf } from '../../../src/membership/model/config-check.js'
import { CORE_LIMITS } from '../../../src/membership/model/limits.js'
import type { JoinRefusal, JoinRequest } from '../../../src/membership/model/model.js'
import type { IdentityVerdict } from '../../../src/membership/model/settings.js'
import { at, delta, entry, peer, range, Scene, type Setup, uid } from '../scene.js'

const REQUEST: JoinRequest = { roles: ['a'], appVersion: '2', configuration: undefined, proof: undefined }

function setUp(count = 3, setup: Setup = {}, hooks: Partial<AdmissionHooks> = {}) {
  const s = new Scene(count, setup)
  const admission = new Admission(s.context, {
    names: () => ({ named: uid(7) }),
    isLeftOver: () => false,
    seesGone: () => false,
    hears: () => false,
    ...hooks,
  })
  const step = s.stepper(() => {
    admission.evaluate()
    admission.welcomeJoiners()
  })
  const join = (who: UniqueAddress, more: Partial<JoinRequest> = {}) => {
    admission.join(who, { ...REQUEST, ...more })
    return s
  }
  return { s, admission, step, join }
}

it('on becoming a member, sends one ack to each linked node that asked earlier', () => {
  const { s, admission, join } = setUp(0)
  for (const n of [6, 5, 4]) admission.initJoin(uid(n))
  expect(s.sent()[0]).toEqual({ type: 'initJoinNack', reason: 'notJoined', named: uid(7) })
  expect(join(peer(5)).sent()).toEqual([{ type: 'initJoinNack', reason: 'notJoined' }])
  admission.linkDown(uid(5))
  s.add(1)
  admission.opened([])
  admission.opened([])
  expect(s.effects()).toEqual(['initJoinAck 4', 'initJoinAck 6'])
})

it.each(['joining', 'weaklyUp', 'up', 'leaving'] as const)('offers admission while it is %s', (status) => {
  const { s, admission } = setUp(0)
  s.add(1, { status })
  s.state.lineage = { generation: 0, founder: uid(2), peak: 1 }
  admission.initJoin(uid(5))
  expect(s.sent()).toEqual([{ type: 'initJoinAck', founder: uid(2) }])
})

it.each(['exits', 'gives way'])('neither admits nor invites while it %s', (what) => {
  const { s, admission, join } = setUp()
  admission.invite(peer(6))
  s.effects()
  if (what === 'exits') s.move(1, 'exiting')
  else s.state.yieldsTo = [at(9)]
  admission.invite(peer(7))
  admission.linkUp(peer(6))
  expect(s.effects()).toEqual([])
  admission.initJoin(uid(5))
  expect(join(peer(5)).sent()).toMatchObject([{ reason: 'closing' }, { reason: 'closing' }])
})

it('answers as a non-member if its cluster has ended', () => {
  const { admission, join } = setUp(3, {}, { isLeftOver: () => true })
  const nack = { type: 'initJoinNack', reason: 'notJoined', named: NO_UID }
  admission.initJoin(uid(5))
  expect(join(peer(5)).sent()).toEqual([nack, nack])
})

it('invites a non-member for 30 s, or until it joins', () => {
  const { s, admission, step } = setUp()
  for (const n of [2, 5, 5, 6]) admission.invite(peer(n))
  admission.linkUp(peer(5))
  admission.linkUp(peer(7))
  expect(s.effects()).toEqual(['connect 5', 'connect 6', 'initJoinAck 5'])
  s.admit(6)
  s.add(4, { address: at(5) })
  s.add(8, { address: at(5) })
  s.setVerdicts([8])
  expect(step(29_999).effects()).toEqual(['disconnect 6'])
  expect(admission.nextDeadline()).toBe(30_000)
  expect(step(30_000).effects()).toEqual(['disconnect 5'])
  admission.invite(peer(5))
  expect(s.effects()).toEqual(['connect 5'])
})

it('bounds invitations and pending joins', () => {
  const { s, admission, join } = setUp()
  for (const n of range(10, 270)) admission.invite(peer(n))
  expect(s.effects()).toHaveLength(256)
  for (const n of range(10, 265)) join(peer(n, 2)).effects()
  expect(join(peer(300, 2)).sent()).toMatchObject([{ reason: 'clusterFull' }])
  expect(join(peer(265, 2)).sent()).toMatchObject([{ reason: 'verifying' }])
  admission.linkDown(uid(10))
  expect(admission.waiting()).toHaveLength(255)
})

it('retries a bounded number of joins with unknown identity', () => {
  let verdict: IdentityVerdict = 'unknown'
  const { admission, join, step } = setUp(3, { identify: () => verdict })
  for (const n of range(10, 270)) join(peer(n))
  expect(admission.nextDeadline()).toBe(10)
  admission.linkDown(uid(10))
  verdict = 'impostor'
  expect(step().sent()).toHaveLength(255)
  expect(admission.nextDeadline()).toBeUndefined()
})

it('a refusal carries its reason and the uid to exceed', () => {
  const { s, join } = setUp(3, { configuration: ['a=1'] })
  const refusal = (reason: JoinRefusal, above?: number) => [
    { type: 'joinRefused', reason, configuration: [], above: above && uid(above) },
  ]
  s.add(10)
  s.remove(10)
  s.add(20)
  expect(join(peer(10)).sent()).toEqual(refusal('removedIncarnation', 10))
  expect(join(peer(2, 9)).sent()).toEqual(refusal('uidCollision'))
  expect(join(peer(9)).sent()).toEqual(refusal('olderIncarnation', 10))
  expect(join(peer(9, 10)).sent()).toEqual(refusal('olderIncarnation', 10))
  expect(join(peer(15, 20)).sent()).toEqual(refusal('olderIncarnation', 20))
  s.move(20, 'down')
  expect(join(peer(15, 20)).sent()).toEqual(refusal('olderIncarnation', 20))
  s.state.raiseFloor(uid(30))
  expect(join(peer(25)).sent()).toEqual(refusal('olderIncarnation', 30))
  expect(join(peer(40, 40, 1)).sent()).toEqual(refusal('addressInUse'))
  for (const half of [{ high: 0 }, { low: 0 }])
    expect(join(peer(40), { configuration: { ...digestOf(['a=1']), ...half } }).sent()).toMatchObject([
      { reason: 'incompatibleConfiguration', configuration: ['a=1'] },
    ])
  prepareShutdown(s.context)
  expect(join(peer(40)).events()).toEqual([{ type: 'joinRejected', node: peer(40), reason: 'shuttingDown' }])
})

it.each([
  [CORE_LIMITS.membersMax, {}],
  [CORE_LIMITS.tombstonesMax, { status: 'removed', cause: 'left' }],
] as const)('is full with %i entries %o', (count, more) => {
  const { s, join } = setUp()
  s.state.merge(delta({ members: range(4, count - 1).map((n) => entry(n, more)) }), uid(2))
  expect(join(peer(20_000)).sent()).toEqual([])
  expect(join(peer(20_001)).sent()).toMatchObject([{ reason: 'clusterFull' }])
})

it('refuses once, when the conflicting member answers or verification times out', () => {
  const { s, admission, join, step } = setUp()
  expect(join(peer(5, 5, 2)).effects()).toEqual(['probe 2', 'joinPending 5'])
  join(peer(6, 3)).effects()
  admission.probed(uid(3), 'unknown')
  admission.probed(uid(2), 'alive')
  expect(step(14_999).sent()).toMatchObject([{ reason: 'addressInUse' }])
  expect(admission.nextDeadline()).toBe(15_000)
  expect(step(15_000).sent()).toMatchObject([{ reason: 'duplicateNodeId' }])
  expect(admission.waiting()).toEqual([])
  expect(s.status(3)).toBe('up')
})

it.each([
  [22_999, 'joining'],
  [23_000, undefined],
])('waits for a downed predecessor; if removed at %i, the joiner is %s', (ms, status) => {
  const { s, admission, join, step } = setUp()
  join(peer(5, 2)).effects()
  admission.probed(uid(2), 'gone')
  admission.probed(uid(2), 'alive')
  expect(step(20_000).effects()).toEqual([])
  expect(admission.nextDeadline()).toBeUndefined()
  expect(join(peer(5, 2)).context.takeEffects()).toMatchObject([{ message: { reason: 'replacing' } }])
  s.remove(2)
  expect(step(ms).status(5)).toBe(status)
  expect(admission.waiting()).toEqual([])
})

it.each<[string, Setup, Partial<AdmissionHooks>, string, number]>([
  ['unreachable', {}, {}, 'down', 1],
  ['heard here', {}, { hears: () => true }, 'up', 0],
  ['left to the lease', { downing: leaseMajorityRule() }, {}, 'up', 1],
  ['gone', { downing: leaseMajorityRule() }, { seesGone: () => true }, 'down', 1],
])('handles a conflicting member that is %s', (_, setup, hooks, status, waiting) => {
  const { s, admission, join, step } = setUp(3, setup, hooks)
  join(peer(5, 2))
  s.setVerdicts([2])
  expect(step().status(2)).toBe(status)
  step(15_000)
  expect(admission.waiting()).toHaveLength(waiting)
})

it('batches welcomes while more joiners are expected', () => {
  const { s, admission, join, step } = setUp()
  for (const n of [2, 5, 6, 7, 8]) admission.initJoin(uid(n))
  s.time(5000)
  join(peer(5)).effects()
  expect(admission.nextDeadline()).toBe(5103)
  admission.linkDown(uid(6))
  s.admit(7)
  expect(step(5100).effects()).toEqual([])
  expect(step(5101).effects()).toEqual(['welcome 5'])
  s.time(6000)
  join(peer(9))
  s.time(6010)
  join(peer(10))
  expect(admission.nextDeadline()).toBe(6101)
  join(peer(8))
  s.time(6011)
  join(peer(8))
  expect(admission.nextDeadline()).toBe(6011.5)
  admission.linkDown(uid(9))
  expect(step(6012).effects()).toEqual(['welcome 10', 'welcome 8'])
})

it.each([
  [35_000, 5000],
  [10_000, 2000],
])('with joinTimeoutMs %i, delays a welcome by at most %i ms', (joinTimeoutMs, longestMs) => {
  const { admission, join } = setUp(3, { joinTimeoutMs })
  for (const n of range(10, 1000)) admission.initJoin(uid(n))
  join(peer(5))
  expect(admission.nextDeadline()).toBe(longestMs)
})

it('welcomes again after a pause, or on a new link', () => {
  const { s, admission, join, step } = setUp()
  join(peer(5))
  step(1).effects()
  s.time(20)
  join(peer(5))
  expect(step(21).effects()).toEqual([])
  join(peer(5))
  expect(step(22).effects()).toEqual(['welcome 5'])
  admission.linkDown(uid(5))
  join(peer(5))
  expect(step(23).effects()).toEqual(['welcome 5'])
})

it('extends a large batch while joiners arrive, and with event loop lag', () => {
  const { s, admission, join, step } = setUp()
  for (const n of range(4, 43)) admission.initJoin(uid(n))
  for (const n of range(4, 23)) join(peer(n))
  s.effects()
  expect(admission.nextDeadline()).toBe(1100)
  s.time(1000)
  join(peer(24))
  expect(step(2000).effects()).toEqual([])
  s.context.worstLagMs = 500
  expect(admission.nextDeadline()).toBe(3095)
  s.context.worstLagMs = 60_000
  expect(step(4999).effects()).toEqual([])
  expect(step(5000).effects()).toHaveLength(21)
})
