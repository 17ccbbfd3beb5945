import { expect, it } from 'vitest'
import { RollCall } from '../../../src/core/reachability/roll-call.js'
import { Returns } from '../../../src/core/reachability/stale-observers.js'
import { Judgement } from '../../../src/core/reachability/verdict-cache.js'
import { numberOf, Scene, type Setup, uid } from '../scene.js'

function setUp(count: number, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const calls = new RollCall(s.env, { isLinked: () => false, returns: new Returns(s.env) })
  const returns = new Returns(s.env)
  const judgement = new Judgement(s.env, calls, returns)
  return {
    s,
    returns,
    judgement,
    step: s.stepper(() => {
      calls.attend()
      judgement.settle()
    }),
  }
}

it('treats an observer as stale until five seconds after its last recovery', () => {
  const { s, returns } = setUp(5)
  const step = s.stepper(() => returns.judged())
  const unsettled = (ms: number) => {
    step(ms)
    return [...returns.unsettled()].map(numberOf)
  }
  s.misses([2, 3], [4], [2, 4])
  expect(unsettled(0)).toEqual([2])
  s.remove(2)
  s.misses([3])
  expect(unsettled(0)).toEqual([3])
  expect(returns.unsettled()).toBe(returns.unsettled())
  s.misses([])
  step(100)
  expect(returns.nextDeadline()).toBe(5100)
  s.misses([3])
  step()
  expect(returns.nextDeadline()).toBeUndefined()
  s.misses([])
  step(200)
  s.time(1000)
  returns.excuse(300)
  expect(returns.nextDeadline()).toBe(5500)
  returns.excuse(9000)
  expect([5999, 6000].map(unsettled)).toEqual([[3], []])
})

it('recomputes provisional verdicts, and reuses unchanged ones', () => {
  const { s, returns, judgement, step } = setUp(2)
  s.admit(3)
  s.says(3, { rollCall: 1 })
  s.accuses(1, [2])
  const { verdicts } = step().env
  expect([verdicts.status.size, judgement.nextDeadline()]).toEqual([0, 500])
  expect(step(499).env.verdicts).toBe(verdicts)
  const { status } = step(500).env.verdicts
  expect([[...status.keys()], [...returns.unsettled()], judgement.nextDeadline()]).toEqual([
    [uid(2)],
    [uid(2)],
    undefined,
  ])
  s.says(3, { rollCall: 2 })
  s.says(2, { rollCall: 1 })
  expect(step().env.verdicts.status).toBe(status)
  s.says(2, { rollCall: 2 })
  expect(step().env.verdicts.status.size).toBe(0)
})

it('gives new observers twelve seconds to suspect an unreachable member', () => {
  const { s, judgement, step } = setUp(3)
  s.accuses(1, [3])
  s.accuses(2, [3])
  step()
  step()
  s.add(4)
  s.add(5)
  step(100)
  s.add(6)
  step(200)
  judgement.excuse(800)
  expect(step(12_999).env.isUnreachable(uid(3))).toBe(true)
  expect(judgement.nextDeadline()).toBe(13_000)
  expect(step(13_000).env.isUnreachable(uid(3))).toBe(false)
})

it('does not carry the previous topology into the next partition', () => {
  const { s, judgement, step } = setUp(3)
  const accuse = (subjects: number[]) => {
    for (const n of [1, 2, 1]) {
      s.accuses(n, subjects)
      step()
    }
  }
  accuse([3])
  s.admit(4)
  step()
  accuse([])
  s.admit(5)
  accuse([3])
  expect([s.env.isUnreachable(uid(3)), judgement.nextDeadline()]).toEqual([true, undefined])
})
