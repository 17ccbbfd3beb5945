/**
 * Builds the member list for a strategy that has a quorum rule (`isEnough`).
 *
 * Every voter is shown as `up`. A downed or replaced voter is unreachable until it is removed, and a leaving
 * one counts until it confirms its exit. Joiners count on neither side; unreachable ones are downed with the
 * losers. Changes that the other side may have missed are handled by `quorum/voting-members.ts`, not here.
 */

import type { Env } from '../context/context.js'
import { compareAddress, type Uid } from '../model/address.js'
import type { MemberEntry, MemberStatus } from '../model/model.js'
import { standingOf } from '../state/member-status.js'
import type { TimedMember } from './stable-after.js'
import type { ObservedMember } from './strategy.js'

export interface Shown {
  /** Ordered by address. */
  readonly members: readonly ObservedMember[]
  /** Joiners are listed here, not in `members`, if they are unreachable. */
  readonly silent: readonly MemberEntry[]
}

/** See `observedMembers` for `isAbsent`. */
export function shownMembers(env: Env, isAbsent: (uid: Uid) => boolean = () => true): Shown {
  const { agreement } = env
  const members: ObservedMember[] = []
  const silent: MemberEntry[] = []
  for (const member of env.living().toSorted((a, b) => compareAddress(a.address, b.address))) {
    const { uid, nodeId, address, roles, upNumber } = member
    const reachable = isReached(env, member) || !isAbsent(uid)
    const show = (status: MemberStatus): void =>
      void members.push({ uid, nodeId, address, status, roles, upNumber, reachable })
    if (agreement.counts(member)) show('up')
    // A non-voter that is down or has finished is irrelevant.
    else if (member.status === 'down' || agreement.isOver(member)) continue
    // This includes a member that is leaving without ever having been up.
    else if (reachable) show('joining')
    else silent.push(member)
  }
  return { members, silent }
}

/**
 * Returns the corresponding list for the `stableAfterMs` timer, in uid order. Unchanged entries are reused.
 */
export function timedMembers(env: Env): readonly TimedMember[] {
  const living = env.living()
  if (env.count('down', 'exiting', 'leaving') === 0) return living
  const { agreement } = env
  return living.flatMap((member): TimedMember | TimedMember[] => {
    const { uid, status } = member
    if (status !== standingOf(member)) return { uid, status: standingOf(member) }
    if (status !== 'down' && status !== 'exiting') return member
    // Under `any` the timer must restart, or a proof of life from before the member's exit would still count.
    const isOver = env.settings.aggregation === 'quorum' && agreement.isOver(member)
    return agreement.counts(member) ? { uid, status: 'up', isOver } : []
  })
}

/**
 * Whether this side has no voter. Such a side must not use the lease. The other side may not know these
 * joiners, or may remove them without the lease. It would then never read the lease's record, and both sides
 * would survive.
 */
export function hasOnlyNewcomers(env: Env): boolean {
  if (env.selfEntry?.upNumber !== 0) return false
  const counted = env.agreement.counted()
  return counted.length > 0 && !counted.some((member) => isReached(env, member))
}

export function isReached(env: Env, { uid, status }: Pick<MemberEntry, 'uid' | 'status'>): boolean {
  return status !== 'down' && !env.isUnreachable(uid)
}
