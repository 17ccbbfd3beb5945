import { expect, it } from 'vitest'
import { NO_UID } from '../../../src/base/address.js'
import { prepareShutdown } from '../../../src/membership/convergence/cluster-shutdown.js'
import { EpochAcks } from '../../../src/membership/convergence/epoch-acks.js'
import { Epochs } from '../../../src/membership/convergence/epochs.js'
import { LeaderActions } from '../../../src/membership/convergence/leader-actions.js'
import { TombstonePruning } from '../../../src/membership/convergence/tombstone-pruning.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { InitialMembers } from '../../../src/membership/join/initial-members.js'
import { nextGeneration } from '../../../src/membership/state/lineage.js'
import { numberOf, peer, range, Scene, type Setup, uid } from '../scene.js'

function setUp(count = 3, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const epochs = new Epochs(
    s.context,
    new EpochAcks(s.context, { children: () => [], towardsRoot: () => undefined }),
  )
  const timedOut = new Set<string>()
  const leader = new LeaderActions(s.context, epochs, () => timedOut)
  const formation = new InitialMembers(s.context, epochs)
  const pruning = new TombstonePruning(s.context, epochs)
  const agree = (...members: number[]) => {
    epochs.ensureStartedSince(Number.POSITIVE_INFINITY)
    s.ack(...members)
  }
  return {
    s,
    leader,
    timedOut,
    formation,
    pruning,
    agree,
    act: s.stepper(() => leader.act()),
    form: s.stepper(() => formation.evaluate()),
    prune: s.stepper(() => pruning.evaluate()),
  }
}

it('promotes covered, reachable joiners in address order, and downs duplicates', () => {
  const { s, agree, act } = setUp()
  s.move(3, 'down')
  for (const who of [peer(4, 4, 50), peer(5), peer(6, 2, 6), peer(7, 4, 7), peer(8, 5, 8), peer(9, 3, 9)])
    s.admit(numberOf(who.uid), who)
  s.setVerdicts([5])
  agree(2)
  s.admit(10)
  expect(
    act()
      .context.currentMembers()
      .slice(3)
      .map((m) => `${m.status} ${m.upNumber} ${m.downReason}`),
  ).toEqual([
    'up 6 none',
    'joining 0 none',
    'down 0 replaced',
    'down 0 replaced',
    'up 4 none',
    'up 5 none',
    'joining 0 none',
  ])
})

it('does not promote a joiner that has missed a roll call, although nobody suspects it', () => {
  const { s, timedOut, agree, act } = setUp()
  for (const n of [4, 5]) s.admit(n)
  timedOut.add(uid(4))
  agree(2, 3)
  act()
  expect([s.status(4), s.status(5)]).toEqual(['joining', 'up'])
})

it('makes healthy joiners weakly up each time convergence stays blocked', () => {
  const { s, leader, agree, act } = setUp(3, { isWeaklyUpExplicit: true })
  act()
  for (const n of range(4, 6)) s.admit(n)
  s.setVerdicts([], [1])
  act(50)
  s.setVerdicts([3], [5], [6])
  act(100)
  expect([act(7099).status(4), leader.nextDeadline()]).toEqual(['joining', 7100])
  act(7100)
  expect([4, 5, 6].map((n) => s.status(n))).toEqual(['weaklyUp', 'joining', 'joining'])
  expect(leader.nextDeadline()).toBeUndefined()
  s.setVerdicts([])
  agree(2, 3)
  act()
  s.admit(7)
  act(8000)
  expect(leader.nextDeadline()).toBe(15_000)
  prepareShutdown(s.context)
  act(15_000)
  agree(...range(2, 6))
  expect(act().status(7)).toBe('joining')
})

it('makes no joiner weakly up if that is disabled or the cluster has not formed', () => {
  for (const { s, act } of [setUp(3, { weaklyUpAfterMs: 0 }), setUp(0, { self: peer(4) })]) {
    s.admit(4)
    act()
    expect(act(9000).status(4)).toBe('joining')
  }
})

it('removes exited and unreachable members, and other downed ones after ten seconds', () => {
  const { s, leader, agree, act } = setUp(9)
  const causes = () => range(4, 9).map((n) => s.state.members.get(uid(n))?.cause)
  for (const n of range(4, 9)) s.move(n, n < 7 ? 'down' : 'exiting')
  for (const n of [4, 7]) s.setPresence(n, { exitConfirmed: true })
  s.setVerdicts([5, 8])
  agree(2, 3, 9)
  act(100)
  act(10_099)
  expect(causes()).toEqual(['downed', 'downed', 'none', 'left', 'left', 'none'])
  // The leaver that did not confirm its exit may still be running.
  expect([7, 8].map((n) => s.state.members.get(uid(n))?.downReason)).toEqual(['none', 'strategy'])
  expect([leader.nextDeadline(), act(10_100).status(6)]).toEqual([10_100, 'removed'])
})

it.each([
  [manual(), false, 2],
  [manual(), true, 1],
  [keepMajority(), false, 1],
])(
  'starts a new lineage only if the removed member may continue: %#',
  (downing, exitConfirmed, generation) => {
    const { s, leader, agree, act } = setUp(3, { downing })
    s.state.lineage = nextGeneration(undefined, uid(1), 2)
    s.move(3, 'down')
    s.setPresence(3, { exitConfirmed })
    s.setVerdicts([3])
    agree(2)
    act()
    expect(act().state.lineage).toEqual({ generation, founder: uid(1), peak: 2 })
    expect(leader.nextDeadline()).toBeUndefined()
  },
)

it('counts initial members by their acks, and waits while the silent ones could form a cluster', () => {
  const { s, agree, act } = setUp(0, { minMembers: 3 })
  for (const n of range(1, 5)) s.admit(n)
  agree(2)
  expect(act().status(1)).toBe('joining')
  s.ack(3)
  s.setVerdicts([4, 5])
  expect(act().status(1)).toBe('up')
})

it('removes an initial joiner that has been unreachable for stableAfterMs', () => {
  const { s, formation, agree, form } = setUp(0)
  for (const n of range(1, 3)) s.admit(n)
  s.setVerdicts([2])
  form()
  s.setVerdicts([], [2])
  form()
  s.setVerdicts([2])
  form(100)
  form(1000)
  formation.discountPause(200)
  expect(formation.nextDeadline()).toBe(5300)
  formation.discountPause(9000)
  expect(formation.nextDeadline()).toBe(6000)
  expect([form(6000).status(2), formation.nextDeadline()]).toEqual(['joining', undefined])
  agree()
  expect(form().events()).toMatchObject([
    { strategy: 'keepMajority', decision: 'downUnreachable', down: [peer(2)] },
  ])
  expect(s.state.members.get(uid(2))?.cause).toBe('downed')
  s.setVerdicts([3])
  form()
  s.add(4)
  form()
  expect(formation.nextDeadline()).toBeUndefined()
})

it.each(['silent', 'down'])(
  'starts over if the founder is %s, and removes no joiner under manual downing',
  (how) => {
    const { s, agree, form } = setUp(0, { downing: manual() })
    s.admit(1)
    s.admit(2)
    s.admit(3)
    agree()
    s.setVerdicts([3])
    form()
    expect(form(30_000).effects()).toEqual([])
    s.state.commit([uid(2)])
    if (how === 'down') s.move(2, 'down')
    else s.setVerdicts([2])
    form()
    expect([form(59_999).effects(), form(60_000).effects()]).toEqual([[], ['terminate joinTimeout']])
  },
)

it('raises the floor up to the first tombstone that must stay, once all have acknowledged', () => {
  const { s, pruning, agree, prune } = setUp(6, { self: peer(6), tombstoneKeepMs: 8000 })
  s.move(5, 'down')
  s.add(7)
  s.remove(1)
  s.remove(3)
  prune()
  expect(pruning.nextDeadline()).toBe(1000)
  s.remove(2)
  s.setVerdicts([4])
  agree(7)
  prune(2000)
  expect(prune(8000).state.floor).toBe(NO_UID)
  s.ack(4)
  expect(prune(8999).state.floor).toBe(NO_UID)
  expect([prune(9000).state.presences.get(uid(6))?.floor, s.status(1)]).toEqual([uid(1), undefined])
  expect(prune(10_000).state.floor).toBe(uid(3))
  prune()
  expect(pruning.nextDeadline()).toBeUndefined()
  s.remove(4)
  prune()
  expect(prune(20_000).state.floor).toBe(uid(3))
  agree(7)
  s.setVerdicts([], [6])
  expect(prune(21_000).state.floor).toBe(uid(3))
})

it("under another leader's floor, prunes half-aged tombstones and the one at the floor", () => {
  const { s, prune } = setUp(5, { tombstoneKeepMs: 8000 })
  s.remove(2)
  s.remove(5)
  prune()
  s.remove(3)
  s.remove(4)
  prune(1)
  s.state.raiseFloor(uid(4))
  prune(4000)
  prune(5000)
  expect([...s.state.members.keys()].map(numberOf)).toEqual([1, 3, 5])
})

it.each([
  [30, 7100],
  [31, 9100],
])('with %i members, a leader that lagged 2 s makes a joiner weakly up at %i ms', (count, atMs) => {
  const { s, leader, act } = setUp(count)
  s.admit(40)
  s.setVerdicts([], [3])
  act(100)
  s.time(3000)
  leader.discountPause(2000)
  expect(leader.nextDeadline()).toBe(atMs)
})
