/** Which endings a node comes back from, and what it remembers for that. */

import { describe, expect, it, vi } from 'vitest'
import { lastMembersOf, othersOf } from '../../src/cluster/founding/last-members.js'
import { MembersMemory } from '../../src/cluster/founding/members-memory.js'
import { Comebacks } from '../../src/cluster/lifecycle/rejoin-policy.js'
import type { LastMember } from '../../src/core/model/settings.js'
import { silent } from '../../src/options/network.js'
import { VirtualClock } from '../../src/time/virtual-clock.js'
import { recordingLogger } from './support.js'
import { aMember, aState } from './views.js'

const member = { memberForMs: 0, hasJoined: true }
const outside = { memberForMs: undefined, hasJoined: true }
const newcomer = { memberForMs: undefined, hasJoined: false }
const downed = { reason: 'downed', detail: '' } as const
const refused = (detail: string) => ({ reason: 'joinRefused', detail }) as const
const known = (n: number) => ({ nodeId: `n${n}`, address: aMember(n).address })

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
] as const)('rejoin %s, %s after %j: comes back %s', (rejoins, reason, past, comes) => {
  expect(
    new Comebacks(rejoins, () => 0).after({ reason, detail: 'olderIncarnation' }, past) !== undefined,
  ).toBe(comes)
})

it.each(['duplicateNodeId', 'notTheOwner', 'incompatibleConfiguration: here a'])(
  '%s is final the fourth time since it was last a member',
  (detail) => {
    const comebacks = new Comebacks(true, () => 0)
    for (const _ of [1, 2]) {
      comebacks.after(downed, member)
      for (let i = 0; i < 3; i++)
        for (const ending of [refused(detail), refused('clusterFull'), { ...downed, detail }])
          expect(comebacks.after(ending, outside)).toBeDefined()
    }
    expect(comebacks.after(refused(detail), outside)).toBeUndefined()
  },
)

it('an incarnation that was removed draws again', () => {
  expect(new Comebacks(false, () => 0).after(refused('removedIncarnation'), newcomer)).toMatchObject({
    delayMs: 0,
  })
})

it('chance takes up to half of a pause, and the uid to be above is passed on', () => {
  const comebacks = new Comebacks(true, () => 1)
  comebacks.after(downed, member)
  expect(comebacks.after({ ...downed, next: { above: 'aa' } }, member)).toEqual({
    delayMs: 250,
    above: 'aa',
    firstSeeds: [],
  })
})

describe('the memory of members', () => {
  it('writes nothing that it has read, keeps it outside of a cluster, and has former members', async () => {
    const write = vi.fn()
    const memory = new MembersMemory({ read: async () => [known(1)], write }, new VirtualClock(), silent)
    await memory.load()
    for (const seen of [[known(1)], undefined, [known(2)]]) memory.settle(() => seen)
    memory.forget()
    expect(write.mock.calls).toEqual([[[known(2), { ...known(1), isFormer: true }]], [[]]])
  })

  it('tells the next process where its cluster has gone, until there are members again', async () => {
    let kept: readonly LastMember[] = [known(1)]
    const keeper = {
      read: async () => kept,
      write(members: readonly LastMember[]) {
        kept = members
      },
    }
    const started = async () => {
      const memory = new MembersMemory(keeper, new VirtualClock(), silent)
      await memory.load()
      memory.settle(() => undefined)
      return memory
    }
    ;(await started()).forget([known(2).address])
    for (const _ of [1, 2]) expect(await started()).toMatchObject({ members: [], sentTo: [known(2).address] })
    ;(await started()).settle(() => [known(3)])
    expect(await started()).toMatchObject({ members: [known(3)], sentTo: [] })
  })

  it.each([
    [3, 6],
    [2000, 1000],
  ])('writes a change among %i members after %i ms, each time', (count, afterMs) => {
    const [clock, write] = [new VirtualClock(), vi.fn()]
    const memory = new MembersMemory({ read: async () => [], write }, clock, silent)
    const members = Array.from({ length: count }, (_, i) => known(i + 1))
    memory.settle(() => members)
    for (const next of [members.toReversed(), members]) {
      write.mockClear()
      memory.changed(() => next)
      clock.runFor(afterMs - 1)
      expect(write).not.toHaveBeenCalled()
      clock.runFor(1)
      expect(write.mock.calls).toEqual([[next]])
    }
  })

  it('is empty where it cannot be read, and says so', async () => {
    const { lines, logger } = recordingLogger()
    const memory = new MembersMemory(
      { read: () => Promise.reject(new Error('damaged')), write: () => {} },
      new VirtualClock(),
      logger,
    )
    await memory.load()
    expect([memory.members, lines]).toMatchObject([[], [{ level: 'warn' }]])
  })

  it.each([
    [undefined, 0],
    [{ read: async () => [], write: () => {} }, 1],
  ])('looks once for many changes, if anybody keeps them', (keeper, looks) => {
    const clock = new VirtualClock()
    const memory = new MembersMemory(keeper, clock, silent)
    const look = vi.fn(() => [known(1)])
    for (const _ of [1, 2, 3]) memory.changed(look)
    clock.runFor(5000)
    expect(look).toHaveBeenCalledTimes(looks)
    memory.settle(look)
    expect(memory.members).toEqual([known(1)])
  })
})

describe('the last members', () => {
  it('are none for who is down, and the others for who exits', () => {
    expect(lastMembersOf(aState([aMember(1, { status: 'down' }), aMember(2)]), 1)).toBeUndefined()
    expect(lastMembersOf(aState([aMember(1, { status: 'exiting' }), aMember(2)]), 1, [known(3)])).toEqual([
      known(2),
    ])
  })

  it('have those that are down or just removed, once, and none that exit or never came up', () => {
    const state = aState([
      aMember(1),
      aMember(2, { status: 'down' }),
      aMember(3, { status: 'exiting' }),
      aMember(4, { status: 'down', upNumber: 0 }),
    ])
    expect(
      lastMembersOf(
        state,
        1,
        [2, 5].map((n) => ({ nodeId: `n${n}`, address: aMember(n).address })),
      ),
    ).toEqual([1, 2, 5].map(known))
  })

  it('have a node that restarts where its newest incarnation is', () => {
    const both = [aMember(2), aMember(3, { nodeId: 'n2', status: 'joining', upNumber: 0 })]
    const moved = { ...known(3), nodeId: 'n2' }
    for (const pair of [both, both.toReversed()]) {
      expect(lastMembersOf(aState([aMember(1), ...pair]), 1)).toEqual([known(1), moved])
      expect(othersOf(aState(pair))).toBeUndefined()
    }
  })

  it('have fifteen newcomers at most', () => {
    const many = Array.from({ length: 20 }, (_, i) => aMember(i + 2, { status: 'weaklyUp', upNumber: 0 }))
    expect(lastMembersOf(aState([aMember(1), ...many]), 1)).toHaveLength(16)
  })
})
