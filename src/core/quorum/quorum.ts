/**
 * Whether some of a set of members are enough for the downing strategy. Every member asks so at each change of who can be reached, and mostly few are
 * missing: what the strategy is shown of the others is made once.
 */

import type { DowningStrategy, ObservedMember } from '../downing/strategy.js'
import { compareAddress, type Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'

export class Quorum {
  private shown: readonly ObservedMember[] | undefined

  constructor(
    private readonly members: readonly MemberEntry[],
    private readonly strategy: DowningStrategy,
  ) {}

  /** All of them always are. */
  isMetBy(here: ReadonlySet<Uid>): boolean {
    const { members, strategy } = this
    if (strategy.isEnough === undefined || members.every(({ uid }) => here.has(uid))) return true
    this.shown ??= members.map(observed).sort((a, b) => compareAddress(a.address, b.address))
    const shown = this.shown.map((member) =>
      here.has(member.uid) ? member : { ...member, reachable: false },
    )
    try {
      return strategy.isEnough(shown, here) ?? true
    } catch {
      // A strategy of the user's own may have a fault: it is taken for one that does not say.
      return true
    }
  }
}

/** An entry outlives many counts, and the nodes of a simulation share theirs. */
const shared = new WeakMap<MemberEntry, ObservedMember>()

function observed(entry: MemberEntry): ObservedMember {
  let member = shared.get(entry)
  if (member === undefined) {
    const { uid, nodeId, address, status, roles, upNumber } = entry
    member = { uid, nodeId, address, status, roles, upNumber, reachable: true }
    shared.set(entry, member)
  }
  return member
}
