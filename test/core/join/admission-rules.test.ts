import { expect, it } from 'vitest'
import { prepareShutdown } from '../../../src/core/convergence/cluster-shutdown.js'
import { leaseMajorityRule } from '../../../src/core/downing/strategies/lease-majority.js'
import { Admission, type AdmissionHooks } from '../../../src/core/join/admission.js'
import { NO_UID, type UniqueAddress } from '../../../src/core/model/address.js'
import { digestOf } from '../../../src/core/model/config-check.js'
import { CORE_LIMITS } from '../../../src/core/model/limits.js'
import type { JoinRefusal, JoinRequest } from '../../../src/core/model/model.js'
import type { IdentityVerdict } from '../../../src/core/model/settings.js'
import { at, delta, entry, peer, range, Scene, type Setup, uid } from '../scene.js'

const REQUEST: JoinRequest = { roles: ['a'], appVersion: '2', configuration: undefined, proof: undefined }

function setUp(count = 3, setup: Setup = {}, hooks: Partial<AdmissionHooks> = {}) {
  const s = new Scene(count, setup)
  const door = new Admission(s.context, {
    names: () => ({ named: uid(7) }),
    isLeftOver: () => false,
    seesGone: () => false,
    hears: () => false,
    ...hooks,
  })
  const step = s.stepper(() => {
    door.evaluate()
    door.welcomeJoiners()
  })
  const join = (who: UniqueAddress, more: Partial<JoinRequest> = {}) => {
    door.join(who, { ...REQUEST, ...more })
    return s
  }
  return { s, door, step, join }
}

it('on becoming a member, sends one ack to each linked node that asked earlier', () => {
  const { s, door, join } = setUp(0)
  for (const n of [6, 5, 4]) door.initJoin(uid(n))
  expect(s.sent()[0]).toEqual({ type: 'initJoinNack', reason: 'notJoined', named: uid(7) })
  expect(join(peer(5)).sent()).toEqual([{ type: 'initJoinNack', reason: 'notJoined' }])
  door.linkDown(uid(5))
  s.add(1)
  door.opened([])
  door.opened([])
  expect(s.effects()).toEqual(['initJoinAck 4', 'initJoinAck 6'])
})

it.each(['joining', 'weaklyUp', 'up', 'leaving'] as const)('offers admission while it is %s', (status) => {
  const { s, door } = setUp(0)
  s.add(1, { status })
  s.state.lineage = { generation: 0, founder: uid(2), peak: 1 }
  door.initJoin(uid(5))
  expect(s.sent()).toEqual([{ type: 'initJoinAck', founder: uid(2) }])
})

it.each(['exits', 'gives way'])('neither admits nor invites while it %s', (what) => {
  const { s, door, join } = setUp()
  door.invite(peer(6))
  s.effects()
  if (what === 'exits') s.move(1, 'exiting')
  else s.state.yieldsTo = [at(9)]
  door.invite(peer(7))
  door.linkUp(peer(6))
  expect(s.effects()).toEqual([])
  door.initJoin(uid(5))
  expect(join(peer(5)).sent()).toMatchObject([{ reason: 'closing' }, { reason: 'closing' }])
})

it('answers as a non-member if its cluster has ended', () => {
  const { door, join } = setUp(3, {}, { isLeftOver: () => true })
  const nack = { type: 'initJoinNack', reason: 'notJoined', named: NO_UID }
  door.initJoin(uid(5))
  expect(join(peer(5)).sent()).toEqual([nack, nack])
})

it('invites a non-member for 30 s, or until it joins', () => {
  const { s, door, step } = setUp()
  for (const n of [2, 5, 5, 6]) door.invite(peer(n))
  door.linkUp(peer(5))
  door.linkUp(peer(7))
  expect(s.effects()).toEqual(['connect 5', 'connect 6', 'initJoinAck 5'])
  s.admit(6)
  s.add(4, { address: at(5) })
  s.add(8, { address: at(5) })
  s.setVerdicts([8])
  expect(step(29_999).effects()).toEqual(['disconnect 6'])
  expect(door.nextDeadline()).toBe(30_000)
  expect(step(30_000).effects()).toEqual(['disconnect 5'])
  door.invite(peer(5))
  expect(s.effects()).toEqual(['connect 5'])
})

it('bounds invitations and pending joins', () => {
  const { s, door, join } = setUp()
  for (const n of range(10, 270)) door.invite(peer(n))
  expect(s.effects()).toHaveLength(256)
  for (const n of range(10, 265)) join(peer(n, 2)).effects()
  expect(join(peer(300, 2)).sent()).toMatchObject([{ reason: 'clusterFull' }])
  expect(join(peer(265, 2)).sent()).toMatchObject([{ reason: 'verifying' }])
  door.linkDown(uid(10))
  expect(door.waiting()).toHaveLength(255)
})

it('retries a bounded number of joins with unknown identity', () => {
  let verdict: IdentityVerdict = 'unknown'
  const { door, join, step } = setUp(3, { identify: () => verdict })
  for (const n of range(10, 270)) join(peer(n))
  expect(door.nextDeadline()).toBe(10)
  door.linkDown(uid(10))
  verdict = 'impostor'
  expect(step().sent()).toHaveLength(255)
  expect(door.nextDeadline()).toBeUndefined()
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
  expect(join(peer(9), { redraws: true }).sent()).toEqual(refusal('olderIncarnation', 10))
  expect(join(peer(9, 10)).sent()).toEqual(refusal('olderIncarnation', 10))
  expect(join(peer(9)).sent()).toEqual([])
  expect(join(peer(15, 20)).sent()).toEqual(refusal('duplicateNodeId'))
  expect(join(peer(15, 20), { redraws: true }).sent()).toEqual(refusal('olderIncarnation', 20))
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
  const { s, door, join, step } = setUp()
  expect(join(peer(5, 5, 2)).effects()).toEqual(['probe 2', 'joinPending 5'])
  join(peer(6, 3)).effects()
  door.probed(uid(3), 'unknown')
  door.probed(uid(2), 'alive')
  expect(step(14_999).sent()).toMatchObject([{ reason: 'addressInUse' }])
  expect(door.nextDeadline()).toBe(15_000)
  expect(step(15_000).sent()).toMatchObject([{ reason: 'duplicateNodeId' }])
  expect(door.waiting()).toEqual([])
  expect(s.status(3)).toBe('up')
})

it.each([
  [22_999, 'joining'],
  [23_000, undefined],
])('waits for a downed predecessor; if removed at %i, the joiner is %s', (ms, status) => {
  const { s, door, join, step } = setUp()
  join(peer(5, 2)).effects()
  door.probed(uid(2), 'gone')
  door.probed(uid(2), 'alive')
  expect(step(20_000).effects()).toEqual([])
  expect(door.nextDeadline()).toBeUndefined()
  expect(join(peer(5, 2)).context.takeEffects()).toMatchObject([{ message: { reason: 'replacing' } }])
  s.remove(2)
  expect(step(ms).status(5)).toBe(status)
  expect(door.waiting()).toEqual([])
})

it.each<[string, Setup, Partial<AdmissionHooks>, string, number]>([
  ['unreachable', {}, {}, 'down', 1],
  ['heard here', {}, { hears: () => true }, 'up', 0],
  ['left to the lease', { downing: leaseMajorityRule() }, {}, 'up', 1],
  ['gone', { downing: leaseMajorityRule() }, { seesGone: () => true }, 'down', 1],
])('handles a conflicting member that is %s', (_, setup, hooks, status, waiting) => {
  const { s, door, join, step } = setUp(3, setup, hooks)
  join(peer(5, 2))
  s.setVerdicts([2])
  expect(step().status(2)).toBe(status)
  step(15_000)
  expect(door.waiting()).toHaveLength(waiting)
})

it('batches welcomes while more joiners are expected', () => {
  const { s, door, join, step } = setUp()
  for (const n of [2, 5, 6, 7, 8]) door.initJoin(uid(n))
  s.time(5000)
  join(peer(5)).effects()
  expect(door.nextDeadline()).toBe(5103)
  door.linkDown(uid(6))
  s.admit(7)
  expect(step(5100).effects()).toEqual([])
  expect(step(5101).effects()).toEqual(['welcome 5'])
  s.time(6000)
  join(peer(9))
  s.time(6010)
  join(peer(10))
  expect(door.nextDeadline()).toBe(6101)
  join(peer(8))
  s.time(6011)
  join(peer(8))
  expect(door.nextDeadline()).toBe(6011.5)
  door.linkDown(uid(9))
  expect(step(6012).effects()).toEqual(['welcome 10', 'welcome 8'])
})

it.each([
  [35_000, 5000],
  [10_000, 2000],
])('with joinTimeoutMs %i, delays a welcome by at most %i ms', (joinTimeoutMs, longestMs) => {
  const { door, join } = setUp(3, { joinTimeoutMs })
  for (const n of range(10, 1000)) door.initJoin(uid(n))
  join(peer(5))
  expect(door.nextDeadline()).toBe(longestMs)
})

it('welcomes again after a pause, or on a new link', () => {
  const { s, door, join, step } = setUp()
  join(peer(5))
  step(1).effects()
  s.time(20)
  join(peer(5))
  expect(step(21).effects()).toEqual([])
  join(peer(5))
  expect(step(22).effects()).toEqual(['welcome 5'])
  door.linkDown(uid(5))
  join(peer(5))
  expect(step(23).effects()).toEqual(['welcome 5'])
})

it('extends a large batch while joiners arrive, and with event loop lag', () => {
  const { s, door, join, step } = setUp()
  for (const n of range(4, 43)) door.initJoin(uid(n))
  for (const n of range(4, 23)) join(peer(n))
  s.effects()
  expect(door.nextDeadline()).toBe(1100)
  s.time(1000)
  join(peer(24))
  expect(step(2000).effects()).toEqual([])
  s.context.worstLagMs = 500
  expect(door.nextDeadline()).toBe(3095)
  s.context.worstLagMs = 60_000
  expect(step(4999).effects()).toEqual([])
  expect(step(5000).effects()).toHaveLength(21)
})
