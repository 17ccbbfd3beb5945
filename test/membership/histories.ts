/** Random histories in which four nodes change their replicas and gossip to each other, in any order. */

import fc from 'fast-check'
import { makeUid, NO_UID } from '../../src/base/address.js'
import type { Delta, MemberStatus } from '../../src/membership/model/model.js'
import { deltaFor } from '../../src/membership/state/deltas.js'
import { ReplicatedState } from '../../src/membership/state/replicated-state.js'

export const UIDS = [1, 2, 3, 4].map((n) => makeUid(1_700_000_000_000 + n, n))
const STATUSES: readonly MemberStatus[] = ['weaklyUp', 'up', 'leaving', 'exiting', 'down', 'removed']

/** An operation of one node on its own replica. */
export type Action =
  | { do: 'add'; subject: number }
  | { do: 'move'; subject: number; status: MemberStatus; upNumber: number }
  | { do: 'rows'; subject: number; rollCall: number }
  | { do: 'presence'; rollCall: number; cut: number }
  | { do: 'metadata'; value: number }
  | { do: 'broadcast'; number: number }
  | { do: 'tell'; to: number }

const action: fc.Arbitrary<Action> = fc.oneof(
  fc.record({ do: fc.constant('add' as const), subject: fc.nat(3) }),
  fc.record({
    do: fc.constant('move' as const),
    subject: fc.nat(3),
    status: fc.constantFrom(...STATUSES),
    upNumber: fc.nat(4),
  }),
  fc.record({ do: fc.constant('rows' as const), subject: fc.nat(3), rollCall: fc.nat(5) }),
  fc.record({ do: fc.constant('presence' as const), rollCall: fc.nat(5), cut: fc.nat(5) }),
  fc.record({ do: fc.constant('metadata' as const), value: fc.nat(3) }),
  fc.record({ do: fc.constant('broadcast' as const), number: fc.nat(3) }),
  fc.record({ do: fc.constant('tell' as const), to: fc.nat(3) }),
)

export type History = readonly (readonly [at: number, what: Action])[]

export const history: fc.Arbitrary<History> = fc.array(fc.tuple(fc.nat(3), action), { maxLength: 60 })

export function uid(index: number): string {
  return UIDS[index] as string
}

export function act(states: readonly ReplicatedState[], at: number, what: Action): void {
  const state = states[at] as ReplicatedState
  if (what.do === 'tell') {
    const to = states[what.to] as ReplicatedState
    to.merge(answer(state, to), state.self)
  } else if (what.do === 'add') {
    addMember(state, what.subject)
  } else if (what.do === 'move') {
    const cause = what.status === 'removed' ? (what.upNumber % 2 === 0 ? 'left' : 'downed') : 'none'
    state.changeMember(uid(what.subject), { status: what.status, upNumber: what.upNumber, cause })
  } else if (state.currentMember(state.self) !== undefined) writeOwnEntry(state, what)
}

/** Like an admission, never adds an incarnation that was or may have been removed. */
function addMember(state: ReplicatedState, subject: number): void {
  if (state.members.has(uid(subject)) || state.isForgotten(uid(subject))) return
  state.addMember({
    uid: uid(subject),
    nodeId: `n${subject}`,
    address: { host: 'h', port: 1 + subject },
    roles: [],
    appVersion: '',
    status: 'joining',
    upNumber: 0,
    cause: 'none',
    downReason: 'none',
  })
}

/** Writes one of the entries that a member owns. */
function writeOwnEntry(
  state: ReplicatedState,
  what: Extract<Action, { do: 'rows' | 'presence' | 'metadata' | 'broadcast' }>,
): void {
  if (what.do === 'presence') {
    const { rollCall, cut } = what
    putPresence(state, rollCall, cut)
  } else if (what.do === 'metadata') {
    state.putMetadata([['zone', `z${what.value}`]])
  } else if (what.do === 'broadcast') {
    state.putBroadcasts(what.number + 1, [{ name: 'news', bytes: Uint8Array.of(what.number) }])
  } else if (uid(what.subject) !== state.self) {
    state.putRows({
      rollCall: what.rollCall,
      rows: [{ subject: uid(what.subject), status: 'unreachable', quarantine: 'none' }],
    })
  }
}

export function putPresence(state: ReplicatedState, rollCall: number, cut: number): void {
  state.putPresence({
    rollCall,
    cut,
    reportNumber: 0,
    reportLeader: NO_UID,
    exitConfirmed: false,
    shuttingDown: false,
  })
}

export function play(actions: History): ReplicatedState[] {
  const states = UIDS.map((self) => new ReplicatedState(self))
  for (const [at, what] of actions) act(states, at, what)
  return states
}

/** Returns the delta with which `from` answers the version vector of `to`. */
export function answer(from: ReplicatedState, to: ReplicatedState): Delta {
  from.removePrunedByPeer(to.vector, to.floor)
  return deltaFor(from, to.vector, to.floor)
}

/** Syncs all pairs of replicas until they have converged. */
export function exchange(states: readonly ReplicatedState[]): void {
  for (let round = 0; round < states.length; round++) {
    for (const a of states) for (const b of states) b.merge(answer(a, b), a.self)
  }
}

/** Returns the whole state in a comparable form. */
export function snapshotOf(state: ReplicatedState): unknown {
  const sorted = <T>(map: Iterable<readonly [string, T]>) => [...map].sort(([a], [b]) => (a < b ? -1 : 1))
  return {
    members: sorted(state.members),
    rows: sorted(state.rows),
    presences: sorted(state.presences),
    metadata: sorted(state.metadata),
    broadcasts: sorted(state.broadcasts),
    vector: sorted(state.vector),
    digest: [state.digest.high, state.digest.low],
  }
}

export function blank(): ReplicatedState {
  return new ReplicatedState(makeUid(1, 1))
}

export function merged(...deltas: readonly Delta[]): unknown {
  const state = blank()
  for (const delta of deltas) state.merge(delta, uid(0))
  return snapshotOf(state)
}
