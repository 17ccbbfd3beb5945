import { expect, it } from 'vitest'
import type { Verdicts } from '../../../src/membership/context/verdicts.js'
import {
  collectSuspicions,
  computeVerdicts,
  degradedLinks,
  type ReachabilityInputs,
} from '../../../src/membership/reachability/aggregate.js'
import { numberOf, range, Scene, uid } from '../scene.js'

/**
 * `2>34`: node 2 reports 3 and 4 unreachable. `2~3`: it reports 3 stalled. The `silent` members have timed
 * out in the roll call, and all others have answered.
 */
function setUp(count: number, rows: string, silent: number[] = []) {
  const s = new Scene(count)
  for (const n of range(2, count)) if (!silent.includes(n)) s.setPresence(n, { rollCall: 1 })
  for (const [by, how, ...subjects] of rows.split(' '))
    s.suspects(Number(by), subjects.map(Number), how === '>' ? 'unreachable' : 'stalled')
  const verdicts = (more: Partial<ReachabilityInputs> = {}) =>
    computeVerdicts({
      state: s.state,
      overlay: s.context.overlay,
      policy: 'quorum',
      members: s.context.currentMembers(),
      timedOut: new Set(silent.map(uid)),
      stale: new Set(),
      ...more,
    })
  return { s, verdicts }
}
const listed = ({ status }: Verdicts) =>
  [...status].map(([of, verdict]) => `${numberOf(of)} ${verdict}`).join()

it.each([
  ['2>3', [], []],
  ['2>34', [], [2]],
  ['2>4 3>4', [], [4]],
  ['2>45 3>45', [], [2, 3]],
  ['2>34 3>2', [], []],
  ['2~34', [], []],
  ['2>34 5~2', [], []],
  ['2>13', [], [2]],
  ['2>5 3>5', [5], []],
  ['5>2 3>2', [4, 5], [4, 5]],
  ['5>2 3~4', [4, 5], [5]],
  ['5>2 3~5', [4, 5], []],
  ['5~2', [5], []],
  ['5>4', [4, 5], []],
  ['5>2 1>5 2>5 3>5', [4, 5], []],
])('given %s, with %j timed out, blames %j', (rows, silent, faulty) => {
  expect([...setUp(5, rows, silent).verdicts({ policy: 'any' }).faulty].map(numberOf)).toEqual(faulty)
})

it.each([
  ['2>34', [], '2 unreachable'],
  ['2>3 4~2', [], '2 stalled'],
  ['5~2', [5], ''],
  ['2~3 4>3', [], '3 unreachable'],
])('under any, given %s with %j timed out, concludes "%s"', (rows, silent, expected) => {
  expect(listed(setUp(5, rows, silent).verdicts({ policy: 'any' }))).toBe(expected)
})

it.each([
  ['2>5 3>5', ''],
  ['2>5 3~5', ''],
  ['2>5 3>5 4~5', '5 stalled'],
  ['1~5', '5 stalled'],
  ['2>15 3>15 4>5', ''],
])('under quorum, given %s, concludes "%s"', (rows, expected) => {
  expect(listed(setUp(5, rows).verdicts())).toBe(expected)
})

it.each([
  ['leaving', true],
  ['exiting', true],
  ['down', false],
  ['joining', false],
  ['weaklyUp', false],
] as const)('lets a member that is %s vouch for another: %s', (status, vouches) => {
  const { s, verdicts } = setUp(2, '1>2', [2])
  s.add(3, { status })
  s.setPresence(3, { rollCall: 1 })
  expect([
    verdicts().confirmed.has(uid(2)),
    verdicts({ isNewObserver: () => true }).confirmed.has(uid(2)),
  ]).toEqual([vouches, false])
  s.suspects(3, [2], 'stalled')
  expect(verdicts().confirmed.has(uid(2))).toBe(status !== 'down')
})

it('skips suspicions involving faulty members, by downed members, and of removed members', () => {
  const { s } = setUp(5, '1>235 2>3 4>13')
  s.move(4, 'down')
  s.remove(5)
  expect([...collectSuspicions(s.state, new Set([uid(2)]))]).toEqual([
    [uid(3), new Map([[uid(1), 'unreachable']])],
  ])
  s.suspects(3, [1], 'stalled')
  s.setVerdicts([3], [], [])
  expect(degradedLinks(s.state, s.context.verdicts)).toEqual([[uid(1), uid(2)]])
})
