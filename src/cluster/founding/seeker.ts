/** An incarnation, as whoever looks for its seeds sees it. */

import { electorateOf } from '../../core/founding/voters.js'
import { type Address, sameAddress, type UniqueAddress } from '../../core/model/address.js'
import type { LastCluster, Participation } from '../../core/model/model.js'
import type { LastMember } from '../../core/model/settings.js'

export interface Seeker {
  readonly lastCluster: LastCluster | undefined
  /** It speaks with the members that it remembers, and with these seeds, while the search goes on. */
  takePart(participation: Participation): void
  /** `listener` is called when it has been let in, or has founded a cluster. */
  onceInside(listener: () => void): void
}

/** Undefined where nobody is remembered. */
export function lastClusterOf(
  self: UniqueAddress,
  lastMembers: readonly LastMember[] = [],
): LastCluster | undefined {
  if (lastMembers.length === 0) return undefined
  const isOwn = (address: Address) => sameAddress(address, self.address)
  const members = lastMembers.filter(({ isFormer }) => isFormer !== true)
  return {
    isDissolved: members.length === 0,
    others: members.filter(({ nodeId, address }) => nodeId !== self.nodeId && !isOwn(address)),
    voters: electorateOf({ self, lastMembers }, [], isOwn).others.flatMap(({ nodeId }) => nodeId ?? []),
  }
}
