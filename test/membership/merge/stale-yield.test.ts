import { expect, it } from 'vitest'
import { StaleYield } from '../../../src/membership/merge/stale-yield.js'
import { wholeState } from '../../../src/membership/state/deltas.js'
import { at, delta, Scene, uid } from '../scene.js'

const decidedBy = (n: number) => delta({ yieldsTo: [at(9)], yieldsBy: uid(n) })

function withoutTheFourth() {
  const s = new Scene(4)
  s.move(4, 'removed', { cause: 'downed' })
  return { state: s.state, staleYield: new StaleYield(s.state) }
}

it('ignores only the members that follow the decision of a removed member', () => {
  const { staleYield } = withoutTheFourth()
  expect(staleYield.markIfStale(uid(2), decidedBy(4))).toBe(true)
  expect([2, 3].map((n) => staleYield.has(uid(n)))).toEqual([true, false])
  expect(staleYield.markIfStale(uid(3), decidedBy(4))).toBe(true)
  expect([2, 3].map((n) => staleYield.has(uid(n)))).toEqual([true, true])
})

it('does so after the tombstone is pruned', () => {
  const { state, staleYield } = withoutTheFourth()
  state.raiseFloor(uid(4))
  state.forget(uid(4))
  expect(staleYield.markIfStale(uid(2), decidedBy(4))).toBe(true)
})

it('accepts and relays the decision of a member', () => {
  const { state, staleYield } = withoutTheFourth()
  expect(staleYield.markIfStale(uid(2), decidedBy(3))).toBe(false)
  state.merge(decidedBy(3), uid(2))
  expect(wholeState(state)).toMatchObject({ yieldsTo: [at(9)], yieldsBy: uid(3) })
})

it('a cluster that shuts down already ignores no member', () => {
  const { state, staleYield } = withoutTheFourth()
  state.putPresence({ ...state.ownPresence, shuttingDown: true })
  expect(staleYield.markIfStale(uid(2), decidedBy(4))).toBe(false)
})
