/**
 * Asks the downing strategy whether a subset of the members is a quorum. It is called on every change of
 * reachability, so the strategy's input is cached.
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

  /** The full set is always a quorum. */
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
      // A custom strategy that throws is treated like one without `isEnough`.
      return true
    }
  }
}

/** Cached per entry, because entries outlive a `Quorum` and simulated nodes share them. */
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
