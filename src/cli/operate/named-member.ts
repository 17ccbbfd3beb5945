/** Resolves a member name from the command line. */
import { findMember, MEMBERS_LISTED_MAX } from '../../cluster/messaging/member-lookup.js'
import { formatAddress } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'
import { isSkeinError } from '../../errors.js'
import { nearest } from '../../options/nearest.js'
import { OperatorError } from './operator-error.js'

/** Accepts a nodeId, address or uid. In a large cluster, the error suggests the closest name. */
export function namedMember<M extends Member>(members: readonly M[], name: string): M {
  try {
    return findMember(members, name)
  } catch (error) {
    const names = members.flatMap((m) => [m.nodeId, formatAddress(m.address)])
    const near = nearest(name, names)
    const helps = members.length > MEMBERS_LISTED_MAX && !names.includes(name)
    if (!isSkeinError(error) || near === undefined || !helps) throw error
    throw new OperatorError(`${error.message}. Did you mean ${near}?`)
  }
}
