/** Predicates on member status: which members count in a partition, may decide, and can be downed. */

import type { ObservedMember } from '../model/downing-strategy.js'
import type { MemberEntry, MemberStatus } from '../model/model.js'

type WithStatus = { readonly status: MemberStatus }

/**
 * Whether a strategy's `decide` counts the member. Joiners do not count yet, and exiting members no longer
 * do. Voting has its own rule (`quorum/voting-members.ts`).
 */
export function counts({ status }: WithStatus): boolean {
  return status === 'up' || status === 'leaving'
}

/** Whether the member is not up yet. The other side of a partition may already have promoted it. */
export function isJoiner({ status }: WithStatus): boolean {
  return status === 'joining' || status === 'weaklyUp'
}

/** Whether the member is leaving. The other side of a partition may already have removed it. */
export function isLeaving({ status }: WithStatus): boolean {
  return status === 'leaving'
}

/** Whether a downing decision applies to the member. Joiners go down with their side. */
export function isDownable({ status }: WithStatus): boolean {
  return status !== 'down' && status !== 'exiting' && status !== 'removed'
}

/**
 * Returns the status to use for leadership and downing. A member that leaves before it was ever up is treated
 * as `joining`, so that leaving does not give it the rights of a full member.
 */
export function effectiveStatus({
  status,
  upNumber,
}: Pick<MemberEntry, 'status' | 'upNumber'>): MemberStatus {
  return status === 'leaving' && upNumber === 0 ? 'joining' : status
}

/** The mark of a member that fell silent while exiting (Q5 in `docs/internals/membership-protocol.md`). */
export const SILENT_LEAVER = { status: 'down', downReason: 'none' } as const

/** Whether the member has that mark. It counts as down, but users see it exit and leave. */
export function isSilentLeaver({ status, downReason }: Pick<MemberEntry, 'status' | 'downReason'>): boolean {
  return status === SILENT_LEAVER.status && downReason === SILENT_LEAVER.downReason
}

/** Returns the status that users see. */
export function shownStatus(member: Pick<MemberEntry, 'status' | 'downReason'>): MemberStatus {
  return isSilentLeaver(member) ? 'exiting' : member.status
}

/** Whether a member in this status may make downing decisions for others. */
export function mayDecide(status: MemberStatus | undefined): boolean {
  return status === 'up' || status === 'leaving' || status === 'weaklyUp'
}

/**
 * Whether this node terminates when a member with status `by` quarantines it. Unknown and downed peers are
 * ignored: two sides that downed each other must not both terminate when they reconnect.
 */
export function endsByQuarantine(self: MemberStatus | undefined, by: MemberStatus | undefined): boolean {
  return by !== undefined && by !== 'down' && self !== undefined && isDownable({ status: self })
}

/** Returns the members that have `role`, or all of them if it is undefined. */
export function withRole(
  members: readonly ObservedMember[],
  role: string | undefined,
): readonly ObservedMember[] {
  return role === undefined ? members : members.filter((m) => m.roles.includes(role))
}

/** Splits members into this side of a partition (`here`) and the other side (`there`). */
export function split(members: readonly ObservedMember[]): {
  readonly here: readonly ObservedMember[]
  readonly there: readonly ObservedMember[]
} {
  return { here: members.filter((m) => m.reachable), there: members.filter((m) => !m.reachable) }
}
