import { expect, it } from 'vitest'
import { PartitionBatching } from '../../../src/membership/reachability/partition-batching.js'
import { RollCall } from '../../../src/membership/reachability/roll-call.js'
import { StaleObservers } from '../../../src/membership/reachability/stale-observers.js'
import { SuspicionDebounce } from '../../../src/membership/reachability/suspicion-debounce.js'
import { RuleScheduler } from '../../../src/membership/rule-scheduler.js'
import { range, Scene, type Setup } from '../scene.js'

/** The rules were evaluated at time 0, and one second has passed. */
function setUp(count = 100, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const rollCall = new RollCall(s.context, {
    isLinked: () => true,
    staleObservers: new StaleObservers(s.context),
  })
  const scheduler = new RuleScheduler(
    s.context,
    () => 0,
    new SuspicionDebounce(s.context, new PartitionBatching(s.context, rollCall, () => undefined)),
  )
  const evaluate = () => scheduler.done(undefined, undefined)
  evaluate()
  s.time(1000)
  const waitMs = () => Math.max(0, scheduler.dueMs() - s.context.nowMs)
  return { s, scheduler, evaluate, waitMs }
}

it('waits for more suspicions, and then only for simultaneous failures', () => {
  const { s, waitMs } = setUp()
  for (const n of range(2, 5)) s.suspects(n, [20])
  expect(waitMs()).toBe(200)
  s.time(1010)
  s.suspects(6, [20])
  expect(waitMs()).toBe(5)
  s.suspects(7, [21])
  expect(waitMs()).toBe(190)
})

it('waits once for a bad link, and again only after its suspicion is gone', () => {
  const { s, evaluate, waitMs } = setUp(1000)
  s.suspects(2, [20])
  expect(waitMs()).toBe(500)
  s.time(1500)
  evaluate()
  s.time(2000)
  s.suspects(3, [21])
  expect(waitMs()).toBe(0)
  for (const n of [2, 3]) s.remove(n)
  evaluate()
  s.time(3000)
  s.suspects(4, [22])
  expect(waitMs()).toBe(500)
})

it.each<[string, number, Setup, (all: ReturnType<typeof setUp>) => void]>([
  ['in a small cluster', 31, {}, () => {}],
  ['if one suspicion suffices', 100, { aggregation: 'any' }, () => {}],
  ['if this node is suspected', 100, {}, ({ s }) => s.suspects(3, [1])],
  ['if a member has a verdict', 100, {}, ({ s }) => s.setVerdicts([21])],
  ['with another change', 100, {}, ({ s }) => s.move(3, 'leaving')],
  ['when a rule is due', 100, {}, ({ scheduler }) => scheduler.requestBy(1000)],
])('does not wait %s', (_, count, setup, also) => {
  const all = setUp(count, setup)
  all.s.suspects(2, [20])
  also(all)
  expect(all.waitMs()).toBe(0)
})
