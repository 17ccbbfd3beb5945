/** Members by their zones. */
import type { Member } from './model.js'

export interface Zone {
  readonly name: string
  /** In the order in which they were given. */
  readonly members: readonly Member[]
  /** `unreachable`: none of its members is reached, and some have not left. `degraded`: some are not reached, or are stalled. */
  readonly reachability: 'reachable' | 'degraded' | 'unreachable'
}

/** The zones of these members, ordered by name: `zonesOf(cluster.state.members)`. Members without a zone are in none. */
export function zonesOf(members: readonly Member[]): readonly Zone[] {
  const zones = new Map<string, Member[]>()
  for (const member of members) {
    if (member.zone === undefined) continue
    const known = zones.get(member.zone)
    if (known === undefined) zones.set(member.zone, [member])
    else known.push(member)
  }
  return [...zones]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, members]) => ({ name, members, reachability: reachabilityOf(members) }))
}

function reachabilityOf(members: readonly Member[]): Zone['reachability'] {
  if (members.every(({ reachability }) => reachability === 'reachable')) return 'reachable'
  const isSilent = members.every(({ reachability }) => reachability === 'unreachable')
  return isSilent && members.some(({ status }) => status !== 'exiting') ? 'unreachable' : 'degraded'
}

export type ZonePair = readonly [string, string]

export type ZoneEvent =
  /** No member of these zones is reached from the zone `from`, that of this node. All that were lost together are one event. */
  | {
      readonly type: 'zoneUnreachable'
      readonly zones: readonly string[]
      readonly from: string | undefined
      readonly members: readonly Member[]
    }
  /** Members of these zones are reached again: the same ones, or their next incarnations. */
  | { readonly type: 'zoneReachable'; readonly zones: readonly string[]; readonly from: string | undefined }
  /** Two zones do not hear each other, and both are reached by way of a third. */
  | { readonly type: 'zoneLinkDegraded' | 'zoneLinkRestored'; readonly zones: ZonePair }
