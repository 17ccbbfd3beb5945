/** Q2 and Q4 of docs/internals/membership-protocol.md: which sides have a quorum. */
import { describe, expect, it } from 'vitest'
import { timedMembers } from '../../../src/membership/downing/quorum-observation.js'
import { downAll } from '../../../src/membership/downing/strategies/down-all.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { keepOldest } from '../../../src/membership/downing/strategies/keep-oldest.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { staticQuorum } from '../../../src/membership/downing/strategies/static-quorum.js'
import { stepRulesOf } from '../../../src/membership/quorum/step-rules.js'
import { numberOf, peer, range, type Setup, uid } from '../scene.js'
import { AnnouncedScene, FULL_STEPS, stepsOf } from '../steps.js'

it.each<[string, Setup, string]>([
  ['the defaults of a quorum strategy', {}, 'quorum'],
  ['an explicit down-all deadline', { downing: keepMajority({ downAllWhenUnstableMs: 9000 }) }, 'full'],
  ['`any` aggregation', { aggregation: 'any' }, 'full'],
  ['`downAll`', { downing: downAll() }, 'full'],
  ['a lease', { downing: leaseMajorityRule() }, 'full'],
  ['manual downing', { downing: manual() }, 'manual'],
  ['manual downing with a quorum rule', { downing: { ...manual(), isEnough: () => true } }, 'full'],
  ['a strategy without a quorum rule', { downing: { ...manual(), stableAfterMs: 5000 } }, 'full'],
])('%s select the rules for steps', (_, setup, rules) => {
  expect(stepRulesOf({ downing: keepMajority(), aggregation: 'quorum', ...setup })).toBe(rules)
})

describe('Q2: new voters count against a side first', () => {
  function promoted(committed: number, voters: number, setup: Setup = {}) {
    const scene = stepsOf(committed, setup)
    for (const n of range(committed + 1, voters)) scene.s.add(n)
    return scene
  }

  it('a side needs a quorum of the committed members and the new voters that it lacks', () => {
    const { s } = promoted(3, 5)
    expect([s.hasQuorum(2, 3, 4), s.hasQuorum(1, 2, 4), s.hasQuorum(2, 3, 4, 5)]).toEqual([false, true, true])
    expect(promoted(3, 5, FULL_STEPS).s.hasQuorum(2, 3, 4)).toBe(true)
  })

  it('that test applies beside a member with only full steps too', () => {
    const { s } = promoted(3, 5)
    s.admit(6, { knowsQuorumSteps: undefined })
    expect(s.hasQuorum(2, 3, 4)).toBe(false)
  })

  it.each<[string, (s: AnnouncedScene) => void, boolean]>([
    ['while only the founder is committed', () => {}, true],
    ['but not after a removal', (s) => s.remove(9), false],
    ['nor after its tombstone is pruned', (s) => s.forget(9), false],
  ])('it is skipped %s', (_, change, hasQuorum) => {
    const { s } = promoted(1, 5)
    s.admit(9)
    change(s)
    expect(s.hasQuorum(1, 2, 3)).toBe(hasQuorum)
  })

  it.each([
    [{}, 'joining'],
    [FULL_STEPS, 'up'],
  ])('the founder promotes no second batch before it has committed the first: %j', (setup, status) => {
    const { s, agree, act, step } = stepsOf(1, setup)
    s.admit(3)
    agree()
    s.add(2)
    s.ack(2)
    expect(act().status(3)).toBe(status)
    expect(step(2, 3).status(3)).toBe('up')
  })

  const LARGE = { sizes: { largeFromMembers: 9, fewPeersMax: 2, densePeersMax: 7 } }
  const withRemoval = (cause: 'left' | 'downed', downReason: 'none' | 'strategy') => (s: AnnouncedScene) => {
    s.add(9)
    s.move(9, 'removed', { cause, downReason })
  }

  it.each<[string, boolean, (s: AnnouncedScene) => void, Setup?]>([
    ['all former leaders take part', true, (s) => s.setPresence(2, { cut: 1 })],
    ['a member has left', true, withRemoval('left', 'none')],
    [
      'a former leader has confirmed its exit',
      true,
      (s) => {
        s.add(9, { status: 'exiting' })
        s.setPresence(9, { cut: 1, exitConfirmed: true })
      },
    ],
    ['a former leader is missing', false, (s) => s.setPresence(8, { cut: 1 })],
    ['a member was downed', false, withRemoval('downed', 'none')],
    ['a leaver did not confirm its exit', false, withRemoval('left', 'strategy')],
    ['the cluster has been large', false, withRemoval('left', 'none'), LARGE],
  ])('if three of six new voters vanish and %s, the rest commits them: %s', (_, commits, change, setup) => {
    const { s, step } = promoted(2, 8, setup)
    change(s)
    s.setVerdicts([6, 7, 8])
    expect(s.hasQuorum(1, 2, 3, 4, 5)).toBe(false)
    step(2, 3, 4, 5)
    expect(s.hasQuorum(1, 2, 3, 4, 5)).toBe(commits)
  })

  it('that exception does not apply beside a member with only full steps', () => {
    const { s, step } = promoted(2, 8)
    s.admit(9, { knowsQuorumSteps: undefined })
    for (const n of [6, 7, 8]) s.move(n, 'down')
    s.setVerdicts([6, 7, 8])
    expect(step(2, 3, 4, 5).status(6)).toBe('down')
  })

  it.each([
    [{}, false],
    [FULL_STEPS, true],
    [{ sizes: { largeFromMembers: 3, fewPeersMax: 1, densePeersMax: 1 } }, true],
  ])('only the leader of a large cluster counts acks that bring no state: %j', (setup, counts) => {
    const { s, acks, epochs, agree } = stepsOf(3, setup)
    agree(2)
    epochs.trackHighest()
    acks.receive(uid(3), {
      type: 'report',
      ...epochs.highest(),
      members: [uid(3)],
      view: s.context.voters.view(),
    })
    expect(epochs.hasConverged).toBe(counts)
  })
})

describe('Q4: lost witnesses', () => {
  it('a restart ends a vote if the side has every other member, joiners included', () => {
    const s = new AnnouncedScene(2, { self: peer(2) })
    s.restart(1)
    expect(s.hasQuorum(2)).toBe(true)
    s.admit(3)
    expect([s.hasQuorum(2), s.hasQuorum(2, 3)]).toEqual([false, true])
  })

  it('otherwise the restarted member counts against the side', () => {
    const s = new AnnouncedScene(5)
    s.admit(6)
    s.restart(2)
    expect([s.hasQuorum(1, 2, 3), s.hasQuorum(1, 3, 4)]).toEqual([false, true])
  })

  it.each<[string, boolean, (s: AnnouncedScene) => void]>([
    ['nothing else has changed', true, () => {}],
    ['the side has a joiner', true, (s) => s.admit(4)],
    ['the side lacks a joiner', false, (s) => s.admit(5)],
    ['the side has a voter that is not committed', false, (s) => s.add(4)],
    ['the absent voter is marked', false, (s) => s.move(3, 'down')],
  ])('one of three restarts while another is away, and %s: quorum %s', (_, hasQuorum, change) => {
    const s = new AnnouncedScene(3)
    change(s)
    s.restart(2)
    expect(s.hasQuorum(1, 4)).toBe(hasQuorum)
  })

  it('Q9: a late restart ends a vote only if the side has every other member', () => {
    const s = new AnnouncedScene(3)
    s.move(2, 'down', { downReason: 'replaced' })
    s.context.voters.noteRestart(uid(2), 'late')
    expect(s.hasQuorum(1)).toBe(false)
    s.restart(3)
    expect(s.hasQuorum(1)).toBe(true)
  })

  it('the other side of that tie has no quorum', () => {
    const s = new AnnouncedScene(3, { self: peer(3) })
    s.restart(2)
    expect(s.hasQuorum(3)).toBe(false)
  })

  it.each<[string, boolean, (s: AnnouncedScene) => void]>([
    ['is on this side', false, () => {}],
    ['has restarted', false, (s) => s.restart(4)],
    [
      'has confirmed its exit',
      true,
      (s) => {
        s.move(4, 'exiting')
        s.setPresence(4, { exitConfirmed: true })
      },
    ],
  ])('the members that are away could have committed a joiner that %s: quorum %s', (_, hasQuorum, change) => {
    const s = new AnnouncedScene(3, { self: peer(2) })
    s.admit(4)
    change(s)
    s.restart(1)
    expect(s.hasQuorum(2, 4)).toBe(hasQuorum)
  })

  it('a restarted joiner could have helped to commit itself', () => {
    const s = new AnnouncedScene(4, { self: peer(2) })
    s.admit(5)
    s.restart(4)
    expect(s.hasQuorum(2, 3, 5)).toBe(true)
    s.restart(5)
    expect(s.hasQuorum(2, 3)).toBe(false)
  })

  it('a side needs every joiner, even above the limit of a static quorum', () => {
    const s = new AnnouncedScene(4, { downing: staticQuorum({ quorumSize: 2 }) })
    s.admit(5)
    for (const n of [2, 3, 4]) s.restart(n)
    expect([s.hasQuorum(1), s.hasQuorum(1, 5)]).toEqual([false, true])
  })

  it.each([
    [{}, false],
    [FULL_STEPS, true],
  ])('a restarted member that was a quorum without an absent one keeps its vote: %j', (setup, hasQuorum) => {
    const s = new AnnouncedScene(4, { self: peer(2), downing: keepOldest({ downIfAlone: false }), ...setup })
    s.restart(1)
    expect([s.hasQuorum(2, 3), s.hasQuorum(2, 3, 4)]).toEqual([hasQuorum, true])
  })

  it('uncommitted voters need every member', () => {
    const s = new AnnouncedScene(1)
    s.add(2)
    s.admit(3)
    s.remove(1)
    expect([s.hasQuorum(2), s.hasQuorum(2, 3)]).toEqual([false, true])
  })

  it('joiners that have outlived all voters need no witnesses', () => {
    const s = new AnnouncedScene(1, { self: peer(2) })
    s.admit(3)
    s.remove(1, 'left')
    expect(s.hasQuorum()).toBe(true)
  })

  it('the restart of a joiner changes nothing', () => {
    const s = new AnnouncedScene(3, { self: peer(2) })
    s.admit(4)
    s.restart(4)
    expect(s.hasQuorum(2, 3)).toBe(true)
  })

  it('a marked joiner that the side needs keeps the downing timer running', () => {
    const s = new AnnouncedScene(2)
    s.admit(3)
    s.move(3, 'down')
    const timed = () => timedMembers(s.context).map((m) => numberOf(m.uid))
    expect(timed()).toEqual([1, 2])
    s.restart(2)
    expect(timed()).toEqual([1, 2, 3])
    s.setPresence(3, { exitConfirmed: true })
    expect(timed()).toEqual([1, 2])
  })
})
