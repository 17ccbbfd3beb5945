/**
 * What a strategy is shown that says who is enough. All that count are there, whatever has been said against them since: who is marked as
 * down or was replaced is a member that cannot be reached, until it is removed; who is leaving is up until its last word. Newcomers do not
 * count on either side: those that are silent go with whoever is downed. What the other side may not know yet need not be guessed at here:
 * that is asked of those who are settled (`agreement.ts`).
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
  /** Newcomers that cannot be reached. */
  readonly silent: readonly MemberEntry[]
}

/** `isAbsent` may hold back members that have not been unreachable for long enough. */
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
    // Ruled out, or at its end.
    else if (member.status === 'down' || agreement.isOver(member)) continue
    // One that leaves before it was up is none of those that count either.
    else if (reachable) show('joining')
    else silent.push(member)
  }
  return { members, silent }
}

/** The same for the quiet time, ordered by uid; most of them are the entries themselves. */
export function timedMembers(env: Env): readonly TimedMember[] {
  const living = env.living()
  if (env.count('down', 'exiting', 'leaving') === 0) return living
  const { agreement } = env
  return living.flatMap((member): TimedMember | TimedMember[] => {
    const { uid, status } = member
    if (status !== standingOf(member)) return { uid, status: standingOf(member) }
    if (status !== 'down' && status !== 'exiting') return member
    // Under `any` the quiet time has to start over: a proof of life from before its end would still hold.
    const isOver = env.settings.aggregation === 'quorum' && agreement.isOver(member)
    return agreement.counts(member) ? { uid, status: 'up', isOver } : []
  })
}

/**
 * This side has nobody who counts. The others may never have heard of it, or remove it without the lease: then they do not look at the lease's note, and
 * would go on beside a newcomer that has written them there.
 */
export function hasOnlyNewcomers(env: Env): boolean {
  if (env.selfEntry?.upNumber !== 0) return false
  const counted = env.agreement.counted()
  return counted.length > 0 && !counted.some((member) => isReached(env, member))
}

export function isReached(env: Env, { uid, status }: Pick<MemberEntry, 'uid' | 'status'>): boolean {
  return status !== 'down' && !env.isUnreachable(uid)
}
