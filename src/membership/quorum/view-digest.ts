/**
 * Digests of a node's *view*: which members are up, down or have confirmed their exit. An epoch ack counts only
 * if its sender had one of the leader's views.
 *
 * There are two formats. The *basic* digest is that of full steps. It does not show whether a member that
 * is down or leaves was promoted before, so an ack can hide a voter from the leader. The *exact* digest does
 * (Q3 in `docs/internals/membership-protocol.md`). The two never match each other.
 */
import { half, VectorDigest } from '../../base/hash.js'
import { memoized } from '../model/memoized.js'
import type { Digest, MemberEntry } from '../model/model.js'
import { isJoiner } from '../state/member-status.js'
import type { ReplicatedState } from '../state/replicated-state.js'

export interface ViewDigests {
  readonly basic: Digest
  readonly exact: Digest
}

/** The state of one member in a view. 0 means that it is not part of the view. */
const VIEW_STATE = { up: 1, exited: 2, down: 3, downAndExited: 4, removedAsDown: 5, left: 6 } as const

/** The exact digest adds this state for a member that is on its way out without having been promoted. */
const NEVER_UP = 7

/** Any constant will do. */
const EXACT_SALT = 0x51_7e_b5_01

/** The part of a view that depends on the entries alone: it assumes no exit confirmations and no pruning. */
const baseView = memoized((entries: readonly MemberEntry[]) => {
  const digest = new VectorDigest()
  for (const entry of entries) toggle(digest, entry, viewOf(entry, false))
  return digest
})

/** `isOver` says whether a member has confirmed its exit. */
export function viewDigestsOf(state: ReplicatedState, isOver: (member: MemberEntry) => boolean): ViewDigests {
  const { entries, tombstones, memberCounts } = state.counted()
  const digest = Object.assign(new VectorDigest(), baseView(entries))
  // Nodes prune tombstones below the watermark at different times.
  for (const tombstone of tombstones)
    if (tombstone.uid <= state.floor) toggle(digest, tombstone, viewOf(tombstone, false))
  for (const member of memberCounts.notUp.filter(isOver)) {
    toggle(digest, member, viewOf(member, false))
    toggle(digest, member, viewOf(member, true))
  }
  const basic = finished(digest, 0)
  for (const member of memberCounts.notUp)
    if (member.upNumber === 0 && !isJoiner(member) && !state.committed.has(member.uid))
      toggle(digest, member, NEVER_UP)
  return { basic, exact: finished(digest, EXACT_SALT) }
}

export function sameView(a: Digest, b: Digest): boolean {
  return a.high === b.high && a.low === b.low
}

/** An all-zero digest means "no view" on the wire. */
function finished({ high, low }: VectorDigest, salt: number): Digest {
  return { high: (high ^ salt) >>> 0, low: (low | 1) >>> 0 }
}

/** Adds the member's state to the digest, or removes it if it is there: the digest is an XOR. */
function toggle(digest: VectorDigest, { uid }: MemberEntry, viewed: number): void {
  if (viewed !== 0) digest.exchange(half(uid, 0), half(uid, 8), viewed, undefined)
}

function viewOf(member: MemberEntry, isOver: boolean): number {
  switch (member.status) {
    case 'joining':
    case 'weaklyUp':
      return 0
    case 'up':
    case 'leaving':
      return VIEW_STATE.up
    case 'exiting':
      return isOver ? VIEW_STATE.exited : VIEW_STATE.up
    case 'down':
      return isOver ? VIEW_STATE.downAndExited : VIEW_STATE.down
    case 'removed':
      return member.cause === 'left' ? VIEW_STATE.left : VIEW_STATE.removedAsDown
  }
}
