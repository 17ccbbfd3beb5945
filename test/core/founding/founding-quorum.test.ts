import { expect, it } from 'vitest'
import { keepMajority } from '../../../src/core/downing/strategies/keep-majority.js'
import { keepOldest } from '../../../src/core/downing/strategies/keep-oldest.js'
import { keepReferee } from '../../../src/core/downing/strategies/keep-referee.js'
import { leaseMajorityRule } from '../../../src/core/downing/strategies/lease-majority.js'
import { manual } from '../../../src/core/downing/strategies/manual.js'
import { staticQuorum } from '../../../src/core/downing/strategies/static-quorum.js'
import { FoundingQuorum } from '../../../src/core/founding/founding-quorum.js'
import { Outsiders } from '../../../src/core/founding/outsiders.js'
import { Refusals } from '../../../src/core/founding/refusals.js'
import { calleesOf, electorateOf, type Voter } from '../../../src/core/founding/voters.js'
import { type Address, NO_UID } from '../../../src/core/model/address.js'
import { at, peer, range, Scene, type Setup, uid } from '../scene.js'

const NEVER = Number.POSITIVE_INFINITY

/** One letter for each of nodes 1, 2 and so on: `s` this one, `f` for it, `a` for another, `n` for nobody, `w` waits for a cluster, `r` refuses, `l` refuses of late, `-` silent, `g` gone. */
function judged(nodes: string, setup: Setup, hasLeft = false, removed: readonly number[] = []) {
  const all = range(1, nodes.length)
  const kind = ({ port }: Address) => nodes.charAt(port - 1)
  const s = new Scene(0, {
    self: peer(nodes.indexOf('s') + 1),
    lastMembers: all.map((n) => peer(n)),
    ...setup,
  })
  const outsiders = new Outsiders()
  const voters = all
    .map((n) => ({ ...peer(n), isRemoved: removed.includes(n) }))
    .filter(({ address }) => kind(address) !== 's')
  const others = voters.filter(({ address }) => kind(address) !== 'g')
  for (const other of others) {
    const named = { f: s.env.self, a: other.uid, n: NO_UID, w: NO_UID }[kind(other.address)]
    outsiders.asked(other)
    if (named !== undefined)
      outsiders.answered(
        other.uid,
        { type: 'initJoinNack', reason: 'notJoined', named, remembers: kind(other.address) === 'w' },
        0,
      )
  }
  const quorum = new FoundingQuorum(s.env, {
    heard: (voter) => outsiders.heard(voter),
    refuses: (address) => 'rl'.includes(kind(address)),
    refusesOfLate: (address) => kind(address) === 'l',
  })
  const isFor = ({ address }: Voter) => kind(address) === 'f'
  quorum.voters = voters
  quorum.hasLeft = hasLeft
  return (
    [0, 999, 1000, 4999, 5000, 21_999, 22_000, 52_000, 1e9].find((ms) => {
      s.time(ms)
      return quorum.isMet(others, isFor, 0)
    }) ?? NEVER
  )
}

it.each([
  ['sf-', 1000],
  ['sfr', 0],
  ['sr', 0],
  ['sl', NEVER],
  ['sfl', 0],
  ['rs', NEVER],
  ['s-', NEVER],
  ['sfn-', 5000],
  ['fsn-', 5000],
  ['nsf-', NEVER],
  ['sfa-', NEVER],
  ['sfw-', NEVER],
  ['sf-g', NEVER],
  ['snn', NEVER],
])('of the seeds %s founds after %d', (nodes, ms) => {
  expect(judged(nodes, { lastMembers: [] })).toBe(ms)
})

it.each<[string, number, Setup]>([
  ['sf-', 22_000, {}],
  ['sfr', 0, {}],
  ['sr', NEVER, {}],
  ['sn', 0, {}],
  ['sfn-', NEVER, {}],
  ['sf-', NEVER, { downing: manual() }],
  ['sf-', NEVER, { downing: keepMajority({ role: 'a' }) }],
  ['sfr', NEVER, { downing: leaseMajorityRule() }],
  ['s--', 52_000, { downing: keepReferee({ address: at(1) }) }],
  ['srr', 0, { downing: keepReferee({ address: at(1) }) }],
  ['sfr', NEVER, { downing: keepReferee({ address: at(3) }) }],
  ['sf-', 52_000, { downing: staticQuorum({ quorumSize: 3 }) }],
  ['sf-', 52_000, { downing: keepOldest() }],
  ['sff--', NEVER, { downing: keepOldest() }],
  ['sf-', NEVER, { lastMembers: [{ ...peer(2), isJoining: true }], minMembers: 2 }],
  ['sf-', 22_000, { lastMembers: [{ ...peer(2), isJoining: true }], minMembers: 3 }],
])('of the last members %s founds after %d: %#', (nodes, ms, setup) => {
  expect(judged(nodes, setup)).toBe(ms)
})

it.each([
  ['sfn', NEVER],
  ['sff-', 22_000],
  ['sff-g', NEVER],
])('has no vote among %s once it has left', (nodes, ms) => {
  expect(judged(nodes, {}, true)).toBe(ms)
})

it.each([
  ['-fs', [2], NEVER],
  ['rfs', [2], NEVER],
  ['gfs', [2], 0],
  ['nfs', [2], 0],
  ['sf-', [3], 22_000],
  ['sf---', [4, 5], NEVER],
  ['sf-f-', [4, 5], 22_000],
])('needs enough of %s with and without the removed %j', (nodes, removed, ms) => {
  expect(judged(nodes, {}, false, removed)).toBe(ms)
})

it('takes an address for gone by a refusal at the end, and asks for one each second', () => {
  const s = new Scene(0)
  const refusals = new Refusals(s.env, () => 5000)
  const look = s.stepper(() => expect(refusals.isGone(at(2))).toBe(false))
  refusals.dialFailed(at(2), true)
  expect([4999, 5000, 5999, 6000].map((ms) => look(ms).did().length)).toEqual([0, 1, 0, 1])
  expect(refusals.nextDeadline()).toBe(7000)
  refusals.dialFailed(at(2), true)
  s.time(9000)
  refusals.excuse(3000)
  expect(refusals.isGone(at(2))).toBe(true)
  refusals.dialFailed(at(2), false)
  expect(refusals.has(at(2))).toBe(false)
})

it.each([
  [10_000, false, 15_000],
  [10_001, false, 25_001],
  [4000, true, 19_000],
])(
  'refused again after %i ms with silence between, linked meanwhile: %s, is gone at %i',
  (ms, wasLinked, goneMs) => {
    const s = new Scene(0)
    const refusals = new Refusals(s.env, () => 15_000)
    for (const isRefused of [true, false, false]) refusals.dialFailed(at(2), isRefused)
    expect(refusals.goneAtMs(at(2))).toBeUndefined()
    if (wasLinked) refusals.linkUp(at(2))
    s.time(ms)
    refusals.dialFailed(at(2), true)
    expect(refusals.goneAtMs(at(2))).toBe(goneMs)
  },
)

it('knows a voter at its address, and elsewhere while it remembers', () => {
  const outsiders = new Outsiders()
  const voter = peer(2)
  const heard = () => outsiders.heard(voter)?.peer.uid
  const answer = (remembers: boolean) => {
    outsiders.answered(uid(9), { type: 'initJoinNack', reason: 'notJoined', remembers }, 0)
    return heard()
  }
  outsiders.asked(peer(7, 7, 2))
  expect(heard()).toBeUndefined()
  outsiders.askedBy(peer(8, 8, 2), 5, false)
  expect(outsiders.heard(voter)?.answeredMs).toBe(5)
  outsiders.asked(peer(9, 2, 9))
  expect([answer(false), answer(true)]).toEqual([uid(8), uid(8)])
  outsiders.asked(peer(9, 2, 9))
  expect(answer(true)).toBe(uid(9))
  outsiders.forget(uid(9))
  outsiders.forget(uid(7))
  expect([heard(), outsiders.isReplaced(peer(8, 2))]).toEqual([uid(8), false])
  outsiders.forget(uid(8))
  expect([heard(), outsiders.get(uid(8))]).toEqual([undefined, undefined])
})

it('has fifteen voters, the same for all, and calls former members besides', () => {
  const lastMembers = [...range(1, 30).map((n) => peer(n)), { ...peer(40), isFormer: true }]
  const electorates = range(1, 30).map((n) =>
    electorateOf({ self: peer(n), lastMembers }, [], ({ port }) => port === n),
  )
  expect(electorates.filter(({ isVoter }) => isVoter)).toHaveLength(15)
  expect(new Set(electorates.flatMap(({ others }) => others.map((v) => v.nodeId))).size).toBe(15)
  const callees = calleesOf({ self: peer(1), lastMembers }, [1, 50, 50].map(at), ({ port }) => port === 1)
  expect([callees.length, callees[0], callees[16]]).toEqual([17, at(50), at(40)])
})

it('counts nobody twice, nor whoever had its name or its address', () => {
  const isOwn = ({ port }: Address) => port === 1
  expect(
    electorateOf({ self: peer(1), lastMembers: [{ ...peer(5), isFormer: true }] }, [2, 2].map(at), isOwn),
  ).toEqual({ others: [{ address: at(2) }], rest: [], isVoter: false, hasLeft: false })
  expect(
    calleesOf({ self: peer(1), lastMembers: [peer(1, 1, 5), peer(2, 2, 1), peer(3)] }, [], isOwn),
  ).toEqual([at(3)])
})
