/** Node 3 was a member, and may have promoted joiner 4. */
import { expect, it } from 'vitest'
import { DoubtedNewcomers } from '../../../src/core/downing/lease/possibly-up-joiners.js'
import { leaseMajorityRule } from '../../../src/core/downing/strategies/lease-majority.js'
import { Scene, uid } from '../scene.js'

function setUp(cause: 'downed' | 'left', hasSeenItGo: boolean) {
  const s = new Scene(3, { downing: leaseMajorityRule() })
  const doubted = new DoubtedNewcomers(s.env)
  s.admit(4)
  if (hasSeenItGo) doubted.observe()
  s.remove(3, cause)
  doubted.observe()
  return { s, doubted }
}

it.each([true, false])(
  'tracks the joiner until it is up, but no later joiner; removal observed: %s',
  (hasSeenItGo) => {
    const { s, doubted } = setUp('downed', hasSeenItGo)
    s.admit(5)
    doubted.observe()
    expect([4, 5].filter((n) => doubted.mayInclude(uid(n)))).toEqual([4])
    s.move(4, 'up', { upNumber: 4 })
    doubted.observe()
    expect(doubted.mayInclude(uid(4))).toBe(false)
  },
)

it.each([true, false])(
  'tracks no joiner if the member left gracefully; removal observed: %s',
  (hasSeenItGo) => {
    const { s, doubted } = setUp('left', hasSeenItGo)
    s.misses([4])
    expect([uid(4), undefined].filter((holder) => doubted.mayInclude(holder))).toEqual([])
  },
)

it('assumes that an unnamed lease holder may be the joiner while that is unreachable', () => {
  const { s, doubted } = setUp('downed', true)
  expect(doubted.mayInclude(undefined)).toBe(false)
  s.misses([4])
  expect(doubted.mayInclude(undefined)).toBe(true)
})
