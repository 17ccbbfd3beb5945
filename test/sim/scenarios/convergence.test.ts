/** Convergence and leader selection, on hand-written views. */
import { expect, it } from 'vitest'
import { compareAddress } from '../../../src/base/address.js'
import { blockersOf, leaderOf } from './one-view.js'

// Akka tracks which members have seen a version; skein tracks acknowledgements of the leader's epoch.
it('#1 a state has converged when all members have seen it', () => {
  const members = 'a:up b:up'
  expect(blockersOf({ members, self: 'a', seen: 'a' })).toBe('b:unseen')
  expect(blockersOf({ members, self: 'a', seen: 'ab' })).toBe('')
})

it('#2 joining and downed members need not have seen it', () => {
  const members = 'a:up b:up c:joining d:weaklyUp e:down'
  expect(blockersOf({ members, self: 'a', seen: 'ab' })).toBe('')
  // Before any member is up, the joiners must acknowledge.
  expect(blockersOf({ members: 'a:joining b:joining', self: 'a', seen: 'a' })).toBe('b:unseen')
})

// It votes for as long as it may act, which is until it confirms its exit.
it('#3 an exiting member is awaited until it confirms its exit or is unreachable', () => {
  expect(blockersOf({ members: 'a:up b:leaving', self: 'a', seen: 'a' })).toBe('b:unseen')
  expect(blockersOf({ members: 'a:up b:exiting', self: 'a', seen: 'a' })).toBe('b:unseen')
  expect(blockersOf({ members: 'a:up b:exiting', self: 'a', seen: 'a', over: 'b' })).toBe('')
  expect(blockersOf({ members: 'a:up b:exiting', self: 'a', seen: 'a', rows: ['a>b'] })).toBe('')
})

it('#4 an unreachable member keeps the others from converging, but not itself', () => {
  const view = { members: 'a:up b:up', seen: 'ab', rows: ['b>a'] }
  expect(blockersOf({ ...view, self: 'a' })).toBe('')
  expect(blockersOf({ ...view, self: 'b' })).toBe('a:unreachable')
})

it('#5 the suspicions of a downed member do not count', () => {
  const view = { members: 'a:up b:up e:down', self: 'b', seen: 'ab' }
  expect(blockersOf({ ...view, rows: ['e>a'] })).toBe('')
  expect(blockersOf({ ...view, members: 'a:up b:up e:up', seen: 'abe', rows: ['e>a'] })).toBe('a:unreachable')
})

it.each([
  ['a:joining c:up e:up', 'c'],
  ['c:leaving e:up', 'c'],
  ['c:exiting e:up', 'e'],
  ['c:exiting', 'c'],
  ['c:down', undefined],
])(
  '#9 the leader is the lowest address that is up or leaving, else the closest status: %s',
  (members, leader) => {
    expect(leaderOf({ members, self: members.charAt(0) })).toBe(leader)
  },
)

it('#10 leader selection skips unreachable members, but never the local node', () => {
  const view = { members: 'c:up e:up', rows: ['e>c'] }
  expect(leaderOf({ ...view, self: 'e' })).toBe('e')
  expect(leaderOf({ ...view, self: 'c' })).toBe('c')
})

it('#20 addresses are ordered by host as text, then by port as a number; then statuses by how close they are to up', () => {
  const at = (host: string, port: number) => ({ host, port })
  const sorted = [at('b', 1), at('a', 10), at('a', 9), at('a1', 1), at('A', 1)].sort(compareAddress)
  expect(sorted).toEqual([at('A', 1), at('a', 9), at('a', 10), at('a1', 1), at('b', 1)])
  expect(leaderOf({ members: 'a:exiting b:joining c:weaklyUp', self: 'a' })).toBe('c')
  expect(leaderOf({ members: 'a:exiting b:joining', self: 'a' })).toBe('b')
})
