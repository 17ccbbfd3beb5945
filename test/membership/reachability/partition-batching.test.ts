import { expect, it } from 'vitest'
import { PartitionBatching } from '../../../src/membership/reachability/partition-batching.js'
import { RollCall } from '../../../src/membership/reachability/roll-call.js'
import { StaleObservers } from '../../../src/membership/reachability/stale-observers.js'
import { numberOf, Scene, type Setup, uid } from '../scene.js'

function setUp(setup: Setup = {}) {
  const s = new Scene(20, setup)
  const stable: { sinceMs?: number } = {}
  const rollCalls = new RollCall(s.context, {
    isLinked: () => false,
    staleObservers: new StaleObservers(s.context),
  })
  const batching = new PartitionBatching(s.context, rollCalls, () => stable.sinceMs)
  const published = (ms: number) => {
    s.time(ms)
    rollCalls.evaluate()
    s.context.publishedStatus = batching.evaluate()
    return [...s.context.publishedStatus.keys()].map(numberOf)
  }
  const markUnreachable = (...all: number[]) => {
    s.suspects(2, all)
    s.setVerdicts(all)
  }
  return { s, batching, stable, published, markUnreachable }
}

it('batches verdicts that arrive together, each time', () => {
  const { batching, published, markUnreachable } = setUp()
  markUnreachable(5)
  published(100)
  markUnreachable(5, 6)
  expect([105, 115].map(published)).toEqual([[], []])
  expect(batching.evaluate()).toBe(batching.evaluate())
  expect(batching.nextDeadline()).toBe(116)
  expect([published(116), batching.nextDeadline()]).toEqual([[5, 6], undefined])
  markUnreachable(5, 6, 7)
  expect([5000, 5011].map(published)).toEqual([
    [5, 6],
    [5, 6, 7],
  ])
})

it('publishes stalls and recoveries during a batch, and drops withdrawn verdicts', () => {
  const { s, batching, published } = setUp()
  s.setVerdicts([], [5, 6])
  published(0)
  s.setVerdicts([5], [7])
  expect(published(1)).toEqual([5, 7])
  expect(s.context.publishedStatus.get(uid(5))).toBe('stalled')
  s.setVerdicts([])
  published(2)
  expect(batching.nextDeadline()).toBeUndefined()
})

it.each([[[]], [[5, 6]]])('waits longer if the suspects are %j', (suspected) => {
  const { s, batching, published } = setUp()
  s.suspects(2, suspected)
  s.setVerdicts([5])
  expect([0, 249].map(published)).toEqual([[], []])
  expect([batching.nextDeadline(), published(250)]).toEqual([250, [5]])
})

it('holds a verdict for a second if the member has just recovered', () => {
  const { s, published, markUnreachable } = setUp()
  markUnreachable(5)
  published(0)
  published(11)
  markUnreachable()
  published(100)
  s.setVerdicts([])
  published(150)
  markUnreachable(5)
  expect([200, 1099, 1100].map(published)).toEqual([[], [], [5]])
})

it.each([
  [[5], [], 1250],
  [[5], [5], 900],
  [[5, 6], [5, 6], 1250],
])(
  'during a roll call, publishes %j, with a second observer suspecting %j, at %i ms',
  (all, seconded, ms) => {
    const { s, published, markUnreachable } = setUp()
    markUnreachable(...all)
    s.suspects(3, seconded)
    published(0)
    s.setPresence(2, { rollCall: 1 })
    expect([900, 1249, 1250].find((nowMs) => published(nowMs).length > 0)).toBe(ms)
  },
)

it.each([
  [undefined, 5250],
  [-1000, 1900],
  [0, 1900],
  [1000, 2900],
])('with stableAfterMs running since %s, waits for slow answers until %i ms', (sinceMs, ms) => {
  const { s, batching, stable, published, markUnreachable } = setUp({ rollCallTimeoutMs: 5000 })
  if (sinceMs !== undefined) stable.sinceMs = sinceMs
  markUnreachable(5, 6)
  published(0)
  s.setPresence(2, { rollCall: 1 })
  expect([published(ms - 1), batching.nextDeadline()]).toEqual([[], ms])
  expect(batching.firmDeadline()).toBe(sinceMs === undefined ? undefined : ms)
  expect([published(ms), batching.firmDeadline()]).toEqual([[5, 6], undefined])
})
