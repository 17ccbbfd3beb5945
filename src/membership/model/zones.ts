/** Groups members by zone, and defines the zone events. */
import type { Member } from './model.js'

export interface Zone {
  readonly name: string
  /** The zone's members, in their original order. */
  readonly members: readonly Member[]
  /**
   * `unreachable`: all members are unreachable, and not all are exiting. `degraded`: some are unreachable or
   * stalled.
   */
  readonly reachability: 'reachable' | 'degraded' | 'unreachable'
}

/**
 * Groups members by zone, ordered by name: `zonesOf(cluster.state.members)`. Members without a zone are
 * omitted.
 */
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
  /**
   * No member of these zones is reachable from `from`, this node's zone. Zones lost together share one event.
   */
  | {
      readonly type: 'zoneUnreachable'
      readonly zones: readonly string[]
      readonly from: string | undefined
      readonly members: readonly Member[]
    }
  /** Members of these zones are reachable again, possibly as new incarnations. */
  | { readonly type: 'zoneReachable'; readonly zones: readonly string[]; readonly from: string | undefined }
  /** The direct link between two zones failed or recovered, while both are reachable through a third. */
  | { readonly type: 'zoneLinkDegraded' | 'zoneLinkRestored'; readonly zones: ZonePair }
