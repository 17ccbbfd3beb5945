/** Q1, Q3, Q5, Q7, J1, J2 and M2 of docs/internals/membership-protocol.md: what the leader does in a step. */
import { describe, expect, it } from 'vitest'
import { prepareShutdown } from '../../../src/membership/convergence/cluster-shutdown.js'
import { LocalMembers } from '../../../src/membership/data-centers/data-centers.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { staticQuorum } from '../../../src/membership/downing/strategies/static-quorum.js'
import { compareMemberEntries } from '../../../src/membership/state/entry-order.js'
import { SILENT_LEAVER } from '../../../src/membership/state/member-status.js'
import { delta, entry, peer, type Setup, uid } from '../scene.js'
import { FULL_STEPS, stepsOf } from '../steps.js'

const JOINER = { status: 'joining', upNumber: 0, knowsQuorumSteps: true } as const

/** The last member is unreachable. */
function withAbsentee(count: number, setup: Setup = {}) {
  const scene = stepsOf(count, setup)
  scene.s.setVerdicts([count])
  return scene
}

describe('Q1: an epoch converges without the unreachable voters', () => {
  it('once all others have acknowledged it', () => {
    const { s, epochs, agree } = withAbsentee(5)
    agree(2, 3)
    expect(epochs.hasConverged).toBe(false)
    s.ack(4)
    expect([epochs.hasConverged, epochs.isPartial]).toEqual([true, true])
  })

  it('but not without a quorum, to which the acks of unreachable voters add nothing', () => {
    const { s, epochs, agree } = stepsOf(5)
    agree(2, 3, 4, 5)
    s.setVerdicts([3, 4, 5])
    expect(epochs.hasConverged).toBe(false)
  })

  it('nor beside a member that has not announced quorum steps', () => {
    const { s, epochs, agree } = withAbsentee(3)
    s.admit(4, { knowsQuorumSteps: undefined })
    agree(2)
    expect(epochs.hasConverged).toBe(false)
  })

  it('nor before the cluster has formed', () => {
    const { s, epochs, agree } = stepsOf(0, { downing: manual(), minMembers: 3 })
    for (const n of [1, 2]) s.admit(n)
    s.state.commit([uid(2)])
    s.setVerdicts([2])
    agree()
    expect(epochs.hasConverged).toBe(false)
  })

  it('nor among joiners that have outlived all voters', () => {
    const { s, epochs, agree } = stepsOf(1, { self: peer(2) })
    s.state.merge(delta({ members: [2, 3].map((n) => entry(n, { ...JOINER, origin: uid(1) })) }), uid(1))
    s.remove(1, 'left')
    s.setVerdicts([3])
    agree()
    expect(epochs.hasConverged).toBe(false)
  })

  it.each([
    [{}, [3], [2, 3]],
    [FULL_STEPS, [], [3]],
  ])('a failure that prevents any step starts no epoch: %j', (setup, before, after) => {
    const { s, epochs, step } = stepsOf(3, setup)
    s.setVerdicts(before)
    step(2, 3).setVerdicts(after)
    s.time(1000)
    epochs.startIfNeeded()
    expect(epochs.highest().number).toBe(1)
  })

  it.each([
    [[5], true],
    [[3, 4, 5], false],
  ])('a member of a large cluster repeats a late ack if a quorum is left without %j', (absent, repeats) => {
    const sizes = { largeFromMembers: 3, fewPeersMax: 1, densePeersMax: 1 }
    const { s, epochs } = stepsOf(5, { self: peer(2), sizes })
    s.setVerdicts(absent)
    s.setPresence(1, { cut: 1 })
    epochs.acknowledge()
    expect(epochs.ackDeadline() !== undefined).toBe(repeats)
  })

  it('a voter that returns gets a new epoch', () => {
    const { s, epochs, step } = withAbsentee(3)
    step(2).time(1000)
    epochs.startIfNeeded()
    expect(epochs.highest().number).toBe(1)
    s.setVerdicts([])
    epochs.startIfNeeded()
    expect(epochs.highest().number).toBe(2)
  })

  it.each([
    [[5], 2],
    [[3, 4, 5], 1],
  ])('an ack in another view leads to a new epoch if a quorum is left without %j', (absent, number) => {
    const { s, epochs, agree } = stepsOf(5)
    s.setVerdicts(absent)
    agree(2, 3, 4)
    s.setPresence(2, { view: { high: 1, low: 1 } })
    s.time(2000)
    epochs.startIfNeeded()
    expect(epochs.highest().number).toBe(number)
  })

  it('a joiner is a witness of a restart only with its ack', () => {
    const { s, epochs, agree } = stepsOf(2, { self: peer(2) })
    s.admit(3)
    s.restart(1)
    agree()
    expect(epochs.hasConverged).toBe(false)
    s.ack(3)
    expect(epochs.hasConverged).toBe(true)
  })

  it('the witnesses of a restart acknowledge the mark of every restarted member', () => {
    const { s, epochs, agree } = stepsOf(2, { self: peer(2) })
    for (const n of [3, 4]) s.admit(n)
    s.restart(1)
    agree(3)
    s.restart(4)
    expect(epochs.hasConverged).toBe(false)
    s.time(1000)
    epochs.startIfNeeded()
    s.ack(3)
    expect(epochs.hasConverged).toBe(true)
  })

  it('the restart of a joiner alone needs no new epoch', () => {
    const { s, epochs, agree } = stepsOf(2)
    s.admit(3)
    agree(2)
    s.restart(3)
    expect(epochs.hasConverged).toBe(true)
  })
})

describe('Q3: the exact digest', () => {
  it.each(['down', 'leaving', 'exiting'] as const)(
    'shows whether a member that is %s was promoted',
    (status) => {
      const [joiner, voter] = [0, 4].map((upNumber) => {
        const { s } = stepsOf(3)
        s.add(4, { status, upNumber, downReason: status === 'down' ? 'operator' : 'none' })
        return s.context.voters
      })
      expect(joiner?.views().basic).toEqual(voter?.views().basic)
      expect(joiner?.view()).not.toEqual(voter?.view())
      expect(joiner?.views().basic).not.toEqual(voter?.view())
    },
  )

  it('ignores a joiner, and changes when its hidden promotion is committed', () => {
    const { s } = stepsOf(3)
    const withoutJoiner = s.context.voters.view()
    s.admit(4)
    expect(s.context.voters.view()).toEqual(withoutJoiner)
    s.move(4, 'down')
    const before = s.context.voters.view()
    s.state.commit([uid(4)])
    expect(s.context.voters.view()).not.toEqual(before)
  })

  it('is needed in a partial step, while a full step also accepts the basic one', () => {
    const { s, epochs, agree } = withAbsentee(3)
    agree(2, 3)
    for (const n of [2, 3]) s.setPresence(n, { view: s.context.voters.views().basic })
    expect(epochs.hasConverged).toBe(false)
    s.setVerdicts([])
    expect(epochs.hasConverged).toBe(true)
  })
})

describe('Q5: a member that falls silent while exiting', () => {
  it('is marked, and leaves in the next step, while users see it as exiting', () => {
    const { s, step } = withAbsentee(3)
    s.move(3, 'exiting')
    expect([step(2).status(3), s.viewOf(uid(3))?.status]).toEqual(['down', 'exiting'])
    expect(step(2).state.members.get(uid(3))).toMatchObject({ cause: 'left', downReason: 'strategy' })
  })

  it('is not marked while it is reachable', () => {
    const { s, step } = stepsOf(3)
    s.move(3, 'exiting')
    expect(step(2, 3).status(3)).toBe('exiting')
  })

  it('is not marked if it has confirmed its exit', () => {
    const { s, step } = withAbsentee(3)
    s.move(3, 'exiting')
    s.setPresence(3, { exitConfirmed: true })
    expect(step(2).status(3)).toBe('removed')
  })

  it('needs the mark as soon as the last member with only full steps is removed', () => {
    const { s, step } = stepsOf(3)
    s.add(4, { knowsQuorumSteps: undefined, status: 'down', downReason: 'strategy' })
    s.add(5, { status: 'exiting' })
    s.setVerdicts([4, 5])
    expect([step(2, 3).status(4), s.status(5)]).toEqual(['removed', 'exiting'])
  })

  it('has left if a peer has already pruned it', () => {
    const { s } = stepsOf(2, { self: peer(2) })
    s.move(1, 'down', SILENT_LEAVER)
    s.state.removePrunedByPeer(new Map([[uid(2), 99]]), uid(1))
    expect(s.state.members.get(uid(1))).toMatchObject({ status: 'removed', cause: 'left' })
  })

  it('is removed at once beside a member with only full steps', () => {
    const { s, step } = withAbsentee(3)
    s.admit(4, { knowsQuorumSteps: undefined })
    s.move(3, 'exiting')
    expect(step(2).status(3)).toBe('removed')
  })

  it('waits for its timer in a partial step, unless it never voted', () => {
    const { s, step } = stepsOf(5)
    s.admit(6)
    for (const n of [4, 6]) s.move(n, 'exiting')
    s.setVerdicts([4, 5, 6])
    expect([step(2, 3).status(4), s.status(6)]).toEqual(['exiting', 'down'])
    expect(step(2, 3).status(6)).toBe('removed')
  })

  it('is still exiting for other data centres, which show the status that they receive', () => {
    const { s } = stepsOf(2)
    s.add(3, { ...SILENT_LEAVER, site: { dataCenter: 'east' } })
    expect(new LocalMembers(s.context, 'east').changes()?.members).toMatchObject([{ status: 'exiting' }])
  })

  it('is down for users if an operator has marked it too', () => {
    const byOperator = entry(3, { status: 'down', downReason: 'operator', origin: uid(9) })
    expect(compareMemberEntries(byOperator, entry(3, SILENT_LEAVER))).toBeGreaterThan(0)
  })
})

describe('Q7: a partial step', () => {
  it('removes members that have ended or were marked by the strategy, and others after stableAfterMs', () => {
    const { s, leader, act, step } = stepsOf(13)
    s.move(8, 'down', { downReason: 'strategy' })
    for (const n of [9, 10]) s.move(n, 'down')
    s.move(11, 'exiting')
    s.move(7, 'exiting')
    for (const n of [10, 11]) s.setPresence(n, { exitConfirmed: true })
    s.setVerdicts([8, 9, 13])
    s.time(100)
    step(2, 3, 4, 5, 6, 7, 12)
    const statuses = () => [7, 8, 9, 10, 11, 13].map((n) => s.status(n))
    expect(statuses()).toEqual(['exiting', 'removed', 'down', 'removed', 'removed', 'up'])
    expect([act(5099).status(9), leader.nextDeadline(), act(5100).status(9)]).toEqual([
      'down',
      5100,
      'removed',
    ])
  })

  it('lets only reachable leavers exit', () => {
    const { s, step } = withAbsentee(5)
    for (const n of [4, 5]) s.move(n, 'leaving')
    expect([step(2, 3, 4).status(4), s.status(5)]).toEqual(['exiting', 'leaving'])
  })

  it('keeps the leavers that the side needs for its quorum', () => {
    const { s, step } = stepsOf(4, { self: peer(2) })
    s.setVerdicts([1])
    for (const n of [3, 4]) s.move(n, 'leaving')
    expect([step(3, 4).status(3), s.status(4)]).toEqual(['exiting', 'leaving'])
    expect(step(3, 4).status(4)).toBe('leaving')
  })

  it.each([
    ['down', [1]],
    ['exiting', [1, 5]],
  ] as const)('counts a member that is %s against that quorum', (status, absent) => {
    const { s, epochs, step } = stepsOf(5, { self: peer(2) })
    s.setVerdicts(absent)
    s.move(4, 'leaving')
    s.move(5, status)
    expect([step(3, 4).status(4), epochs.isPartial]).toEqual(['leaving', true])
  })

  it('lets a leaver exit although the rest of the quorum is leaving too', () => {
    const { s, step } = withAbsentee(3)
    for (const n of [1, 2]) s.move(n, 'leaving')
    s.add(4, { status: 'leaving' })
    expect(step(2, 4).context.count('exiting')).toBe(1)
  })

  it('keeps the last voters until their successor is up', () => {
    const { s, step } = withAbsentee(4)
    s.admit(5)
    for (const n of [1, 2, 3, 4]) s.move(n, 'leaving')
    expect([step(2, 3).status(1), s.status(2)]).toEqual(['leaving', 'leaving'])
  })

  it('promotes the joiners that it has known for stableAfterMs and that answer', () => {
    const { s, leader, timedOut, act, step } = withAbsentee(3, { weaklyUpAfterMs: 0 })
    for (const n of [4, 5, 6]) s.admit(n)
    s.setVerdicts([3, 5])
    timedOut.add(uid(6))
    act(100)
    s.admit(7)
    step(2)
    act(200)
    expect([act(5099).status(4), leader.nextDeadline()]).toEqual(['joining', 5100])
    s.admit(8)
    expect([4, 5, 6, 8].map((n) => act(5100).status(n))).toEqual(['up', 'joining', 'joining', 'joining'])
  })

  it('sets no timer for that on a node that no longer leads', () => {
    const { s, leader, act, step } = stepsOf(3, { self: peer(2), weaklyUpAfterMs: 0 })
    s.admit(4)
    s.setVerdicts([1])
    step(3)
    expect(leader.nextDeadline()).toBe(5000)
    s.setVerdicts([])
    act()
    expect(leader.nextDeadline()).toBeUndefined()
  })

  it('makes a waiting joiner weakly up', () => {
    const { s, act, step } = withAbsentee(3, { weaklyUpAfterMs: 1000, isWeaklyUpExplicit: true })
    s.admit(4)
    step(2)
    expect([act(999).status(4), act(1000).status(4)]).toEqual(['joining', 'weaklyUp'])
  })

  it('promotes no more joiners than a static quorum allows', () => {
    const { s, act, step } = withAbsentee(4, {
      downing: staticQuorum({ quorumSize: 3, stableAfterMs: 5000 }),
      weaklyUpAfterMs: 0,
    })
    for (const n of [5, 6]) s.admit(n)
    step(2, 3)
    expect([act(5000).status(5), s.status(6)]).toEqual(['up', 'joining'])
  })
})

it('a full step keeps the last voters until their successor is up', () => {
  const { s, step } = stepsOf(2)
  s.admit(3)
  for (const n of [1, 2]) s.move(n, 'leaving')
  expect([step(2, 3).status(1), s.status(2), s.status(3)]).toEqual(['leaving', 'leaving', 'up'])
  expect([step(2, 3).status(1), s.status(2)]).toEqual(['exiting', 'exiting'])
})

describe('a full step on an epoch from before a mark', () => {
  it.each<[string, Setup]>([
    ['quorum steps', {}],
    ['only full steps', FULL_STEPS],
  ])('keeps the leaver that is needed to remove the marked member, with %s', (_, setup) => {
    const { s, act, step } = stepsOf(3, { self: peer(2), ...setup })
    s.setVerdicts([1])
    s.move(2, 'leaving')
    step(3).move(1, 'down', { downReason: 'strategy' })
    expect([act().status(1), s.status(2)]).toEqual(['down', 'leaving'])
    expect([step(3).status(1), s.status(2)]).toEqual(['removed', 'exiting'])
  })

  it('lets a leaver exit that is not needed', () => {
    const { s, act, agree } = withAbsentee(5)
    s.move(2, 'leaving')
    agree(2, 3, 4)
    s.move(5, 'down', { downReason: 'strategy' })
    expect([act().status(5), s.status(2)]).toEqual(['down', 'exiting'])
  })
})

describe('joiners beside an unreachable voter', () => {
  it.each<[string, Setup, number[], string]>([
    ['at once', {}, [3], 'weaklyUp'],
    ['at once without a quorum', {}, [2, 3], 'weaklyUp'],
    ['at once under manual downing', { downing: manual() }, [3], 'weaklyUp'],
    ['at once with only full steps', FULL_STEPS, [3], 'weaklyUp'],
    ['after an explicit weaklyUpAfterMs', { isWeaklyUpExplicit: true }, [3], 'joining'],
    ['after the wait if no voter is unreachable', {}, [], 'joining'],
    ['after the wait if it leads only itself', { self: peer(4) }, [1, 2, 3], 'joining'],
  ])('J1: a joiner becomes weakly up %s', (_, setup, absent, status) => {
    const { s, act } = stepsOf(3, setup)
    s.state.merge(delta({ members: [entry(4, { status: 'joining', upNumber: 0 })] }), uid(2))
    s.setVerdicts(absent)
    expect([act().status(4), act(7000).status(4)]).toEqual([status, 'weaklyUp'])
  })

  it.each([
    ['is removed once it confirms its exit', false, 'removed'],
    ['stays if its confirmation shows a promotion', true, 'exiting'],
  ])('J2: without a quorum, a leaver that has never voted %s', (_, isPromoted, status) => {
    const { s, act } = stepsOf(5)
    s.admit(6)
    s.setVerdicts([3, 4, 5])
    for (const n of [2, 6]) s.move(n, 'leaving')
    expect([act().status(2), s.status(6), act().status(6)]).toEqual(['leaving', 'exiting', 'exiting'])
    if (isPromoted) s.state.merge(delta({ members: [entry(6, { origin: uid(3), seq: 99 })] }), uid(6))
    s.setPresence(6, { exitConfirmed: true })
    expect(act().status(6)).toBe(status)
  })
})

describe('under manual downing, while a voter is unreachable', () => {
  const downing = manual()

  it.each([
    ['alone', [2, 3], [1]],
    ['with other leavers', [3], [1, 2]],
  ])('M2: a leaver waits if it is %s on its side, until a voter that stays returns', (_, absent, leavers) => {
    const { s, step } = stepsOf(3, { downing })
    s.admit(4)
    for (const n of leavers) s.move(n, 'leaving')
    s.setVerdicts(absent)
    expect(step(2, 4).context.count('leaving')).toBe(leavers.length)
    s.setVerdicts(absent.slice(1))
    expect(step(2, 3, 4).status(1)).toBe('exiting')
  })

  it('M2: no voter needs to stay once all reachable members know of a cluster shutdown', () => {
    const { s, step } = withAbsentee(3, { downing })
    for (const n of [1, 2]) s.move(n, 'leaving')
    prepareShutdown(s.context)
    expect(step(2).status(1)).toBe('leaving')
    s.setPresence(2, { shuttingDown: true })
    expect([step(2).status(1), s.status(2)]).toEqual(['exiting', 'exiting'])
  })

  it('M2: leavers finish, but nobody is promoted, and only members that have ended are removed', () => {
    const { s, act, step } = stepsOf(6, { downing })
    s.admit(7)
    s.move(2, 'leaving')
    s.move(3, 'exiting')
    s.move(4, 'down', { downReason: 'strategy' })
    s.move(5, 'down')
    s.setPresence(5, { exitConfirmed: true })
    s.setVerdicts([3, 4, 6])
    step(2)
    act(60_000)
    expect([2, 3, 4, 5, 7].map((n) => s.status(n))).toEqual([
      'exiting',
      'exiting',
      'down',
      'removed',
      'weaklyUp',
    ])
    s.setPresence(2, { exitConfirmed: true })
    expect(step().status(2)).toBe('removed')
  })
})
