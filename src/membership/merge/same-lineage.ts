/**
 * Separates two clusters with the same lineage, as after a partition under a lease that records no removals.
 * Each would forever treat the other's members as its own joiners. A healthy leader that keeps hearing such a
 * peer raises its generation, so that one cluster yields. Founder and peak stay the same.
 *
 * A lineage is a cluster's founder, generation and peak size (`state/lineage.ts`). Peers send theirs in a
 * *card*, which `cluster-merge.ts` passes here if it names this cluster but comes from a non-member.
 */

import { type Address, sameAddress, type Uid } from '../../base/address.js'
import type { Context } from '../context/context.js'

/** Gossip about a real joiner arrives within this time. Cards are repeated every 5 s. */
const SEPARATE_AFTER_MS = 9000

/** The younger leader waits for one more card, so that the two do not both raise their generation. */
const YOUNGER_WAITS_MS = 5000

/** The side that raises its generation first survives, so the smaller side waits for the larger one. */
const SMALLER_WAITS_MS = 15_000

export class SameLineage {
  /** By unknown peer: since when it has been heard while this node could decide, and its leader's address. */
  private readonly unknownPeers = new Map<Uid, { sinceMs: number | undefined; leader: Address | undefined }>()

  constructor(private readonly context: Context) {}

  /** A non-member has sent this lineage. `mayDecide`: this node is the undisputed leader. */
  receiveCard(peer: Uid, leader: Address | undefined, mayDecide: boolean): void {
    const { context } = this
    const { lineage } = context.state
    const size = context.currentMembers().length
    const areAllUpAndReachable = context.verdicts.status.size === 0 && context.count('up') === size
    const sinceMs =
      mayDecide && areAllUpAndReachable ? (this.unknownPeers.get(peer)?.sinceMs ?? context.nowMs) : undefined
    this.unknownPeers.set(peer, { sinceMs, leader })
    if (sinceMs === undefined || lineage === undefined) return
    const staggerMs =
      (context.self > peer ? YOUNGER_WAITS_MS : 0) + (2 * size > lineage.peak ? 0 : SMALLER_WAITS_MS)
    if (context.nowMs < sinceMs + SEPARATE_AFTER_MS + staggerMs) return
    context.state.lineage = { ...lineage, generation: lineage.generation + 1 }
    // Gossip carries the lineage only together with another change.
    context.state.putPresence(context.state.ownPresence)
    for (const known of this.unknownPeers.values()) known.sinceMs = undefined
  }

  /** The leaders of those peers, which need this cluster's card. */
  leaders(): readonly Address[] {
    const { context, unknownPeers } = this
    if (unknownPeers.size === 0) return []
    for (const uid of unknownPeers.keys()) if (context.state.members.has(uid)) unknownPeers.delete(uid)
    const named = [...unknownPeers.values()].flatMap(({ leader }) => leader ?? [])
    return named.filter((at) => !context.currentMembers().some(({ address }) => sameAddress(address, at)))
  }

  forget(peer: Uid): void {
    this.unknownPeers.delete(peer)
  }
}
