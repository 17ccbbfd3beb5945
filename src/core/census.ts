/** What the rules ask about all living members together, counted once for each set of them. */
import type { MemberEntry, MemberStatus } from './model.js'

export interface Census {
  /** How many there are of each status. */
  readonly counts: ReadonlyMap<MemberStatus, number>
  /** All roles that anybody has, in order. */
  readonly roles: readonly string[]
}

/** A set of members, and what there is to say of it. */
export interface Counted {
  readonly members: readonly MemberEntry[]
  readonly census: Census
}

/** The last one made: nodes of one process that were handed the same entries need one, not one each. */
let latest: Counted = { members: [], census: { counts: new Map(), roles: [] } }

export function countMembers(living: readonly MemberEntry[]): Counted {
  const { members } = latest
  const isSame = living.length === members.length && living.every((entry, i) => entry === members[i])
  if (!isSame) latest = { members: living, census: censusOf(living) }
  return latest
}

function censusOf(living: readonly MemberEntry[]): Census {
  const counts = new Map<MemberStatus, number>()
  const roles = new Set<string>()
  let up = 0
  let noted: readonly string[] | undefined
  // Most members are up, and have the roles of the one before them.
  for (const member of living) {
    if (member.status === 'up') up++
    else counts.set(member.status, (counts.get(member.status) ?? 0) + 1)
    if (member.roles !== noted) for (const role of member.roles) roles.add(role)
    noted = member.roles
  }
  counts.set('up', up)
  return { counts, roles: [...roles].sort() }
}
