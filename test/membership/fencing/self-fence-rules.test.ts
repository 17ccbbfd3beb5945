import { expect, it } from 'vitest'
import { downAll } from '../../../src/membership/downing/strategies/down-all.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { SelfFence } from '../../../src/membership/fencing/self-fence.js'
import { GossipLinks } from '../../../src/membership/gossip/gossip-links.js'
import { at, peer, range, Scene, type Setup, uid } from '../scene.js'

function setUp(count = 3, setup: Setup = {}) {
  const s = new Scene(count, { downing: keepMajority({ downRemovalMarginMs: 10_000 }), ...setup })
  const links = new GossipLinks(s.context, () => {})
  const calls = { putOffMs: undefined as number | undefined, owing: [] as number[], heardMs: 0 }
  const fence = new SelfFence(s.context, links, {
    deferredUntilMs: () => calls.putOffMs,
    owed: () => calls.owing.map((n) => ({ uid: uid(n), heardMs: calls.heardMs, sinceMs: calls.heardMs })),
  })
  links.up(peer(2), 1)
  const answer = (n: number, answers: number) =>
    fence.receive(uid(n), { type: 'digest', high: 0, low: 0, answers })
  const questions = () => {
    links.flush()
    return s.sent().flatMap((m) => (m.type === 'digest' ? (m.asks ?? []) : []))
  }
  return { s, fence, calls, answer, questions, step: s.stepper(() => fence.evaluate()) }
}

it('fences, checks its membership and resumes, after each pause', () => {
  const { s, fence, answer, questions, step } = setUp()
  s.move(2, 'leaving')
  for (const n of [1, 2]) {
    fence.paused(4999)
    expect(fence.isChecking).toBe(false)
    fence.paused(5000)
    expect(fence.isUrgent).toBe(true)
    expect(step().events()).toEqual([{ type: 'selfFenced', gapMs: 5000, cause: 'stoodStill' }])
    expect(fence.isUrgent).toBe(false)
    expect(questions()).toEqual([n])
    answer(2, n)
    answer(3, 0)
    expect(fence.isUrgent).toBe(true)
    expect(step(n * 1000).effects()).toEqual(['selfConfirmed'])
    answer(2, n)
    expect([fence.isUrgent, fence.isWorkSuspended, questions()]).toEqual([false, false, []])
  }
})

it('ignores stale answers and those of members that are not up, and asks again when members change', () => {
  const { s, fence, answer, questions, step } = setUp()
  s.admit(4)
  s.move(3, 'down')
  fence.paused(5000)
  answer(2, 1)
  fence.paused(5000)
  answer(2, 1)
  for (const n of [3, 4, 9]) answer(n, 2)
  expect(step().effects()).toEqual(['selfFenced'])
  expect(questions()).toEqual([2])
  fence.late(9999)
  step()
  expect(questions()).toEqual([])
  s.move(4, 'up')
  step()
  expect(questions()).toEqual([2])
  fence.late(10_000)
  expect(questions()).toEqual([3])
})

it('needs a quorum in a new roll call after each long pause, but not after a later short one', () => {
  const { s, fence, answer, questions, step } = setUp()
  for (const n of [1, 2]) {
    fence.paused(10_000)
    answer(2, n)
    step()
    step()
    expect([fence.isChecking, fence.isUrgent, s.state.newest.rollCall, questions()]).toEqual([
      true,
      false,
      n,
      [],
    ])
  }
  s.setPresence(2, { rollCall: 2 })
  expect(step().effects()).toEqual(['selfConfirmed'])
  fence.paused(5000)
  step()
  answer(2, 3)
  expect(fence.isUrgent).toBe(true)
})

it.each([true, false])('defers its roll call, and reuses that of another member: %s', (isOthers) => {
  const { s, fence, calls, answer, step } = setUp()
  calls.putOffMs = 2000
  fence.paused(10_000)
  answer(2, 1)
  expect([step().effects(), s.state.newest.rollCall, fence.nextDeadline()]).toEqual([['selfFenced'], 0, 2000])
  if (isOthers) s.setPresence(3, { rollCall: 1 })
  else calls.putOffMs = undefined
  expect([step(2000).effects(), s.state.newest.rollCall, fence.nextDeadline()]).toEqual([[], 1, undefined])
  s.setPresence(2, { rollCall: 1 })
  expect(step().effects()).toEqual(['selfConfirmed'])
})

it('needs no roll call under a strategy without a quorum rule', () => {
  const { fence, answer, step } = setUp(3, { downing: downAll() })
  fence.paused(99_000)
  answer(2, 1)
  expect(step().state.newest.rollCall).toBe(0)
})

it("accepts a joiner's answer before the cluster has formed", () => {
  const { s, fence, answer, step } = setUp(0)
  s.admit(2)
  s.admit(3, { status: 'down' })
  fence.paused(50_000)
  expect(fence.isChecking).toBe(false)
  s.admit(1)
  fence.paused(50_000)
  answer(3, 1)
  expect(step().effects()).toEqual(['selfFenced'])
  answer(2, 1)
  expect(step().effects()).toEqual(['selfConfirmed'])
  expect(s.state.newest.rollCall).toBe(0)
})

it.each<Setup>([{ seeds: [at(2)] }, { lastMembers: [peer(2)] }])(
  'as the sole member, searches for others for two seconds after the last pause: %#',
  (setup) => {
    const { fence, step } = setUp(1, setup)
    fence.paused(5000)
    step()
    fence.paused(5000)
    step(1000).effects()
    expect(step(2999).effects()).toEqual([])
    expect(fence.nextDeadline()).toBe(3000)
    expect(step(3000).effects()).toEqual(['selfConfirmed'])
  },
)

it.each([
  ['down', true],
  ['down', false],
  ['exiting', true],
  ['exiting', false],
] as const)(
  'with one other member that is %s, fences unless it has confirmed its exit: %s',
  (status, exitConfirmed) => {
    const { s, fence } = setUp(2, { lastMembers: [peer(1)] })
    s.move(2, status)
    s.setPresence(2, { exitConfirmed })
    fence.paused(5000)
    expect(fence.isChecking).toBe(!exitConfirmed)
  },
)

it('never resumes once it is down', () => {
  const { s, fence, answer, step } = setUp()
  fence.paused(5000)
  answer(2, 1)
  s.move(1, 'down')
  expect(step().effects()).toEqual(['selfFenced'])
})

it('suspends work each time it lacks a quorum for too long', () => {
  const { s, fence, answer, step } = setUp()
  s.setVerdicts([2, 3])
  step()
  s.setVerdicts([2, 3])
  expect(step(29_999).effects()).toEqual([])
  expect(fence.nextDeadline()).toBe(30_000)
  step(30_000)
  fence.paused(5000)
  answer(2, 1)
  expect(step().events()).toEqual([{ type: 'selfFenced', gapMs: 30_000, cause: 'tooFew' }])
  s.setVerdicts([2])
  step()
  answer(3, 2)
  expect(step().effects()).toEqual([])
  s.setPresence(3, { rollCall: s.state.newest.rollCall })
  expect(step().effects()).toEqual(['selfConfirmed'])
  s.move(3, 'down')
  step()
  expect(fence.nextDeadline()).toBe(60_000)
})

it.each([
  [4000, 2, 1000, 23_000],
  [4000, 9, 0, 15_000],
  [4000, 1, 9000, 30_000],
  [5000, 1, 0, 30_000],
])('after lagging %i ms in %i steps until %i ms ago, fences after %i ms', (lateMs, turns, agoMs, ms) => {
  const { s, fence, step } = setUp()
  for (const n of range(1, turns)) {
    s.time(n * lateMs)
    fence.late(lateMs)
  }
  s.setVerdicts([2, 3])
  step(turns * lateMs + agoMs)
  expect(fence.nextDeadline()).toBe(s.context.nowMs + ms)
})

it.each([
  [[2, 3], 2, 22_000, true],
  [[2, 3], 9, 15_000, true],
  [[3], 9, 15_000, false],
  [[2, 3], 0, 30_000, false],
])('without answers from %j after %i late steps, fences after %i ms: %s', (owing, turns, ms, holds) => {
  const { s, fence, calls, answer, step } = setUp()
  for (const round of [1, 2]) {
    for (const _ of range(1, turns)) {
      s.time(s.context.nowMs + 4000)
      fence.late(4000)
    }
    Object.assign(calls, { owing, heardMs: s.context.nowMs })
    step()
    expect(fence.nextDeadline()).toBe(turns > 0 ? calls.heardMs + ms : undefined)
    expect(step(calls.heardMs + ms - 1).effects()).toEqual([])
    expect(step(calls.heardMs + ms).effects()).toEqual(holds ? ['selfFenced'] : [])
    calls.owing = []
    step()
    answer(2, round)
    step()
    s.setPresence(2, { rollCall: s.state.newest.rollCall })
    expect(step().effects()).toEqual(holds ? ['selfConfirmed'] : [])
  }
})

it.each([
  [keepMajority({ downRemovalMarginMs: 0 }), 23_000],
  [leaseMajorityRule({ downRemovalMarginMs: 0 }), 25_000],
  [keepMajority({ stableAfterMs: 0 }), undefined],
])('leaves time for a downing decision before it fences: %#', (downing, ms) => {
  const { s, fence, step } = setUp(3, { downing })
  s.setVerdicts([2, 3])
  step()
  expect(fence.nextDeadline()).toBe(ms)
})
