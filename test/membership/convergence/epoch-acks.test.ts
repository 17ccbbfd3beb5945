import { expect, it } from 'vitest'
import { EpochAcks } from '../../../src/membership/convergence/epoch-acks.js'
import type { Digest } from '../../../src/membership/model/model.js'
import { range, Scene, uid } from '../scene.js'

const FIRST = { number: 1, leader: uid(2) }
const SECOND = { number: 2, leader: uid(2) }

function setUp(children: readonly number[] = []) {
  const s = new Scene(50)
  const acks = new EpochAcks(s.context, {
    children: () => children.map(uid),
    towardsRoot: (avoided) => [uid(3), uid(4)].find((one) => !avoided.has(one)),
  })
  const receive = (members: number[], view?: Digest, epoch = FIRST) =>
    acks.receive(uid(3), { type: 'report', ...epoch, members: members.map(uid), view })
  acks.begin(FIRST, uid(2), true)
  return { s, acks, receive, step: s.stepper(() => acks.flush()) }
}

it('forwards each ack of the current epoch once, subject to a rate limit', () => {
  const { s, acks, receive, step } = setUp()
  expect(step().sent()).toEqual([
    { type: 'report', ...FIRST, members: [uid(1)], view: s.context.voters.view() },
  ])
  const { version } = acks
  receive([3, 3, 99])
  receive([5], undefined, SECOND)
  expect(acks.version).toBe(version)
  expect(acks.nextDeadline()).toBe(6)
  expect(step(5).sent()).toEqual([])
  expect(step(6).sent()).toEqual([{ type: 'report', ...FIRST, members: [uid(3)] }])
  expect(acks.nextDeadline()).toBeUndefined()
})

it('sends one message for its subtree once all children have acknowledged', () => {
  const { s, receive, step } = setUp([3])
  expect(step().sent()).toEqual([])
  receive([3, 7], s.context.voters.view())
  expect(step(1).sent()).toMatchObject([{ members: [1, 3, 7].map(uid) }])
})

it('does not wait long for a silent child', () => {
  const { acks, step } = setUp([3])
  expect(acks.nextDeadline()).toBe(25)
  expect(step(25).effects()).toEqual(['report 2'])
})

it('leaves a cycle when its own ack comes back', () => {
  const { s, receive, step } = setUp()
  step().effects()
  receive([1, 3], s.context.voters.view())
  expect(step(10).effects()).toEqual(['report 4'])
})

it('resends once after a timeout, and gives up on the tree after three', () => {
  const { s, acks, step } = setUp()
  step().effects()
  const resend = s.stepper(() => [acks.resendIfLate(), acks.flush()])
  expect([1249, 1250, 3749].map((ms) => resend(ms).effects().join())).toEqual(['', 'report 3', ''])
  expect(acks.isOverdue).toBe(false)
  s.time(3750)
  expect(acks.isOverdue).toBe(true)
})

it('resends all acks to a neighbour other than its children when the parent is lost', () => {
  const { acks, receive, step } = setUp()
  receive([3])
  step().effects()
  acks.lost(uid(4), () => true)
  expect(step(10).effects()).toEqual([])
  acks.lost(uid(2), () => true)
  expect(step().effects()).toEqual(['report 4', 'report 4'])
})

it('does not resend acks that the leader no longer needs', () => {
  const { acks, receive, step } = setUp()
  receive([3])
  step().effects()
  acks.lost(uid(2), () => false)
  expect(step(10).effects()).toEqual([])
})

it('starts each epoch without the previous acks', () => {
  const { acks, receive, step } = setUp()
  receive([3])
  step(2000).effects()
  acks.begin(SECOND, undefined, true)
  expect([acks.isOverdue, acks.has(uid(3), SECOND), acks.has(uid(1), FIRST)]).toEqual([false, false, false])
  expect(step().effects()).toEqual(['report 3'])
})

it('tracks up to eight distinct views', () => {
  const { acks, receive } = setUp()
  for (const n of range(2, 9)) receive([n], { high: 0, low: n })
  receive([10], { high: 0, low: 8 })
  expect(range(1, 10).filter((n) => !acks.has(uid(n), FIRST))).toEqual([9])
  expect(
    range(1, 10).filter((n) =>
      acks.has(uid(n), FIRST, [
        { high: 1, low: 2 },
        { high: 0, low: 8 },
      ]),
    ),
  ).toEqual([8, 10])
})

it('sends nothing as the leader, or when it acknowledges by gossip', () => {
  const { acks, receive, step } = setUp()
  const own = { number: 3, leader: uid(1) }
  acks.begin(SECOND, uid(2), false)
  expect(step().effects()).toEqual([])
  acks.begin(own, undefined, true)
  receive([3], undefined, own)
  expect(acks.version).toBe(1)
  expect(step().effects()).toEqual([])
})
