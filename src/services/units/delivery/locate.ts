/** Locates a unit from its directory record and the membership. */

import { isUid, type Uid } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { ClusterState } from '../../../membership/model/model.js'
import type { DirectoryRecord } from '../../directory/directory.js'
import type { UnitLocation } from './message-buffer.js'

/** The owner writes the record `unit/<name>`. It remains after the unit has stopped. */
export const UNIT_PREFIX = 'unit/'

export interface UnitOwner {
  readonly nodeId: string
  readonly uid: Uid
}

/** Returns undefined if the record is missing or malformed. */
export function ownerOf(record: DirectoryRecord | undefined): UnitOwner | undefined {
  const value = record?.value
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined
  const { nodeId, uid } = value as { nodeId?: unknown; uid?: unknown }
  return typeof nodeId === 'string' && isUid(uid) ? { nodeId, uid } : undefined
}

/** An unreachable owner remains the owner until the directory names another. */
export function locate(
  record: DirectoryRecord | undefined,
  state: Pick<ClusterState, 'members'>,
): UnitLocation {
  const mark = record?.version ?? 0
  const owner = ownerOf(record)
  if (owner === undefined) return { isAvailable: false, obstacle: 'start', uid: undefined, mark }
  const { uid } = owner
  const { isStarting, tenure } = record!.value as { isStarting?: unknown; tenure?: unknown }
  const at = { uid, mark, ...(Number.isSafeInteger(tenure) && { tenure: tenure as number }) }
  const member = memberByUid(state.members, uid)
  if (member === undefined || member.status === 'down')
    return { isAvailable: false, obstacle: 'successor', ...at }
  if (member.reachability !== 'reachable') return { isAvailable: false, obstacle: member.reachability, ...at }
  return isStarting === true
    ? { isAvailable: false, obstacle: 'starting', ...at }
    : { isAvailable: true, ...at }
}

/** E16: the owner's mark. It is undefined if the owner knows no stamps. */
export function keepsReceiptsIn(record: DirectoryRecord | undefined): boolean | undefined {
  const { receipts } = (record?.value ?? {}) as { receipts?: unknown }
  return typeof receipts === 'boolean' ? receipts : undefined
}

export function fenceIn(record: DirectoryRecord | undefined): number {
  const { fence } = (record?.value ?? {}) as { fence?: unknown }
  return Number.isSafeInteger(fence) ? Math.max(0, fence as number) : 0
}

/**
 * True if the member's shards may be draining together with this node's: it is this node, or is leaving. A
 * draining shard still accepts messages from such a member (see `sharding/handoff-drain.ts`).
 */
export function stopsToo(uid: Uid, { self, members }: ClusterState): boolean {
  const status = members.find((member) => member.uid === uid)?.status
  return uid === self.uid || status === 'leaving' || status === 'exiting'
}
