/**
 * Ignores members that yield on the decision of a node that this side has since removed. The decision is
 * stale, and its target may be this very cluster. Their gossip would shut this cluster down, so it is dropped
 * until they end.
 *
 * To *yield* is to shut a cluster down so that its members join another (`cluster-merge.ts`). `dispatch.ts`
 * checks each gossip delta here before it merges it.
 */
import type { Uid } from '../../base/address.js'
import type { Delta } from '../model/model.js'
import type { ReplicatedState } from '../state/replicated-state.js'

export class StaleYield {
  private ignored: readonly Uid[] = []

  constructor(private readonly state: ReplicatedState) {}

  has(uid: Uid): boolean {
    return this.ignored.includes(uid)
  }

  /** Returns true, and marks the sender, if the delta carries a stale decision to yield. */
  markIfStale(from: Uid, { yieldsBy }: Delta): boolean {
    const { state } = this
    if (yieldsBy === undefined || state.currentMember(from) === undefined) return false
    if (state.newest.shuttingDown) return false
    if (state.members.get(yieldsBy)?.status !== 'removed' && !state.isForgotten(yieldsBy)) return false
    this.ignored = [...this.ignored.filter((uid) => state.currentMember(uid) !== undefined), from]
    return true
  }
}
