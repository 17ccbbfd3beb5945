/** Node 3 was a member, and may have promoted joiner 4. */
import { expect, it } from 'vitest'
import { PossiblyUpJoiners } from '../../../src/membership/downing/lease/possibly-up-joiners.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { Scene, uid } from '../scene.js'

function setUp(cause: 'downed' | 'left', hasSeenItGo: boolean) {
  const s = new Scene(3, { downing: leaseMajorityRule() })
  const possiblyUp = new PossiblyUpJoiners(s.context)
  s.admit(4)
  if (hasSeenItGo) possiblyUp.observe()
  s.remove(3, cause)
  possiblyUp.observe()
  return { s, possiblyUp }
}

it.each([true, false])(
  'tracks the joiner until it is up, but no later joiner; removal observed: %s',
  (hasSeenItGo) => {
    const { s, possiblyUp } = setUp('downed', hasSeenItGo)
    s.admit(5)
    possiblyUp.observe()
    expect([4, 5].filter((n) => possiblyUp.mayInclude(uid(n)))).toEqual([4])
    s.move(4, 'up', { upNumber: 4 })
    possiblyUp.observe()
    expect(possiblyUp.mayInclude(uid(4))).toBe(false)
  },
)

it.each([true, false])(
  'tracks no joiner if the member left gracefully; removal observed: %s',
  (hasSeenItGo) => {
    const { s, possiblyUp } = setUp('left', hasSeenItGo)
    s.setVerdicts([4])
    expect([uid(4), undefined].filter((holder) => possiblyUp.mayInclude(holder))).toEqual([])
  },
)

it('assumes that an unnamed lease holder may be the joiner while that is unreachable', () => {
  const { s, possiblyUp } = setUp('downed', true)
  expect(possiblyUp.mayInclude(undefined)).toBe(false)
  s.setVerdicts([4])
  expect(possiblyUp.mayInclude(undefined)).toBe(true)
})
