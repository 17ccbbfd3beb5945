/** Converts a cluster state to the rows used by `skein members` and `skein watch`. */

import { formatAddress, startOf } from '../../base/address.js'
import type { ClusterState, Member } from '../../membership/model/model.js'
import { type Site, siteOf } from '../../membership/model/site.js'

/** One member in the output of `skein members --json`. */
export interface MemberRow
  extends Site,
    Pick<
      Member,
      'nodeId' | 'uid' | 'status' | 'reachability' | 'roles' | 'appVersion' | 'metadata' | 'upNumber'
    > {
  readonly address: string
  /** Milliseconds since 1970, by the clock of its host. */
  readonly startedAtMs: number
  readonly leader: boolean
  readonly oldest: boolean
}

export interface MembersView
  extends Pick<
    ClusterState,
    'cluster' | 'formed' | 'shutdown' | 'fenced' | 'converged' | 'blockers' | 'otherClusters'
  > {
  /** The uid of the agent whose view this is. */
  readonly self: string
  readonly members: readonly MemberRow[]
}

export function membersView(state: ClusterState): MembersView {
  const { cluster, self, members, leader, formed, shutdown, fenced, converged, blockers } = state
  const oldest = oldestOf(members)
  return {
    cluster,
    self: self.uid,
    formed,
    shutdown,
    fenced,
    converged,
    blockers,
    otherClusters: state.otherClusters ?? [],
    members: members.map((m) => ({
      nodeId: m.nodeId,
      address: formatAddress(m.address),
      uid: m.uid,
      status: m.status,
      reachability: m.reachability,
      roles: m.roles,
      appVersion: m.appVersion,
      ...siteOf(m),
      metadata: m.metadata,
      upNumber: m.upNumber,
      startedAtMs: startOf(m.uid),
      leader: m.uid === leader?.uid,
      oldest: m.uid === oldest?.uid,
    })),
  }
}

/** A sort key: members that need attention have lower values. */
export function attentionRank({ reachability, status, leader, oldest }: MemberRow): number {
  if (reachability !== 'reachable') return 0
  if (status !== 'up') return 1
  return leader || oldest ? 2 : 3
}

/** An unreachable member still counts as the oldest. */
function oldestOf(members: readonly Member[]): Member | undefined {
  const up = members.filter((m) => m.status === 'up')
  return up.sort((a, b) => a.upNumber - b.upNumber)[0]
}
