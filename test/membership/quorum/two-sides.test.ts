/**
 * The counterexamples of models/membership.cc against full steps, on the real components. Each node is a
 * replica with scripted verdicts, and the test decides which gossip arrives.
 */
import { expect, it } from 'vitest'
import { wholeState } from '../../../src/membership/state/deltas.js'
import { withPromotion } from '../../../src/membership/state/entry-order.js'
import { entry, numberOf, peer, range, type Setup, uid } from '../scene.js'
import { FULL_STEPS, stepsOf } from '../steps.js'

const RULES: [string, Setup, boolean][] = [
  ['full steps', FULL_STEPS, true],
  ['quorum steps', {}, false],
]

/** Nodes 1 to 3 are committed, and all know of the joiners. */
function replicas(count: number, setup: Setup) {
  const nodes = range(1, count).map((n) => stepsOf(n === 1 ? 3 : 0, { self: peer(n), ...setup }))
  const at = (n: number) => nodes[n - 1] as (typeof nodes)[number]
  const tell = (from: number, ...to: number[]) => {
    for (const n of to) at(n).s.state.merge(wholeState(at(from).s.state), uid(from))
  }
  for (const n of range(4, count)) at(1).s.admit(n)
  tell(1, ...range(2, count))
  /** The leader starts an epoch, and acts on the acks of these members. */
  const step = (leader: number, ...members: number[]) => {
    const { s, epochs, acks, act } = at(leader)
    epochs.ensureStartedSince(Number.POSITIVE_INFINITY)
    epochs.trackHighest()
    tell(leader, ...members)
    for (const n of members) {
      const view = at(n).s.context.voters.view()
      if (s.context.isLarge)
        acks.receive(uid(n), { type: 'report', ...epochs.highest(), members: [uid(n)], view })
      else {
        at(n).epochs.acknowledge()
        tell(n, leader)
      }
    }
    act()
  }
  /** The first of a side downs all others, as a strategy does if it has a quorum. True if it removes them. */
  const removesOthers = (leader: number, ...members: number[]) => {
    const { s } = at(leader)
    const side = [leader, ...members]
    const others = () =>
      s.context
        .currentMembers()
        .map((m) => numberOf(m.uid))
        .filter((n) => !side.includes(n))
    s.setVerdicts(others())
    if (!s.hasQuorum(...side.filter((n) => s.status(n) !== 'down'))) return false
    for (const n of others()) s.move(n, 'down', { downReason: 'strategy' })
    step(leader, ...members)
    return others().length === 0
  }
  return { at, tell, step, removesOthers }
}

it.each(RULES)('competing promotions under %s', (_, setup, bothSurvive) => {
  const { at, tell, step, removesOthers } = replicas(5, setup)
  // Node 1 promotes both joiners, and is cut off before that spreads.
  step(1, 2, 3)
  // The others remove it, and promote only node 5, because node 4 has missed a roll call.
  at(2).timedOut.add(uid(4))
  at(2).s.setVerdicts([1])
  at(2).s.move(1, 'down', { downReason: 'strategy' })
  step(2, 3)
  // Node 3 leads while node 2 is stalled, and commits node 5.
  tell(2, 3)
  at(3).timedOut.add(uid(4))
  at(3).s.setVerdicts([], [2])
  step(3, 2, 5)
  // The promotions of node 1 reach node 2 through node 4. Then the network splits.
  tell(1, 4)
  tell(4, 2)
  expect([removesOthers(2, 4), removesOthers(3, 5)]).toEqual([bothSurvive, true])
})

it.each(RULES)('a mark that hides a promotion from acks over the tree under %s', (_, setup, bothSurvive) => {
  const sizes = { largeFromMembers: 2, fewPeersMax: 1, densePeersMax: 1 }
  const { at, step, removesOthers } = replicas(4, { ...setup, sizes })
  // Node 1 promotes node 4, and commits it without node 2, whose mark has not spread.
  step(1, 2, 3)
  step(1, 3, 4)
  at(1).s.move(2, 'down', { downReason: 'strategy' })
  at(1).act()
  // Node 2 marks node 4 as a joiner. Node 3 knows of the promotion, but sends only a digest.
  expect([removesOthers(2, 3), removesOthers(1, 4)]).toEqual([bothSurvive, true])
})

it.each(RULES)('a silent leaver under %s', (_, setup, bothSurvive) => {
  const { at, tell, step, removesOthers } = replicas(4, setup)
  // Node 1 is exiting, and leads because all others are stalled. It promotes node 4, and falls silent.
  at(1).s.move(1, 'exiting')
  at(1).s.setVerdicts([], [2, 3, 4])
  step(1, 2, 3)
  // Node 2 removes it, but node 3 does not hear the result of the last step.
  at(2).timedOut.add(uid(4))
  at(2).s.setVerdicts([1])
  step(2, 3)
  if (at(2).s.status(1) !== 'removed') step(2, 3)
  // The network splits, and node 1 is back on the side of nodes 3 and 4.
  tell(1, 4)
  tell(4, 3)
  expect([removesOthers(2), removesOthers(3, 1, 4)]).toEqual([true, bothSurvive])
})

it('a silent leaver, if only one side knows of a joiner with only full steps', () => {
  const { at, step, removesOthers } = replicas(3, {})
  at(1).s.move(3, 'exiting')
  step(1, 2, 3)
  // Node 1 is cut off. It admits the joiner, and so removes node 3 without a mark.
  at(1).s.admit(4, { knowsQuorumSteps: undefined })
  at(1).s.setVerdicts([3])
  expect(at(1).act().status(3)).toBe('removed')
  expect([removesOthers(1), removesOthers(2, 3)]).toEqual([true, false])
})

it('a joiner that leaves during its promotion keeps its vote, in whichever order the entries merge', () => {
  const { at, tell, step } = replicas(4, {})
  step(1, 2, 3)
  at(4).s.move(4, 'leaving')
  tell(1, 2)
  tell(4, 2, 3)
  tell(1, 3)
  tell(2, 1, 4)
  for (const { s } of range(1, 4).map(at)) {
    expect(s.state.members.get(uid(4))).toMatchObject({ status: 'leaving', upNumber: 4 })
    expect([s.context.voters.counted().length, s.state.committed.has(uid(4))]).toEqual([4, false])
  }
})

it.each([
  ['exiting', 4, 4],
  ['down', 4, undefined],
  ['leaving', 0, undefined],
] as const)(
  'a joiner that is %s, merged with upNumber %i, gets the upNumber %s',
  (status, upNumber, merged) => {
    const winner = entry(4, { status, upNumber: 0 })
    expect(
      withPromotion(winner, entry(4, { status: upNumber > 0 ? 'up' : 'joining', upNumber }))?.upNumber,
    ).toBe(merged)
  },
)
