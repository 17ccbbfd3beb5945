import { expect, it } from 'vitest'
import { Cuts } from '../../../src/core/reachability/partition-batching.js'
import { RollCall } from '../../../src/core/reachability/roll-call.js'
import { Returns } from '../../../src/core/reachability/stale-observers.js'
import { Hearsay } from '../../../src/core/reachability/suspicion-debounce.js'
import { Settling } from '../../../src/core/rule-scheduler.js'
import { range, Scene, type Setup } from '../scene.js'

/** The rules were evaluated at time 0, and one second has passed. */
function setUp(count = 100, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const rollCall = new RollCall(s.env, { isLinked: () => true, returns: new Returns(s.env) })
  const settling = new Settling(
    s.env,
    () => 0,
    new Hearsay(s.env, new Cuts(s.env, rollCall, () => undefined)),
  )
  const look = () => settling.done(undefined, undefined)
  look()
  s.time(1000)
  const waitMs = () => Math.max(0, settling.dueMs() - s.env.nowMs)
  return { s, settling, look, waitMs }
}

it('waits for more suspicions, and then only for simultaneous failures', () => {
  const { s, waitMs } = setUp()
  for (const n of range(2, 5)) s.accuses(n, [20])
  expect(waitMs()).toBe(200)
  s.time(1010)
  s.accuses(6, [20])
  expect(waitMs()).toBe(5)
  s.accuses(7, [21])
  expect(waitMs()).toBe(190)
})

it('waits once for a bad link, and again only after its suspicion is gone', () => {
  const { s, look, waitMs } = setUp(1000)
  s.accuses(2, [20])
  expect(waitMs()).toBe(500)
  s.time(1500)
  look()
  s.time(2000)
  s.accuses(3, [21])
  expect(waitMs()).toBe(0)
  for (const n of [2, 3]) s.remove(n)
  look()
  s.time(3000)
  s.accuses(4, [22])
  expect(waitMs()).toBe(500)
})

it.each<[string, number, Setup, (all: ReturnType<typeof setUp>) => void]>([
  ['in a small cluster', 31, {}, () => {}],
  ['if one suspicion suffices', 100, { aggregation: 'any' }, () => {}],
  ['if this node is suspected', 100, {}, ({ s }) => s.accuses(3, [1])],
  ['if a member has a verdict', 100, {}, ({ s }) => s.misses([21])],
  ['with another change', 100, {}, ({ s }) => s.move(3, 'leaving')],
  ['when a rule is due', 100, {}, ({ settling }) => settling.wantedBy(1000)],
])('does not wait %s', (_, count, setup, also) => {
  const all = setUp(count, setup)
  all.s.accuses(2, [20])
  also(all)
  expect(all.waitMs()).toBe(0)
})
