/** Q6 of docs/internals/membership-protocol.md: each absentee has its own timer. `stableAfterMs` is 5 s. */
import { expect, it } from 'vitest'
import { DowningDriver } from '../../../src/membership/downing/driver.js'
import { IsolatedLeaver } from '../../../src/membership/fencing/self-fence.js'
import { Leaving } from '../../../src/membership/leave/leaving.js'
import { SILENT_LEAVER } from '../../../src/membership/state/member-status.js'
import { peer, range, type Setup, uid } from '../scene.js'
import { FULL_STEPS, stepsOf } from '../steps.js'

function setUp(count: number, setup: Setup = {}) {
  const { s, epochs } = stepsOf(count, setup)
  const driver = new DowningDriver(s.context, epochs, () => false)
  const step = s.stepper(() => {
    driver.observe()
    driver.decideIfDue()
  })
  const miss = (atMs: number, ...absent: number[]) => {
    s.setVerdicts(absent)
    step(atMs)
  }
  const downAt = (ms: number) => range(1, 9).filter((n) => step(ms).status(n) === 'down')
  step()
  return { s, driver, miss, downAt }
}

it('marks each member when it has been unreachable for stableAfterMs', () => {
  const { s, driver, miss, downAt } = setUp(7)
  miss(0, 7)
  miss(2500, 6, 7)
  miss(4900, 5, 6, 7)
  expect([driver.nextDeadline(), downAt(5000), downAt(5001)]).toEqual([5001, [], [7]])
  expect(s.events()).toMatchObject([{ down: [peer(7)], evidence: { unstable: true } }])
  expect([downAt(5002), driver.nextDeadline()]).toEqual([[7], 7501])
  expect([downAt(7500), downAt(7501)]).toEqual([[7], [6, 7]])
})

it('leaves the decision to the strategy if that comes within 2 s', () => {
  const { miss, downAt } = setUp(5)
  miss(0, 5)
  miss(2000, 4, 5)
  expect([downAt(7000), downAt(7001)]).toEqual([[], [4, 5]])
})

it('waits for the down-all deadline beside a member with only full steps', () => {
  const { s, miss, downAt } = setUp(5)
  s.admit(6, { knowsQuorumSteps: undefined })
  miss(0, 5)
  miss(4000, 4, 5)
  expect([downAt(7000), downAt(7001)]).toEqual([[], [5]])
})

it('does not count a member that has just returned towards the quorum', () => {
  const { miss, downAt } = setUp(5)
  miss(0, 3, 4, 5)
  miss(3000, 4, 5)
  expect([downAt(5001), downAt(8001)]).toEqual([[], [4, 5]])
})

it('marks a silent joiner although promotions keep restarting the wait for stability', () => {
  const { s, miss, downAt } = setUp(3)
  s.admit(4)
  miss(0, 4)
  s.add(5)
  expect([downAt(4000), downAt(5001)]).toEqual([[], [4]])
})

it('gives an exiting member the mark of a silent leaver, without an event', () => {
  const { s, miss, downAt } = setUp(5)
  s.move(5, 'exiting')
  miss(0, 5)
  miss(4000, 4, 5)
  expect([downAt(5000), downAt(5001), s.events()]).toEqual([[], [5], []])
  expect(s.state.members.get(uid(5))).toMatchObject(SILENT_LEAVER)
})

it('gives that mark to no member beside one with only full steps', () => {
  const { s, miss, downAt } = setUp(5)
  s.admit(6, { knowsQuorumSteps: undefined })
  s.move(5, 'exiting')
  miss(0, 5)
  miss(4000, 4, 5)
  expect(downAt(7001)).toEqual([])
})

it('downs this node if a restart has ended the other vote and a joiner is unreachable', () => {
  const { s, miss, downAt } = setUp(2, { self: peer(2) })
  s.admit(3)
  s.restart(1)
  miss(0, 1, 3)
  expect(downAt(5001)).toEqual([1, 2])
})

it('a silent leaver that learns of its mark has left', () => {
  const { s } = stepsOf(3)
  s.move(1, 'down', SILENT_LEAVER)
  expect(new Leaving(s.context, undefined as never).termination()?.reason).toBe('left')
})

it.each([
  [{}, 2000],
  [FULL_STEPS, undefined],
])('a leaver without a quorum suspends its work even beside a member that stays: %j', (setup, overdueMs) => {
  const { s } = stepsOf(5, { self: peer(5), ...setup })
  const leaver = new IsolatedLeaver(s.context)
  s.move(5, 'leaving')
  s.setPresence(1, { cut: 1 })
  s.setVerdicts([1, 2, 3])
  leaver.overdueMs()
  s.time(2000)
  expect(leaver.overdueMs()).toBe(overdueMs)
})
