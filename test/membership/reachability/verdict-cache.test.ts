import { expect, it } from 'vitest'
import { RollCall } from '../../../src/membership/reachability/roll-call.js'
import { StaleObservers } from '../../../src/membership/reachability/stale-observers.js'
import { VerdictCache } from '../../../src/membership/reachability/verdict-cache.js'
import { numberOf, Scene, type Setup, uid } from '../scene.js'

function setUp(count: number, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const rollCalls = new RollCall(s.context, {
    isLinked: () => false,
    staleObservers: new StaleObservers(s.context),
  })
  const staleObservers = new StaleObservers(s.context)
  const cache = new VerdictCache(s.context, rollCalls, staleObservers)
  return {
    s,
    staleObservers,
    cache,
    step: s.stepper(() => {
      rollCalls.evaluate()
      cache.evaluate()
    }),
  }
}

it('treats an observer as stale until five seconds after its last recovery', () => {
  const { s, staleObservers } = setUp(5)
  const step = s.stepper(() => staleObservers.verdictsChanged())
  const stale = (ms: number) => {
    step(ms)
    return [...staleObservers.all()].map(numberOf)
  }
  s.setVerdicts([2, 3], [4], [2, 4])
  expect(stale(0)).toEqual([2])
  s.remove(2)
  s.setVerdicts([3])
  expect(stale(0)).toEqual([3])
  expect(staleObservers.all()).toBe(staleObservers.all())
  s.setVerdicts([])
  step(100)
  expect(staleObservers.nextDeadline()).toBe(5100)
  s.setVerdicts([3])
  step()
  expect(staleObservers.nextDeadline()).toBeUndefined()
  s.setVerdicts([])
  step(200)
  s.time(1000)
  staleObservers.discountPause(300)
  expect(staleObservers.nextDeadline()).toBe(5500)
  staleObservers.discountPause(9000)
  expect([5999, 6000].map(stale)).toEqual([[3], []])
})

it('recomputes provisional verdicts, and reuses unchanged ones', () => {
  const { s, staleObservers, cache, step } = setUp(2)
  s.admit(3)
  s.setPresence(3, { rollCall: 1 })
  s.suspects(1, [2])
  const { verdicts } = step().context
  expect([verdicts.status.size, cache.nextDeadline()]).toEqual([0, 500])
  expect(step(499).context.verdicts).toBe(verdicts)
  const { status } = step(500).context.verdicts
  expect([[...status.keys()], [...staleObservers.all()], cache.nextDeadline()]).toEqual([
    [uid(2)],
    [uid(2)],
    undefined,
  ])
  s.setPresence(3, { rollCall: 2 })
  s.setPresence(2, { rollCall: 1 })
  expect(step().context.verdicts.status).toBe(status)
  s.setPresence(2, { rollCall: 2 })
  expect(step().context.verdicts.status.size).toBe(0)
})

it('gives new observers twelve seconds to suspect an unreachable member', () => {
  const { s, cache, step } = setUp(3)
  s.suspects(1, [3])
  s.suspects(2, [3])
  step()
  step()
  s.add(4)
  s.add(5)
  step(100)
  s.add(6)
  step(200)
  cache.discountPause(800)
  expect(step(12_999).context.isUnreachable(uid(3))).toBe(true)
  expect(cache.nextDeadline()).toBe(13_000)
  expect(step(13_000).context.isUnreachable(uid(3))).toBe(false)
})

it('does not carry the previous topology into the next partition', () => {
  const { s, cache, step } = setUp(3)
  const suspect = (subjects: number[]) => {
    for (const n of [1, 2, 1]) {
      s.suspects(n, subjects)
      step()
    }
  }
  suspect([3])
  s.admit(4)
  step()
  suspect([])
  s.admit(5)
  suspect([3])
  expect([s.context.isUnreachable(uid(3)), cache.nextDeadline()]).toEqual([true, undefined])
})
