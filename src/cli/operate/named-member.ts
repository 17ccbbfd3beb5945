/** Resolves a member name from the command line. */

import { formatAddress } from '../../base/address.js'
import { isSkeinError } from '../../base/errors.js'
import { nearest } from '../../base/options/nearest.js'
import { findMember, MEMBERS_LISTED_MAX } from '../../cluster/messaging/member-lookup.js'
import type { Member } from '../../membership/model/model.js'
import { OperatorError } from './operator-error.js'

/** Accepts a nodeId, address or uid. In a large cluster, the error suggests the closest name. */
export function namedMember<M extends Member>(members: readonly M[], name: string): M {
  try {
    return findMember(members, name)
  } catch (error) {
    const names = members.flatMap((m) => [m.nodeId, formatAddress(m.address)])
    const closest = nearest(name, names)
    // In a small cluster, the error already lists all members.
    const needsSuggestion = members.length > MEMBERS_LISTED_MAX && !names.includes(name)
    if (!isSkeinError(error) || closest === undefined || !needsSuggestion) throw error
    throw new OperatorError(`${error.message}. Did you mean ${closest}?`)
  }
}
