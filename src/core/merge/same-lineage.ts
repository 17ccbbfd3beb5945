/**
 * Two clusters of one lineage, as after a cut under a lease that keeps no note. Each takes the members of the other for newcomers of its own that it has
 * yet to hear of, and would do so for ever. So a leader that misses nobody, and goes on hearing such a stranger, raises its generation: then the two
 * differ, and one gives way. Founder and peak stay, so that a remnant which is about to end anyway is the one.
 */

import type { Context } from '../context/context.js'
import { type Address, sameAddress, type Uid } from '../model/address.js'

/** Word of a newcomer has come by then. Strangers speak every 5 s. */
const TWIN_AFTER_MS = 9000

/** The younger of two leaders waits for one more word: both would come to the same generation. */
const YOUNGER_WAITS_MS = 5000

/** Whoever is first goes on, and the leader of the larger cluster may have to be called before it hears anything. */
const SMALLER_WAITS_MS = 15_000

export class SameLineage {
  /** By linked stranger: since when it is heard while this node could decide, and where its leader is, unless it leads itself. */
  private readonly strangers = new Map<Uid, { sinceMs: number | undefined; leader: Address | undefined }>()

  constructor(private readonly context: Context) {}

  /** Somebody who is no member here speaks for this lineage. `decides`: this node leads, and knows that its cluster goes on. */
  hear(stranger: Uid, leader: Address | undefined, decides: boolean): void {
    const { context } = this
    const { lineage } = context.state
    const size = context.living().length
    const isAtRest = context.verdicts.status.size === 0 && context.count('up') === size
    const sinceMs = decides && isAtRest ? (this.strangers.get(stranger)?.sinceMs ?? context.nowMs) : undefined
    this.strangers.set(stranger, { sinceMs, leader })
    if (sinceMs === undefined || lineage === undefined) return
    const turnMs =
      (context.self > stranger ? YOUNGER_WAITS_MS : 0) + (2 * size > lineage.peak ? 0 : SMALLER_WAITS_MS)
    if (context.nowMs < sinceMs + TWIN_AFTER_MS + turnMs) return
    context.state.lineage = { ...lineage, generation: lineage.generation + 1 }
    // A lineage travels with other news only.
    context.state.putPresence(context.state.ownPresence)
    for (const known of this.strangers.values()) known.sinceMs = undefined
  }

  /** Of the strangers, where no member of this cluster is: they have to hear of it. */
  leaders(): readonly Address[] {
    const { context, strangers } = this
    if (strangers.size === 0) return []
    for (const uid of strangers.keys()) if (context.state.members.has(uid)) strangers.delete(uid)
    const named = [...strangers.values()].flatMap(({ leader }) => leader ?? [])
    return named.filter((at) => !context.living().some(({ address }) => sameAddress(address, at)))
  }

  forget(stranger: Uid): void {
    this.strangers.delete(stranger)
  }
}
