/** Says what a caller was waiting for when its wait for a lock timed out. It names only what this node knows. */
import type { Uid } from '../../base/address.js'
import type { ClusterState } from '../../membership/model/model.js'
import type { Coordination } from '../coordination/coordination.js'
import type { LockTableServer } from './table-server.js'

export interface TableFacts {
  /** The host of the table, if one is known. */
  readonly to: Uid | undefined
  /** The table has answered a report of the claim. */
  readonly isAnswered: boolean
  /** Why the last report has failed. */
  readonly fault?: string | undefined
  /** The last table that ran on this node. */
  readonly local: Pick<LockTableServer, 'awaited' | 'awaitsCeiling'> | undefined
}

const NAMED_MAX = 3
const CEILING = 'a quorum of voters to store its fencing tokens'

/** `holder` is the nodeId that held the lock when the wait began. */
export function timeoutReason(
  { authority, mayClaim }: Coordination,
  state: ClusterState,
  holder: string | undefined,
  table: TableFacts,
): string {
  const { waitText, waitsForLeases } = authority
  if (waitText !== undefined && waitsForLeases) return waitText
  if (holder === state.self.nodeId)
    return 'it is still taken (held by this node when the wait began). A holder must release it, even if its signal has aborted'
  if (holder !== undefined) return `it is still taken (held by ${holder} when the wait began)`
  if (state.self.status === 'joining' || state.self.status === 'weaklyUp') return 'this node is not up yet'
  const reason = mayClaim ? tableReason(state, table) : `this node has no lease${unreachableText(state)}`
  return waitText === undefined ? reason : `${reason}. Also, ${waitText}`
}

function tableReason(state: ClusterState, { to, isAnswered, fault, local }: TableFacts): string {
  const memberOf = (uid: Uid | undefined) => state.members.find((member) => member.uid === uid)
  const host = memberOf(to)
  const unreachable = unreachableText(state)
  if (host === undefined) return `no member hosts the lock table yet${unreachable}`
  const table = `the lock table on ${host.nodeId}`
  if (host.reachability === 'stalled') return `${table} has not answered: that node is stalled`
  if (host.reachability === 'unreachable') return `${table} has not answered${unreachable}`
  if (!isAnswered) return `${table} has not answered${fault === undefined ? '' : `: ${fault}`}`
  const { awaited = [], awaitsCeiling = false } = (to === state.self.uid && local) || {}
  const silent = awaited.slice(0, NAMED_MAX).map((uid) => memberOf(uid)?.nodeId ?? 'a removed member')
  if (silent.length > 0)
    return `${table} waits until it knows the locks of ${silent.join(', ')}${unreachable}`
  if (awaitsCeiling) return `${table} waits for ${CEILING}${unreachable || '. Check their disks'}`
  const advice = `. It may wait for the locks of a member, or for ${CEILING}: run \`skein explain\` on that node`
  return `${table} has not decided${unreachable || advice}`
}

function unreachableText({ unreachable }: ClusterState): string {
  const names = unreachable.slice(0, NAMED_MAX).map(({ nodeId }) => nodeId)
  return names.length === 0 ? '' : `: ${names.join(', ')} must be reachable or down`
}
