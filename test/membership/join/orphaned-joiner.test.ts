/** A cut-off joiner fetches the state from a member that it does not know yet. */
import { expect, it } from 'vitest'
import { FormationTracker } from '../../../src/membership/founding/formation-facts.js'
import { Joining } from '../../../src/membership/join/joining.js'
import type { MemberStatus } from '../../../src/membership/model/model.js'
import { delta, entry, peer, Scene, uid } from '../scene.js'

const lineage = { generation: 0, founder: uid(1), peak: 1 }
const members = [entry(1), entry(2), entry(3)]

function hearsOfThird(missed: readonly number[], status: MemberStatus = 'joining') {
  const s = new Scene(1, { self: peer(2) })
  s.admit(2, { status })
  s.state.lineage = lineage
  const joining = new Joining(s.context, new FormationTracker(s.context))
  joining.enter()
  s.setVerdicts(missed)
  joining.orphanedJoiner.knownTo(uid(3))
  return { s, joining }
}

it('relies on gossip while a member that is up is reachable', () => {
  expect(hearsOfThird([]).s.effects()).toEqual([])
})

it.each(['joining', 'weaklyUp', 'leaving'] as const)(
  'asks for the state while %s, and takes it once',
  (status) => {
    const { s, joining } = hearsOfThird([1], status)
    joining.ack(uid(3), uid(1))
    expect(s.effects()).toEqual(['initJoin 3', 'join 3'])
    expect(joining.expectsWelcome(uid(3), delta({ members, lineage }))).toBe(true)
    expect(joining.expectsWelcome(uid(3), delta({ members, lineage }))).toBe(false)
  },
)

it('accepts no state from another cluster or generation', () => {
  const { s, joining } = hearsOfThird([1])
  joining.ack(uid(3), uid(3))
  joining.ack(uid(3), undefined)
  expect(s.effects()).toEqual(['initJoin 3'])
  joining.ack(uid(3), uid(1))
  const later = delta({ members, lineage: { ...lineage, generation: 1 } })
  expect(joining.expectsWelcome(uid(3), later)).toBe(false)
})

it('discards its request when the link closes', () => {
  const { s, joining } = hearsOfThird([1])
  joining.linkDown(uid(3))
  joining.ack(uid(3), uid(1))
  expect(s.effects()).toEqual(['initJoin 3'])
})
