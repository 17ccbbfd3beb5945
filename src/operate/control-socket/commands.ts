/**
 * The operator's commands, for the HTTP routes and the agent's IPC channel. Each is synchronous, so that it
 * acts on one consistent state. A command that throws has changed nothing.
 */

import { formatAddress } from '../../base/address.js'
import { errorText, isSkeinError } from '../../base/errors.js'
import type { Membership } from '../../cluster/membership.js'
import { findMember } from '../../cluster/messaging/member-lookup.js'
import { nodeText } from '../../cluster/text/events.js'
import type { MemberStatus } from '../../membership/model/model.js'
import { Outsider } from './outsider.js'
import { overrideObstacle } from './override.js'

/** The node that commands operate on. */
export interface Controlled {
  /** Undefined until this node has joined. */
  cluster(): Membership | undefined
  /** The node's status while it is not in a cluster. */
  readonly outsider?: () => Outsider | undefined
  /** Available before the node has joined. */
  readonly name: { readonly cluster: string; readonly nodeId: string }
  /** Starts a graceful leave, or aborts the join. */
  leave(): void
}

/** For a node that has joined. */
export function controlledMember(cluster: Membership): Controlled {
  const outsider = new Outsider(cluster, { hasStarted: true })
  return {
    name: { cluster: cluster.state.cluster, nodeId: cluster.self.nodeId },
    cluster: () => cluster,
    outsider: () => outsider,
    // The client observes the outcome in the cluster state.
    leave: () => void cluster.leave().catch(() => {}),
  }
}

export interface AgentIdentity {
  readonly pid: number
  readonly cluster: string
  /** Provisional until the node has joined. */
  readonly nodeId: string
  readonly uid?: string
  readonly address?: string
  readonly status: MemberStatus | 'starting'
}

class Refused extends Error {
  constructor(
    readonly code: 'ERR_NOT_JOINED' | 'ERR_REACHABLE' | 'ERR_NOT_WAITING',
    message: string,
  ) {
    super(message)
  }
}

/** Describes what a command has thrown. An internal error gets the code `ERR_UNKNOWN`. */
export function failureOf(error: unknown): { readonly code: string; readonly message: string } {
  const isKnown = isSkeinError(error) || error instanceof Refused
  return { code: isKnown ? error.code : 'ERR_UNKNOWN', message: errorText(error) }
}

export function requireJoined(controlled: Controlled): Membership {
  const cluster = controlled.cluster()
  const why = controlled.outsider?.()?.why
  if (cluster !== undefined && why === undefined) return cluster
  const when = cluster === undefined ? 'has not joined yet' : 'is not in a cluster now'
  throw new Refused('ERR_NOT_JOINED', `this agent ${when}${why === undefined ? '' : `: ${why}`}`)
}

export function who(controlled: Controlled): AgentIdentity {
  const isOutside = controlled.outsider?.()?.why !== undefined
  const self = isOutside ? undefined : controlled.cluster()?.self
  const { pid } = process
  if (self === undefined) return { pid, ...controlled.name, status: 'starting' }
  const { uid, nodeId, status } = self
  return { pid, cluster: controlled.name.cluster, nodeId, uid, address: formatAddress(self.address), status }
}

/** Starts the graceful leave of a member. Node references have the same forms as in `Cluster.down`. */
export function leave(controlled: Controlled, node: string): void {
  const cluster = requireJoined(controlled)
  const { uid } = findMember(cluster.state.members, node)
  if (uid === cluster.self.uid) controlled.leave()
  // The client observes the outcome in the cluster state.
  else cluster.leave({ uid }).catch(() => {})
}

/** With `onlyUnreachable`, a member that has recovered is not downed. */
export function down(controlled: Controlled, node: string, onlyUnreachable = false): void {
  const cluster = requireJoined(controlled)
  const member = findMember(cluster.state.members, node)
  if (onlyUnreachable && member.reachability !== 'unreachable') {
    throw new Refused(
      'ERR_REACHABLE',
      `${nodeText(member)} is ${member.reachability} again and was not downed`,
    )
  }
  cluster.down(member)
}

/** Makes a waiting node form a cluster, or overrides a member's missing quorum. */
export function found(controlled: Controlled): void {
  if (controlled.outsider?.()?.found() || controlled.cluster()?.found()) return
  const cluster = controlled.cluster()
  const members = cluster?.state.members ?? []
  const obstacle = members.length > 0 ? overrideObstacle(cluster?.operator.authority(), members) : undefined
  throw new Refused(
    'ERR_NOT_WAITING',
    `${obstacle ?? 'this node is not waiting to form a cluster'}; nothing changed`,
  )
}
