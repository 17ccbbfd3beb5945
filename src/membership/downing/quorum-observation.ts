/**
 * Builds the member list for a strategy that has a quorum rule (`isEnough`).
 *
 * Every voter is shown as `up`. A downed or replaced voter is unreachable until it is removed, and a leaving
 * one counts until it confirms its exit. Joiners count on neither side; unreachable ones are downed with the
 * losers. Changes that the other side may have missed are handled by `quorum/voting-members.ts`, not here.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import type { ObservedMember } from '../model/downing-strategy.js'
import type { MemberEntry, MemberStatus } from '../model/model.js'
import { sortedByAddress } from '../state/member-counts.js'
import { effectiveStatus } from '../state/member-status.js'
import type { TimedMember } from './stable-after.js'

export interface QuorumObservation {
  /** Ordered by address. */
  readonly members: readonly ObservedMember[]
  /** Joiners are listed here, not in `members`, if they are unreachable. */
  readonly unreachableJoiners: readonly MemberEntry[]
}

/** See `observedMembers` for `isAbsent`. */
export function quorumObservation(
  context: ReadonlyContext,
  isAbsent: (uid: Uid) => boolean = () => true,
): QuorumObservation {
  const { voters } = context
  const members: ObservedMember[] = []
  const unreachableJoiners: MemberEntry[] = []
  for (const member of sortedByAddress(context.currentMembers())) {
    const { uid, nodeId, address, roles, upNumber } = member
    const reachable = isReached(context, member) || !isAbsent(uid)
    const show = (status: MemberStatus): void =>
      void members.push({ uid, nodeId, address, status, roles, upNumber, reachable })
    if (voters.counts(member)) show('up')
    // A non-voter that is down or has finished is irrelevant.
    else if (member.status === 'down' || voters.isOver(member)) continue
    // This includes a member that is leaving without ever having been up.
    else if (reachable) show('joining')
    else unreachableJoiners.push(member)
  }
  return { members, unreachableJoiners }
}

/**
 * Returns the corresponding list for the `stableAfterMs` timer, in uid order. Unchanged entries are reused.
 */
export function timedMembers(context: ReadonlyContext): readonly TimedMember[] {
  const members = context.currentMembers()
  if (context.count('down', 'exiting', 'leaving') === 0) return members
  const { voters } = context
  const timed: TimedMember[] = []
  const { notUp } = context.memberCounts()
  let next = 0
  for (const member of members) {
    if (member !== notUp[next]) {
      timed.push(member)
      continue
    }
    next++
    const { uid, status } = member
    // Under `any` the timer must restart, or a proof of life from before the member's exit would still count.
    const hasExited = context.settings.aggregation === 'quorum' && voters.isOver(member)
    if (status !== effectiveStatus(member)) timed.push({ uid, status: effectiveStatus(member) })
    else if (status !== 'down' && status !== 'exiting') timed.push(member)
    else if (voters.counts(member)) timed.push({ uid, status: 'up', hasExited })
    // Q4: the side may lack its quorum because of this member, and must then reach a decision.
    else if (voters.needsWitnesses && !voters.isOver(member)) timed.push({ uid, status: 'up' })
  }
  return timed
}

/**
 * Whether this side has no voter. Such a side must not use the lease. The other side may not know these
 * joiners, or may remove them without the lease. It would then never read the lease's record, and both sides
 * would survive.
 */
export function hasOnlyJoiners(context: ReadonlyContext): boolean {
  if (context.selfEntry?.upNumber !== 0) return false
  const counted = context.voters.counted()
  return counted.length > 0 && !counted.some((member) => isReached(context, member))
}

export function isReached(
  context: ReadonlyContext,
  { uid, status }: Pick<MemberEntry, 'uid' | 'status'>,
): boolean {
  return status !== 'down' && !context.isUnreachable(uid)
}
