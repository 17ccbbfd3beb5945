import { expect, it } from 'vitest'
import {
  collectAccusations,
  computeVerdicts,
  degradedLinks,
  type ReachabilityInputs,
  type Verdicts,
} from '../../../src/core/reachability/aggregate.js'
import { numberOf, range, Scene, uid } from '../scene.js'

/**
 * `2>34`: node 2 reports 3 and 4 unreachable. `2~3`: it reports 3 stalled. The `silent` members have timed
 * out in the roll call, and all others have answered.
 */
function setUp(count: number, words: string, silent: number[] = []) {
  const s = new Scene(count)
  for (const n of range(2, count)) if (!silent.includes(n)) s.says(n, { rollCall: 1 })
  for (const [by, how, ...subjects] of words.split(' '))
    s.accuses(Number(by), subjects.map(Number), how === '>' ? 'unreachable' : 'stalled')
  const judged = (more: Partial<ReachabilityInputs> = {}) =>
    computeVerdicts({
      state: s.state,
      overlay: s.env.overlay,
      policy: 'quorum',
      living: s.env.living(),
      unheard: new Set(silent.map(uid)),
      unsettled: new Set(),
      ...more,
    })
  return { s, judged }
}
const listed = ({ status }: Verdicts) => [...status].map(([of, word]) => `${numberOf(of)} ${word}`).join()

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
])('given %s, with %j timed out, blames %j', (words, silent, culprits) => {
  expect([...setUp(5, words, silent).judged({ policy: 'any' }).culprits].map(numberOf)).toEqual(culprits)
})

it.each([
  ['2>34', [], '2 unreachable'],
  ['2>3 4~2', [], '2 stalled'],
  ['5~2', [5], ''],
  ['2~3 4>3', [], '3 unreachable'],
])('under any, given %s with %j timed out, concludes "%s"', (words, silent, expected) => {
  expect(listed(setUp(5, words, silent).judged({ policy: 'any' }))).toBe(expected)
})

it.each([
  ['2>5 3>5', ''],
  ['2>5 3~5', ''],
  ['2>5 3>5 4~5', '5 stalled'],
  ['1~5', '5 stalled'],
  ['2>15 3>15 4>5', ''],
])('under quorum, given %s, concludes "%s"', (words, expected) => {
  expect(listed(setUp(5, words).judged())).toBe(expected)
})

it.each([
  ['leaving', true],
  ['exiting', true],
  ['down', false],
  ['joining', false],
  ['weaklyUp', false],
] as const)('lets a member that is %s vouch for another: %s', (status, vouches) => {
  const { s, judged } = setUp(2, '1>2', [2])
  s.add(3, { status })
  s.says(3, { rollCall: 1 })
  expect([judged().confirmed.has(uid(2)), judged({ isFresh: () => true }).confirmed.has(uid(2))]).toEqual([
    vouches,
    false,
  ])
  s.accuses(3, [2], 'stalled')
  expect(judged().confirmed.has(uid(2))).toBe(status !== 'down')
})

it('skips suspicions involving faulty members, by downed members, and of removed members', () => {
  const { s } = setUp(5, '1>235 2>3 4>13')
  s.move(4, 'down')
  s.remove(5)
  expect([...collectAccusations(s.state, new Set([uid(2)]))]).toEqual([
    [uid(3), new Map([[uid(1), 'unreachable']])],
  ])
  s.accuses(3, [1], 'stalled')
  s.misses([3], [], [])
  expect(degradedLinks(s.state, s.env.verdicts)).toEqual([[uid(1), uid(2)]])
})
