/** Who counts in a cut, and who can be downed. */

import type { ObservedMember } from '../downing/strategy.js'
import type { MemberEntry, MemberStatus } from '../model/model.js'

type WithStatus = { readonly status: MemberStatus }

/** Newcomers do not count yet, those on their way out no longer. */
export function counts({ status }: WithStatus): boolean {
  return status === 'up' || status === 'leaving'
}

/** May have become up where this side does not see it. */
export function isNewcomer({ status }: WithStatus): boolean {
  return status === 'joining' || status === 'weaklyUp'
}

/** May be gone already where this side does not see it. */
export function isLeaving({ status }: WithStatus): boolean {
  return status === 'leaving'
}

/** Whole sides go down, newcomers included; who is down or exiting is on its way already. */
export function isDownable({ status }: WithStatus): boolean {
  return status !== 'down' && status !== 'exiting' && status !== 'removed'
}

/** A newcomer that leaves has never been a full member: it decides for nobody else, leads nobody who is up, and is no cluster by itself. */
export function standingOf({ status, upNumber }: Pick<MemberEntry, 'status' | 'upNumber'>): MemberStatus {
  return status === 'leaving' && upNumber === 0 ? 'joining' : status
}

/** Who may decide for others. A newcomer knows too little, and who is on its way out leaves it to them. */
export function isEntitled(status: MemberStatus | undefined): boolean {
  return status === 'up' || status === 'leaving' || status === 'weaklyUp'
}

/**
 * Whether the word of a member that has quarantined this node ends its membership. That of a stranger does not, nor that of one
 * held for down: two sides that have downed each other must not end each other once they meet again.
 */
export function endsByQuarantine(self: MemberStatus | undefined, by: MemberStatus | undefined): boolean {
  return by !== undefined && by !== 'down' && self !== undefined && isDownable({ status: self })
}

/** The members that a role restricts the counting to; all of them without one. */
export function withRole(
  members: readonly ObservedMember[],
  role: string | undefined,
): readonly ObservedMember[] {
  return role === undefined ? members : members.filter((m) => m.roles.includes(role))
}

export function split(members: readonly ObservedMember[]): {
  readonly here: readonly ObservedMember[]
  readonly there: readonly ObservedMember[]
} {
  return { here: members.filter((m) => m.reachable), there: members.filter((m) => !m.reachable) }
}
