/**
 * Asks the downing strategy whether a subset of the members is a quorum. It is called on every change of
 * reachability, so the strategy's input is cached.
 */

import { compareAddress, type Uid } from '../../base/address.js'
import { isAffirmative, notBooleanText } from '../../base/boolean-result.js'
import type { DowningStrategy, ObservedMember } from '../model/downing-strategy.js'
import { memoized } from '../model/memoized.js'
import type { MemberEntry } from '../model/model.js'
import { type Counting, withDisks } from './disk-votes.js'

export class Quorum {
  constructor(
    private readonly members: readonly MemberEntry[],
    private readonly strategy: DowningStrategy,
    private readonly counting: Counting = 'all',
    private readonly onError?: (text: string) => void,
  ) {}

  /** The full set is always a quorum. If the strategy has no `isEnough`, so is every other set. */
  isMetBy(here: ReadonlySet<Uid>): boolean {
    const { members, strategy, counting } = this
    if (strategy.isEnough === undefined || members.every(({ uid }) => here.has(uid))) return true
    const counted = counting === 'all' ? members : withDisks(members)
    if (counting === 'both' && counted !== members && !this.accepts(members, here)) return false
    return this.accepts(counted, here)
  }

  private accepts(members: readonly MemberEntry[], here: ReadonlySet<Uid>): boolean {
    const shown = inAddressOrder(members).map((member) =>
      here.has(member.uid) ? member : { ...member, reachable: false },
    )
    try {
      const result: unknown = this.strategy.isEnough?.(shown, here)
      if (typeof result !== 'boolean')
        this.onError?.(
          `it ${notBooleanText(result)}. Return a boolean on every path, or a side with a quorum may stop too`,
        )
      return isAffirmative(result)
    } catch (error) {
      // A custom strategy that throws is treated like one without `isEnough`.
      // False would shut down every member after a single crash.
      this.onError?.(`${String(error)}. Both sides of a partition may survive until you fix it`)
      return true
    }
  }
}

const inAddressOrder = memoized((members: readonly MemberEntry[]) =>
  members.map(observed).sort((a, b) => compareAddress(a.address, b.address)),
)

function observed({ uid, nodeId, address, status, roles, upNumber }: MemberEntry): ObservedMember {
  return { uid, nodeId, address, status, roles, upNumber, reachable: true }
}
