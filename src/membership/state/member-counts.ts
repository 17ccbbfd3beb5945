/** Statistics over the current (not removed) members, computed once per member set. */

import { compareAddress, type Uid } from '../../base/address.js'
import { sharedCache } from '../collections/shared-caches.js'
import { memoized } from '../model/memoized.js'
import type { MemberEntry, MemberStatus } from '../model/model.js'
import { effectiveStatus } from './member-status.js'

export interface MemberCounts {
  /** The number of members in each status. */
  readonly counts: ReadonlyMap<MemberStatus, number>
  /** Every role that a member has, sorted. */
  readonly roles: readonly string[]
  /** The number of members that have a zone. */
  readonly zoned: number
  /** The number of distinct zones. */
  readonly zones: number
  /** Sorted. */
  readonly uids: readonly Uid[]
  /** The members that are joining or on their way out, in uid order. Most rules need to scan only these. */
  readonly notUp: readonly MemberEntry[]
  /** The member with the lowest address among those that are up, or leaving after having been up. */
  readonly lowestUp: MemberEntry | undefined
}

/** A member set with its statistics. */
export interface CountedMembers {
  /** All entries, in uid order. They divide into the current `members` and the `tombstones`. */
  readonly entries: readonly MemberEntry[]
  readonly members: readonly MemberEntry[]
  readonly tombstones: readonly MemberEntry[]
  readonly memberCounts: MemberCounts
}

/** Cache size. While changes spread, the nodes of one process see a few different member sets. */
const RECENT_MAX = 16

/** Recent results, shared by the nodes of one process that hold identical entries. */
const recent = sharedCache<CountedMembers>()

export function countMembers(entries: readonly MemberEntry[]): CountedMembers {
  const known = recent.find((other) => areSame(other.entries, entries))
  if (known !== undefined) return known
  const members = entries.filter(({ status }) => status !== 'removed')
  const tombstones = entries.filter(({ status }) => status === 'removed')
  const counted = { entries: [...entries], members, tombstones, memberCounts: computeCounts(members) }
  if (recent.unshift(counted) > RECENT_MAX) recent.pop()
  return counted
}

/** Entries with the same address keep their order. */
export const sortedByAddress = memoized((entries: readonly MemberEntry[]): readonly MemberEntry[] =>
  entries.toSorted((a, b) => compareAddress(a.address, b.address)),
)

/** The members of each role, in the given order. */
export const membersByRole = memoized((members: readonly MemberEntry[]) => {
  const byRole = new Map<string, MemberEntry[]>()
  for (const member of members)
    for (const role of member.roles) {
      if (!byRole.has(role)) byRole.set(role, [])
      byRole.get(role)?.push(member)
    }
  return byRole
})

/** Compares from the end, where joiners are, to find a difference early. */
export function areSame<T>(a: readonly T[], b: readonly T[]): boolean {
  if (a.length !== b.length) return false
  for (let i = a.length - 1; i >= 0; i--) if (a[i] !== b[i]) return false
  return true
}

function computeCounts(members: readonly MemberEntry[]): MemberCounts {
  const counts = new Map<MemberStatus, number>()
  const roles = new Set<string>()
  const zones = new Set<string>()
  let zoned = 0
  let up = 0
  let lowestUp: MemberEntry | undefined
  let previousRoles: readonly string[] | undefined
  // Optimised for the common case: a member is up and shares its `roles` array with the previous one.
  for (const member of members) {
    if (member.status === 'up') up++
    else counts.set(member.status, (counts.get(member.status) ?? 0) + 1)
    if (member.roles !== previousRoles) for (const role of member.roles) roles.add(role)
    previousRoles = member.roles
    if (member.site?.zone !== undefined) {
      zones.add(member.site.zone)
      zoned++
    }
    const effective = effectiveStatus(member)
    if (effective !== 'up' && effective !== 'leaving') continue
    if (lowestUp === undefined || compareAddress(member.address, lowestUp.address) < 0) lowestUp = member
  }
  counts.set('up', up)
  const uids = members.map(({ uid }) => uid)
  const notUp = members.filter(({ status, upNumber }) => status !== 'up' || upNumber === 0)
  return { counts, roles: [...roles].sort(), zoned, zones: zones.size, uids, notUp, lowestUp }
}
