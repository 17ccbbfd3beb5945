import { expect, it } from 'vitest'
import { Cuts } from '../../../src/core/reachability/partition-batching.js'
import { RollCall } from '../../../src/core/reachability/roll-call.js'
import { Returns } from '../../../src/core/reachability/stale-observers.js'
import { numberOf, Scene, type Setup, uid } from '../scene.js'

function setUp(setup: Setup = {}) {
  const s = new Scene(20, setup)
  const quiet: { sinceMs?: number } = {}
  const calls = new RollCall(s.env, { isLinked: () => false, returns: new Returns(s.env) })
  const cuts = new Cuts(s.env, calls, () => quiet.sinceMs)
  const told = (ms: number) => {
    s.time(ms)
    calls.attend()
    s.env.told = cuts.settle()
    return [...s.env.told.keys()].map(numberOf)
  }
  const convict = (...all: number[]) => {
    s.accuses(2, all)
    s.misses(all)
  }
  return { s, cuts, quiet, told, convict }
}

it('batches verdicts that arrive together, each time', () => {
  const { cuts, told, convict } = setUp()
  convict(5)
  told(100)
  convict(5, 6)
  expect([105, 115].map(told)).toEqual([[], []])
  expect(cuts.settle()).toBe(cuts.settle())
  expect(cuts.nextDeadline()).toBe(116)
  expect([told(116), cuts.nextDeadline()]).toEqual([[5, 6], undefined])
  convict(5, 6, 7)
  expect([5000, 5011].map(told)).toEqual([
    [5, 6],
    [5, 6, 7],
  ])
})

it('publishes stalls and recoveries during a batch, and drops withdrawn verdicts', () => {
  const { s, cuts, told } = setUp()
  s.misses([], [5, 6])
  told(0)
  s.misses([5], [7])
  expect(told(1)).toEqual([5, 7])
  expect(s.env.told.get(uid(5))).toBe('stalled')
  s.misses([])
  told(2)
  expect(cuts.nextDeadline()).toBeUndefined()
})

it.each([[[]], [[5, 6]]])('waits longer if the suspects are %j', (accused) => {
  const { s, cuts, told } = setUp()
  s.accuses(2, accused)
  s.misses([5])
  expect([0, 249].map(told)).toEqual([[], []])
  expect([cuts.nextDeadline(), told(250)]).toEqual([250, [5]])
})

it('holds a verdict for a second if the member has just recovered', () => {
  const { s, told, convict } = setUp()
  convict(5)
  told(0)
  told(11)
  convict()
  told(100)
  s.misses([])
  told(150)
  convict(5)
  expect([200, 1099, 1100].map(told)).toEqual([[], [], [5]])
})

it.each([
  [[5], [], 1250],
  [[5], [5], 900],
  [[5, 6], [5, 6], 1250],
])(
  'during a roll call, publishes %j, with a second observer suspecting %j, at %i ms',
  (all, seconded, ms) => {
    const { s, told, convict } = setUp()
    convict(...all)
    s.accuses(3, seconded)
    told(0)
    s.says(2, { rollCall: 1 })
    expect([900, 1249, 1250].find((nowMs) => told(nowMs).length > 0)).toBe(ms)
  },
)

it.each([
  [undefined, 5250],
  [-1000, 1900],
  [0, 1900],
  [1000, 2900],
])('with stableAfterMs running since %s, waits for slow answers until %i ms', (sinceMs, ms) => {
  const { s, cuts, quiet, told, convict } = setUp({ rollCallTimeoutMs: 5000 })
  if (sinceMs !== undefined) quiet.sinceMs = sinceMs
  convict(5, 6)
  told(0)
  s.says(2, { rollCall: 1 })
  expect([told(ms - 1), cuts.nextDeadline()]).toEqual([[], ms])
  expect(cuts.firmDeadline()).toBe(sinceMs === undefined ? undefined : ms)
  expect([told(ms), cuts.firmDeadline()]).toEqual([[5, 6], undefined])
})
