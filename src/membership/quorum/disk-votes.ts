/**
 * Q8 in `docs/internals/membership-protocol.md`: if any voter has a disk, only those with one count. The side that
 * survives then holds the stored state, however many members without disks it has lost.
 */
import type { DowningStrategy } from '../model/downing-strategy.js'
import { memoized } from '../model/memoized.js'
import type { MemberEntry } from '../model/model.js'
import { counts, effectiveStatus } from '../state/member-status.js'

/** Among which voters a side needs a quorum: `all` of them, those with `disks`, or `both`. */
export type Counting = 'all' | 'both' | 'disks'

const COUNTING_STRATEGIES = ['keepMajority', 'keepOldest', 'leaseMajority']

/**
 * False if the user has said who counts: by a role, a quorum size, a referee or a custom rule. A strategy without a
 * quorum rule borrows that of `keepMajority`.
 */
export function countsDisks({ name, settings, isEnough }: DowningStrategy): boolean {
  return settings?.['role'] === undefined && (isEnough === undefined || COUNTING_STRATEGIES.includes(name))
}

/**
 * A member that does not announce whether it has a disk counts all voters, and so must its peers. While the last
 * such member departs or the first one joins, the other side may follow either rule.
 */
export const countingOf = memoized((members: readonly MemberEntry[]): Counting => {
  if (members.some(insistsOnAll)) return 'all'
  return members.some(({ hasDisk }) => hasDisk === undefined) ? 'both' : 'disks'
})

/** Whether the member has announced nothing, and is up or leaving. */
export function insistsOnAll(member: MemberEntry): boolean {
  return member.hasDisk === undefined && counts({ status: effectiveStatus(member) })
}

/** The voters that have a disk. Returns the same list if all or none have one. */
export const withDisks = memoized((voters: readonly MemberEntry[]): readonly MemberEntry[] => {
  const disks = voters.filter(({ hasDisk }) => hasDisk)
  return disks.length === 0 || disks.length === voters.length ? voters : disks
})
