/** What the rules ask about all living members together, counted once for each set of them. */
import { compareAddress, type Uid } from '../model/address.js'
import type { MemberEntry, MemberStatus } from '../model/model.js'
import { standingOf } from './member-status.js'

export interface Census {
  /** How many there are of each status. */
  readonly counts: ReadonlyMap<MemberStatus, number>
  /** All roles that anybody has, in order. */
  readonly roles: readonly string[]
  /** How many have a zone, and how many zones there are. */
  readonly zoned: number
  readonly zones: number
  /** Ordered. */
  readonly uids: readonly Uid[]
  /** The lowest address of those that are up, or were and are leaving. */
  readonly lowestUp: MemberEntry | undefined
}

/** A set of members, and what there is to say of it. */
export interface Counted {
  readonly members: readonly MemberEntry[]
  readonly census: Census
}

/** While changes spread, the nodes of a process know a few sets of members between them. */
const RECENT_MAX = 16

/** The last ones made: nodes of one process that were handed the same entries need one, not one each. */
const recent: Counted[] = []

export function countMembers(living: readonly MemberEntry[]): Counted {
  const known = recent.find(({ members }) => areSame(members, living))
  if (known !== undefined) return known
  const counted = { members: living, census: censusOf(living) }
  if (recent.unshift(counted) > RECENT_MAX) recent.pop()
  return counted
}

/** From the end: newcomers are there. */
function areSame(a: readonly MemberEntry[], b: readonly MemberEntry[]): boolean {
  if (a.length !== b.length) return false
  for (let i = a.length - 1; i >= 0; i--) if (a[i] !== b[i]) return false
  return true
}

function censusOf(living: readonly MemberEntry[]): Census {
  const counts = new Map<MemberStatus, number>()
  const roles = new Set<string>()
  const zones = new Set<string>()
  let zoned = 0
  let up = 0
  let lowestUp: MemberEntry | undefined
  let noted: readonly string[] | undefined
  // Most members are up, and have the roles of the one before them.
  for (const member of living) {
    if (member.status === 'up') up++
    else counts.set(member.status, (counts.get(member.status) ?? 0) + 1)
    if (member.roles !== noted) for (const role of member.roles) roles.add(role)
    noted = member.roles
    if (member.site?.zone !== undefined) {
      zones.add(member.site.zone)
      zoned++
    }
    const standing = standingOf(member)
    if (standing !== 'up' && standing !== 'leaving') continue
    if (lowestUp === undefined || compareAddress(member.address, lowestUp.address) < 0) lowestUp = member
  }
  counts.set('up', up)
  const uids = living.map(({ uid }) => uid)
  return { counts, roles: [...roles].sort(), zoned, zones: zones.size, uids, lowestUp }
}
