/**
 * Merging of replicated state. The state is a semilattice with a version vector, so each entry resolves its
 * own conflicts.
 */

import { describe, expect, it } from 'vitest'
import { makeUid, NO_UID } from '../../../src/base/address.js'
import type { Delta, MemberStatus } from '../../../src/membership/model/model.js'
import { deltaFor } from '../../../src/membership/state/deltas.js'
import { ReplicatedState } from '../../../src/membership/state/replicated-state.js'
import { uidOf } from './one-view.js'

function stateOf(name: string): ReplicatedState {
  return new ReplicatedState(uidOf(name))
}

function add(state: ReplicatedState, name: string, status: MemberStatus, upNumber = 0): void {
  state.addMember({
    uid: uidOf(name),
    nodeId: name,
    address: { host: 'h', port: name.charCodeAt(0) },
    roles: [],
    appVersion: '',
    status,
    upNumber,
    cause: 'none',
    downReason: 'none',
  })
}

function accuse(state: ReplicatedState, ...names: string[]): void {
  const rows = names.map((n) => ({ subject: uidOf(n), status: 'unreachable', quarantine: 'none' }) as const)
  state.putRows({ rows, rollCall: 0 })
}

/** As on a link: one side receives the other's version vector, and sends what is missing. */
function gossip(from: ReplicatedState, to: ReplicatedState): void {
  to.merge(deltaFor(from, to.vector, to.floor), from.self)
}

/** The members that are not removed, as in `a:up b:leaving`. */
function members(state: ReplicatedState): string {
  const members = [...state.members.values()].filter((m) => m.status !== 'removed')
  return members
    .map((m) => `${m.nodeId}:${m.status}`)
    .sort()
    .join(' ')
}

/** `b>ac`: observer b suspects a and c. */
function rows(state: ReplicatedState): string {
  const nameOf = (uid: string) => state.members.get(uid)?.nodeId ?? '?'
  return [...state.rows.values()]
    .filter((entry) => entry.rows.length > 0)
    .map((entry) => `${nameOf(entry.observer)}>${entry.rows.map((row) => nameOf(row.subject)).join('')}`)
    .sort()
    .join(' ')
}

/** Cluster-wide fields travel only with other updates. */
function isEmpty({ members, rows, presences, metadata, broadcasts, vector }: Delta): boolean {
  return [members, rows, presences, metadata, broadcasts, vector].every((list) => list.length === 0)
}

it('#6 the later status wins, in either merge order', () => {
  const [a, b] = [stateOf('a'), stateOf('b')]
  for (const [name, here, there] of [
    ['x', 'up', 'joining'],
    ['y', 'leaving', 'up'],
    ['z', 'joining', 'up'],
  ] as const) {
    add(a, name, here)
    add(b, name, there)
  }
  gossip(a, b)
  gossip(b, a)
  for (const state of [a, b]) expect(members(state)).toBe('x:up y:leaving z:up')
})

// In the reference a member that only one side knows, and that is exiting, must have been removed by the other. Here absence says
// nothing: a removal is an entry of its own.
it('#7 a removed member is dropped with its rows where it was still exiting; one that is merely unknown is not', () => {
  const [a, b] = [stateOf('a'), stateOf('b')]
  add(a, 'a', 'up')
  add(a, 'c', 'exiting')
  gossip(a, b)
  const c = stateOf('c')
  gossip(a, c)
  accuse(c, 'a')
  accuse(a, 'c')
  gossip(c, a)
  expect([members(b), rows(a)]).toEqual(['a:up c:exiting', 'a>c c>a'])
  b.changeMember(uidOf('c'), { status: 'removed', cause: 'left' })
  gossip(b, a)
  expect([members(a), rows(a)]).toEqual(['a:up', 'a>c'])
})

// There is no seen set to reset: nodes acknowledge epochs, and a change needs a new epoch.
it('#8 merging creates no acknowledgements', () => {
  const [a, b] = [stateOf('a'), stateOf('b')]
  add(a, 'a', 'up')
  add(a, 'b', 'up')
  gossip(a, b)
  const report = { rollCall: 0, cut: 0, exitConfirmed: false, shuttingDown: false }
  a.putPresence({ ...report, cut: 5, reportNumber: 5, reportLeader: a.self })
  b.putPresence({ ...report, reportNumber: 4, reportLeader: a.self })
  gossip(a, b)
  gossip(b, a)
  for (const state of [a, b]) expect(state.presences.get(b.self)?.reportNumber).toBe(4)
})

it('#13 stale gossip does not revive a removed member, and its next incarnation is distinct', () => {
  const [a, b] = [stateOf('a'), stateOf('b')]
  add(a, 'a', 'up')
  add(a, 'd', 'up')
  gossip(a, b)
  a.changeMember(uidOf('d'), { status: 'removed', cause: 'downed' })
  b.changeMember(uidOf('d'), { status: 'leaving' })
  const again = makeUid(1_800_000_000_000, 1)
  const { nodeId, address } = a.members.get(uidOf('d'))!
  const same = { nodeId, address, roles: [], appVersion: '', cause: 'none', downReason: 'none' } as const
  b.addMember({ ...same, uid: again, status: 'joining', upNumber: 0 })
  gossip(b, a)
  gossip(a, b)
  for (const state of [a, b]) {
    expect(members(state)).toBe('a:up d:joining')
    expect(state.currentMember(again)?.nodeId).toBe('d')
  }
})

it('#14 a tombstone is pruned only below the watermark', () => {
  const a = stateOf('a')
  add(a, 'd', 'up')
  a.changeMember(uidOf('d'), { status: 'removed', cause: 'left' })
  a.forget(uidOf('d'))
  expect(a.members.has(uidOf('d'))).toBe(true)
  a.raiseFloor(uidOf('d'))
  a.forget(uidOf('d'))
  expect(a.members.has(uidOf('d'))).toBe(false)
  expect(a.isForgotten(uidOf('d'))).toBe(true)
})

describe('#17 the rows of one observer are one entry, and its newest wins', () => {
  const world = () => {
    const states = ['a', 'b', 'c', 'd'].map(stateOf) as [
      ReplicatedState,
      ReplicatedState,
      ReplicatedState,
      ReplicatedState,
    ]
    for (const name of 'abcd') add(states[0], name, 'up')
    for (const state of states.slice(1)) gossip(states[0], state)
    return states
  }

  it('in either order', () => {
    const [a, b, c, d] = world()
    accuse(b, 'a', 'c')
    gossip(b, a)
    accuse(b, 'd')
    accuse(c, 'a')
    gossip(b, c)
    gossip(a, d)
    gossip(c, d)
    gossip(c, a)
    for (const state of [a, d]) expect(rows(state)).toBe('b>d c>a')
  })

  it('of members only', () => {
    const [a, b, c] = world()
    accuse(b, 'a')
    c.changeMember(b.self, { status: 'removed', cause: 'left' })
    gossip(b, c)
    expect(rows(c)).toBe('')
    expect(a.rows.size).toBe(0)
  })
})

it('#18 an older copy does not restore a retracted suspicion', () => {
  const [a, b, c] = [stateOf('a'), stateOf('b'), stateOf('c')]
  for (const name of 'abc') add(a, name, 'up')
  gossip(a, b)
  gossip(a, c)
  accuse(b, 'a')
  gossip(b, c)
  accuse(b)
  gossip(b, a)
  gossip(c, a)
  gossip(a, c)
  for (const state of [a, c]) expect(rows(state)).toBe('')
})

describe('#19 version vectors identify missing entries', () => {
  /** What each has that the other lacks. */
  const compare = (a: ReplicatedState, b: ReplicatedState): string => {
    const [ahead, behind] = [!isEmpty(deltaFor(a, b.vector)), !isEmpty(deltaFor(b, a.vector))]
    return ahead ? (behind ? 'concurrent' : 'after') : behind ? 'before' : 'same'
  }

  it('same, before, after, concurrent, and merged', () => {
    const [a, b] = [stateOf('a'), stateOf('b')]
    expect(compare(a, b)).toBe('same')
    add(a, 'a', 'up')
    expect([compare(a, b), compare(b, a)]).toEqual(['after', 'before'])
    gossip(a, b)
    expect(compare(a, b)).toBe('same')
    add(a, 'c', 'up')
    add(b, 'd', 'up')
    expect([compare(a, b), compare(b, a)]).toEqual(['concurrent', 'concurrent'])
    gossip(a, b)
    expect(compare(a, b)).toBe('before')
    gossip(b, a)
    expect(compare(a, b)).toBe('same')
  })

  it('and contain only current and recent members', () => {
    const [a, b] = [stateOf('a'), stateOf('b')]
    add(a, 'a', 'up')
    add(a, 'b', 'up')
    gossip(a, b)
    b.putPresence({
      rollCall: 0,
      cut: 0,
      reportNumber: 0,
      reportLeader: NO_UID,
      exitConfirmed: false,
      shuttingDown: false,
    })
    gossip(b, a)
    a.changeMember(b.self, { status: 'removed', cause: 'left' })
    expect(a.vector.size).toBe(2)
    a.raiseFloor(b.self)
    a.forget(b.self)
    expect(a.vector.size).toBe(1)
  })
})
