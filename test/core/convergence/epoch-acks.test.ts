import { expect, it } from 'vitest'
import { Reports } from '../../../src/core/convergence/epoch-acks.js'
import type { Digest } from '../../../src/core/model/model.js'
import { range, Scene, uid } from '../scene.js'

const FIRST = { number: 1, leader: uid(2) }
const SECOND = { number: 2, leader: uid(2) }

function setUp() {
  const s = new Scene(50)
  const reports = new Reports(s.env, () => [uid(3), uid(4)])
  const hear = (members: number[], view?: Digest, epoch = FIRST) =>
    reports.receive(uid(3), { type: 'report', ...epoch, members: members.map(uid), view })
  reports.begin(FIRST, uid(2), true)
  return { s, reports, hear, step: s.stepper(() => reports.flush()) }
}

it('forwards each ack of the current epoch once, subject to a rate limit', () => {
  const { s, reports, hear, step } = setUp()
  expect(step().sent()).toEqual([
    { type: 'report', ...FIRST, members: [uid(1)], view: s.env.agreement.view() },
  ])
  const { version } = reports
  hear([3, 3, 99])
  hear([5], undefined, SECOND)
  expect(reports.version).toBeGreaterThan(version)
  expect(reports.nextDeadline()).toBe(6)
  expect(step(5).sent()).toEqual([])
  expect(step(6).sent()).toEqual([{ type: 'report', ...FIRST, members: [uid(3)] }])
  expect(reports.nextDeadline()).toBe(1250)
  s.time(1250)
  expect([reports.isOverdue, reports.nextDeadline()]).toEqual([true, undefined])
})

it('resends all acks to a neighbour other than its children when the parent is lost', () => {
  const { reports, hear, step } = setUp()
  hear([3])
  step().did()
  reports.lost(uid(4), () => true)
  expect(step(10).did()).toEqual([])
  reports.lost(uid(2), () => true)
  expect(step().did()).toEqual(['report 4', 'report 4'])
})

it('does not resend acks that the leader no longer needs', () => {
  const { reports, hear, step } = setUp()
  hear([3])
  step().did()
  reports.lost(uid(2), () => false)
  expect(step(10).did()).toEqual([])
})

it('starts each epoch without the previous acks', () => {
  const { reports, hear, step } = setUp()
  hear([3])
  step(2000).did()
  reports.begin(SECOND, undefined, true)
  expect([reports.isOverdue, reports.has(uid(3), SECOND), reports.has(uid(1), FIRST)]).toEqual([
    false,
    false,
    false,
  ])
  expect(step().did()).toEqual(['report 3'])
})

it('tracks up to eight distinct views', () => {
  const { reports, hear } = setUp()
  for (const n of range(2, 9)) hear([n], { high: 0, low: n })
  hear([10], { high: 0, low: 8 })
  expect(range(1, 10).filter((n) => !reports.has(uid(n), FIRST))).toEqual([9])
  expect(
    range(1, 10).filter((n) =>
      reports.has(uid(n), FIRST, [
        { high: 1, low: 2 },
        { high: 0, low: 8 },
      ]),
    ),
  ).toEqual([8, 10])
})

it('sends nothing as the leader, or when it acknowledges by gossip', () => {
  const { reports, hear, step } = setUp()
  const own = { number: 3, leader: uid(1) }
  reports.begin(SECOND, uid(2), false)
  expect(step().did()).toEqual([])
  reports.begin(own, undefined, true)
  hear([3], undefined, own)
  expect(step().did()).toEqual([])
})
