import { expect, it } from 'vitest'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { RollCall } from '../../../src/membership/reachability/roll-call.js'
import { StaleObservers } from '../../../src/membership/reachability/stale-observers.js'
import { numberOf, range, Scene, type Setup, uid } from '../scene.js'

function setUp(count = 5, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const rollCalls = new RollCall(s.context, {
    isLinked: (to) => to !== uid(5),
    staleObservers: new StaleObservers(s.context),
  })
  const step = s.stepper(() => rollCalls.evaluate())
  step()
  const timedOut = (ms: number) => {
    step(ms)
    return [...rollCalls.timedOut()].map(numberOf)
  }
  return { s, rollCalls, step, timedOut, newest: (ms?: number) => step(ms).state.ownPresence.rollCall }
}

it('times out from the oldest unanswered roll call, three times later for unsuspected members', () => {
  const { s, rollCalls, step, timedOut } = setUp()
  s.setPresence(2, { rollCall: 1 })
  s.suspects(2, [3])
  step()
  s.setPresence(2, { rollCall: 2 })
  s.setPresence(5, { rollCall: 1 })
  step(400)
  expect([999, 1000, 2999, 3000].map(timedOut)).toEqual([[], [3], [3], [3, 4]])
  expect(rollCalls.timedOut()).toBe(rollCalls.timedOut())
  expect(rollCalls.nextDeadline()).toBe(3400)
  s.setPresence(3, { rollCall: 2 })
  expect(timedOut(3400)).toEqual([4, 5])
  s.remove(4)
  s.add(6)
  expect([3400, 6400].map(timedOut)).toEqual([[5], [5, 6]])
})

it.each([
  [1, 3, 'unreachable', 3],
  [3, 2, 'unreachable', 3],
  [3, 4, 'unreachable', 1],
  [3, 2, 'stalled', 0],
  [1, 3, 'stalled', 0],
] as const)(
  'if %i reports %i as %s, %i members time out after the base timeout',
  (by, subject, status, count) => {
    const { s, step, timedOut } = setUp()
    s.setPresence(2, { rollCall: 1 })
    s.suspects(by, [subject], status)
    step()
    expect(timedOut(1000)).toHaveLength(count)
  },
)

it('asks linked members directly, once, at half the timeout', () => {
  const { s, rollCalls, step } = setUp()
  s.context.publishedStatus = new Map([[uid(4), 'unreachable']])
  s.setPresence(2, { rollCall: 1 })
  step()
  expect([step(499).effects(), rollCalls.isAnswering(uid(3)), rollCalls.nextDeadline()]).toEqual([
    [],
    true,
    500,
  ])
  expect([step(500).effects(), rollCalls.isAnswering(uid(3)), rollCalls.nextDeadline()]).toEqual([
    ['digest 3'],
    false,
    1000,
  ])
  expect([step(999).effects(), rollCalls.isOpen()]).toEqual([[], true])
  step(1000)
  expect(rollCalls.isOpen()).toBe(false)
  rollCalls.discountPause(200)
  expect(rollCalls.nextDeadline()).toBe(1200)
  rollCalls.discountPause(9000)
  expect(rollCalls.nextDeadline()).toBe(1500)
  s.setVerdicts([3, 4], [5])
  expect(rollCalls.isOpen()).toBe(false)
})

it.each([
  ['silence', 20],
  ['stall', 100],
  ['gone', 200],
] as const)('defers the next roll call for %s until %i ms, and opens only one', (cause, ms) => {
  const { s, rollCalls, step, newest } = setUp()
  expect(rollCalls.open('silence', 1)).toBe(1)
  s.setPresence(2, { rollCall: 1 })
  step()
  expect([
    rollCalls.open('gone', 1),
    rollCalls.open(cause, 1),
    rollCalls.open('gone', 1),
    rollCalls.nextDeadline(),
  ]).toEqual([1, 1, 1, ms])
  expect([ms - 1, ms, 900].map(newest)).toEqual([1, 2, 2])
})

it.each([
  [99, 2],
  [100, 1],
])("reuses another member's roll call unless it arrives too soon: %i ms", (ms, expected) => {
  const { s, rollCalls, step, newest } = setUp()
  rollCalls.open('gone', 1)
  s.setPresence(2, { rollCall: 1 })
  step(ms)
  expect([199, 200].map(newest)).toEqual([1, expected])
})

it('applies the rate limit to a roll call that arrives while its own is deferred', () => {
  const { s, rollCalls, step } = setUp()
  s.setPresence(2, { rollCall: 1 })
  step()
  rollCalls.open('silence', 1)
  s.setPresence(2, { rollCall: 2 })
  step(10)
  expect(rollCalls.nextDeadline()).toBe(30)
})

it('does not wait if a second member is suspected', () => {
  const { s, rollCalls, newest } = setUp()
  s.suspects(2, [3])
  expect([rollCalls.open('gone', 1), newest()]).toEqual([0, 0])
  s.suspects(5, [3, 4])
  expect([rollCalls.open('gone', 1), newest()]).toEqual([1, 1])
  s.context.publishedStatus = new Map([[uid(4), 'unreachable']])
  s.suspects(4, [2], 'stalled')
  expect([...rollCalls.suspects()]).toEqual([[uid(3), 2]])
})

it('opens a roll call in a large cluster only if a failure may be undetected', () => {
  const { s, rollCalls, step, newest } = setUp(40)
  expect(setUp(11).rollCalls.open('silence', 1)).toBe(1)
  step(399)
  expect(rollCalls.open('silence', 5)).toBe(0)
  step(400)
  expect([4, 5].map((n) => rollCalls.open('silence', n))).toEqual([0, 1])
  rollCalls.open('gone', 5)
  expect([newest(600), rollCalls.nextDeadline()]).toEqual([0, undefined])
  s.suspects(2, [1])
  s.suspects(1, [3])
  expect([newest(), rollCalls.nextDeadline()]).toEqual([0, undefined])
  s.suspects(2, range(3, 17))
  expect(rollCalls.open('silence', 1)).toBe(0)
  s.suspects(2, range(3, 18))
  expect(rollCalls.open('silence', 1)).toBe(1)
})

it('challenges an observer once for each suspicion that is not promptly withdrawn', () => {
  const { s, rollCalls, step, newest } = setUp()
  s.suspects(2, [1])
  step()
  expect(rollCalls.nextDeadline()).toBe(200)
  s.suspects(2, [])
  step(100)
  expect(rollCalls.nextDeadline()).toBeUndefined()
  s.suspects(2, [1])
  expect([300, 499, 500].map(newest)).toEqual([0, 0, 256])
  s.suspects(3, [1])
  expect([600, 800, 900, 2000].map(newest)).toEqual([256, 512, 512, 512])
  s.suspects(2, [])
  s.suspects(3, [])
  step()
  s.suspects(2, [1])
  expect([3000, 3200].map(newest)).toEqual([512, 768])
})

it('does not challenge downed or unreachable observers', () => {
  const { s, newest } = setUp()
  s.move(2, 'down')
  s.suspects(1, [3])
  s.setVerdicts([4])
  for (const n of [2, 3, 4]) s.suspects(n, [1])
  expect([0, 200].map(newest)).toEqual([0, 0])
  s.setVerdicts([4], [], [])
  expect([200, 400].map(newest)).toEqual([0, 256])
})

it('rechecks its suspects with back-off, which a new suspect resets', () => {
  const { s, rollCalls, step, newest } = setUp()
  s.suspects(1, [2])
  step()
  expect(rollCalls.nextDeadline()).toBe(2000)
  for (const [n, seconds] of [2, 6, 14, 30, 62, 122, 182].entries())
    expect([seconds * 1000 - 1, seconds * 1000].map(newest)).toEqual([n, n + 1])
  s.suspects(1, [2, 3])
  expect([190_000, 192_000].map(newest)).toEqual([7, 8])
  s.setVerdicts([2])
  s.remove(3)
  expect([newest(200_000), rollCalls.nextDeadline()]).toEqual([8, undefined])
})

it('does not recheck a single suspect under any', () => {
  const { s, newest } = setUp(5, { aggregation: 'any' })
  s.suspects(1, [2])
  expect([0, 2000].map(newest)).toEqual([0, 0])
})

it.each([
  [20, [3], 1],
  [20, [3, 4], 18],
  [31, [3], 1],
])(
  'among %i members, suspecting %j itself, times out %i after the base timeout',
  (count, missed, expected) => {
    const { s, step, timedOut } = setUp(count)
    s.setPresence(2, { rollCall: 1 })
    s.suspects(1, missed)
    step()
    expect(timedOut(1000)).toHaveLength(expected)
  },
)

it('asks a member directly again in the next roll call', () => {
  const { s, step } = setUp(3)
  for (const rollCall of [1, 2]) {
    s.setPresence(2, { rollCall })
    s.setPresence(3, { rollCall: rollCall - 1 })
    step()
    expect(step(rollCall * 500).effects()).toEqual(['digest 3'])
  }
})

it.each([
  [31, 1],
  [32, 0],
])('among %i members, stalls open %i roll calls', (count, opened) => {
  const { rollCalls, step } = setUp(count)
  step(60_000)
  expect([rollCalls.open('stall', 10), rollCalls.open('silence', 10)]).toEqual([opened, 1])
})

it.each([
  [31, 1000, 3000],
  [32, 7000, 11_000],
])(
  'among %i members, with a second of lag, waits %i ms for suspects and %i ms for others',
  (count, suspectMs, ms) => {
    const { s, step, timedOut } = setUp(count, { downing: manual() })
    s.setPresence(2, { rollCall: 1 })
    s.suspects(2, [3])
    step()
    s.context.worstLagMs = 1000
    expect([suspectMs - 1, suspectMs, ms - 1].map(timedOut)).toEqual([[], [3], [3]])
    expect(timedOut(ms)).toHaveLength(count - 2)
  },
)

/** Of 40 members, all have answered except the `late` ones and member 3, which all its observers suspect. */
function setUpAnswered(late: readonly number[], setup: Setup = { downing: manual() }) {
  const scene = setUp(40, setup)
  const { s, step } = scene
  for (const n of range(2, 40)) if (n !== 3 && !late.includes(n)) s.setPresence(n, { rollCall: 1 })
  for (const observer of s.context.overlay.observersOf(uid(3))) s.suspects(numberOf(observer), [3])
  step()
  return scene
}

it('in a large cluster, keeps a member timed out when local lag grows later', () => {
  const { s, rollCalls, timedOut } = setUpAnswered([])
  expect(rollCalls.nextPulseMs()).toBe(250)
  expect([1040, 1042].map(timedOut)).toEqual([[], [3]])
  s.context.worstLagMs = 500
  expect(timedOut(1200)).toEqual([3])
  expect(rollCalls.nextPulseMs()).toBeUndefined()
})

it('in a large cluster, measures lag just as often while it lags', () => {
  const { s, rollCalls } = setUpAnswered([])
  s.context.worstLagMs = 10_000
  expect(rollCalls.nextPulseMs()).toBe(250)
})

it('in a large cluster, waits while an answer is expected, and one more timeout after the last', () => {
  const { s, timedOut } = setUpAnswered([4])
  expect(timedOut(2500)).toEqual([])
  s.setPresence(4, { rollCall: 1 })
  expect([2500, 3540, 3542].map(timedOut)).toEqual([[], [], [3]])
})

it("in a large cluster, extends the timeout by at most a quarter of the strategy's shortest time", () => {
  const { timedOut } = setUpAnswered([4], { downing: keepMajority({ downRemovalMarginMs: 6000 }) })
  expect([2499, 2500].map(timedOut)).toEqual([[], [3]])
})

it('in a large cluster, reuses a roll call that arrives in the same step as a suspicion', () => {
  const { s, rollCalls, step } = setUp(40)
  step(60_000)
  s.setPresence(2, { rollCall: 1 })
  expect(rollCalls.open('silence', 10)).toBe(1)
})

it.each([
  [[], 0],
  [[2], 0],
  [[2, 5], 0],
  [[2, 3], 1],
])('a new member of a large cluster whose peers %j are silent opens roll call %i', (silent, number) => {
  const s = new Scene(40)
  const rollCalls = new RollCall(s.context, {
    isLinked: (to) => to !== uid(5),
    silentPeers: () => silent.map(uid),
    staleObservers: new StaleObservers(s.context),
  })
  rollCalls.evaluate()
  expect(rollCalls.open('silence', 8)).toBe(number)
})
