/** Defines which members can serve calls, for routers, subscriber groups, `requestAll` and readiness. */
import type { Member } from './model.js'

/** True if the member has joined and is not leaving. */
export function isInService({ status }: Pick<Member, 'status'>): boolean {
  return status === 'up' || status === 'weaklyUp'
}

/** True if the member is in service, and is neither unreachable nor stalled. */
export function canServe(member: Pick<Member, 'status' | 'reachability'>): boolean {
  return member.reachability === 'reachable' && isInService(member)
}
