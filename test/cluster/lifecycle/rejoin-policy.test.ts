/** The rejoin policy, and which members are remembered. */

import { describe, expect, it } from 'vitest'
import { lastMembersOf, othersOf } from '../../../src/cluster/founding/last-members.js'
import { RejoinPolicy } from '../../../src/cluster/lifecycle/rejoin-policy.js'
import { aMember, aState } from '../../support/members.js'

const member = { memberForMs: 0, hasJoined: true }
const outside = { memberForMs: undefined, hasJoined: true }
const newcomer = { memberForMs: undefined, hasJoined: false }
const downed = { reason: 'downed', detail: '' } as const
const refused = (detail: string) => ({ reason: 'joinRefused', detail }) as const
const known = (n: number) => ({ nodeId: `n${n}`, address: aMember(n).address, uid: aMember(n).uid })

it.each([
  [true, 'joinTimeout', member, true],
  [false, 'joinTimeout', member, false],
  [true, 'joinTimeout', newcomer, false],
  [false, 'joinTimeout', outside, true],
  [true, 'left', outside, false],
  [true, 'closed', member, false],
  [true, 'downed', newcomer, true],
  [false, 'downed', newcomer, false],
  [false, 'yielded', newcomer, true],
] as const)('rejoin %s, %s after %j: rejoins %s', (rejoins, reason, past, comes) => {
  expect(
    new RejoinPolicy(rejoins, () => 0).after({ reason, detail: 'olderIncarnation' }, past) !== undefined,
  ).toBe(comes)
})

it('draws another uid after a collision, a bounded number of times', () => {
  const policy = new RejoinPolicy(false, () => 0)
  for (let i = 0; i < 16; i++)
    expect(policy.after(refused('uidCollision'), newcomer)).toEqual({ delayMs: 0, firstSeeds: [] })
  expect(policy.after(refused('uidCollision'), newcomer)).toBeUndefined()
})

it('asks the cluster that it was sent to again after a collision', () => {
  const policy = new RejoinPolicy(false, () => 0)
  const seeds = [aMember(2).address]
  policy.after({ reason: 'yielded', detail: '', next: { seeds } }, member)
  expect(policy.after(refused('uidCollision'), outside)).toEqual({ delayMs: 0, firstSeeds: seeds })
})

it('counts collisions apart from clock corrections, and anew after a membership', () => {
  const policy = new RejoinPolicy(true, () => 0)
  for (let i = 0; i < 16; i++) policy.after(refused('uidCollision'), newcomer)
  const next = { above: aMember(2).uid }
  expect(policy.after({ ...refused('olderIncarnation'), next }, newcomer)).toMatchObject(next)
  policy.after(downed, member)
  expect(policy.after(refused('uidCollision'), outside)).toEqual({ delayMs: 0, firstSeeds: [] })
})

it.each(['duplicateNodeId', 'notTheOwner', 'incompatibleConfiguration: here a'])(
  '%s is final the fourth time since it was last a member',
  (detail) => {
    const comebacks = new RejoinPolicy(true, () => 0)
    for (const _ of [1, 2]) {
      comebacks.after(downed, member)
      for (let i = 0; i < 3; i++)
        for (const ending of [refused(detail), refused('clusterFull'), { ...downed, detail }])
          expect(comebacks.after(ending, outside)).toBeDefined()
    }
    expect(comebacks.after(refused(detail), outside)).toBeUndefined()
  },
)

it('a removed incarnation draws a new uid', () => {
  const next = { above: aMember(2).uid }
  const ending = { ...refused('removedIncarnation'), next }
  expect(new RejoinPolicy(false, () => 0).after(ending, newcomer)).toMatchObject({ delayMs: 0, ...next })
})

it('jitter shortens the delay by up to half, and the uid to exceed is passed on', () => {
  const comebacks = new RejoinPolicy(true, () => 1)
  comebacks.after(downed, member)
  expect(comebacks.after({ ...downed, next: { above: 'aa' } }, member)).toEqual({
    delayMs: 250,
    above: 'aa',
    firstSeeds: [],
  })
})

describe('the last members', () => {
  it('are unchanged on a downed node, and exclude an exiting node itself', () => {
    expect(lastMembersOf(aState([aMember(1, { status: 'down' }), aMember(2)]), 1)).toBeUndefined()
    expect(lastMembersOf(aState([aMember(1, { status: 'exiting' }), aMember(2)]), 1)).toEqual([known(2)])
  })

  it('include downed members, but none that exit or were never up', () => {
    const state = aState([
      aMember(1),
      aMember(2, { status: 'down' }),
      aMember(3, { status: 'exiting' }),
      aMember(4, { status: 'down', upNumber: 0 }),
    ])
    expect(lastMembersOf(state, 1)).toEqual([1, 2].map(known))
  })

  it('list a restarting node at its newest address', () => {
    const both = [aMember(2), aMember(3, { nodeId: 'n2', status: 'joining', upNumber: 0 })]
    const moved = { ...known(3), nodeId: 'n2' }
    for (const pair of [both, both.toReversed()]) {
      expect(lastMembersOf(aState([aMember(1), ...pair]), 1)).toEqual([known(1), moved])
      expect(othersOf(aState(pair))).toBeUndefined()
    }
  })

  it('include at most 15 joiners', () => {
    const many = Array.from({ length: 20 }, (_, i) => aMember(i + 2, { status: 'weaklyUp', upNumber: 0 }))
    expect(lastMembersOf(aState([aMember(1), ...many]), 1)).toHaveLength(16)
  })
})
