/**
 * Members that give way to another cluster by the decision of somebody who has been removed here. This part has gone on without hearing of it, so the
 * decision is void: the cluster to give way to may be this very one. Nothing that they say from then on is taken, for their entries would shut this
 * cluster down. They end within seconds, and where there is another cluster, this one meets it by itself.
 */
import type { Uid } from '../model/address.js'
import type { Delta } from '../model/model.js'
import type { ReplicatedState } from '../state/replicated-state.js'

export class StaleYield {
  private uids: readonly Uid[] = []

  constructor(private readonly state: ReplicatedState) {}

  has(uid: Uid): boolean {
    return this.uids.includes(uid)
  }

  /** Whether this gossip makes its sender one. */
  hear(from: Uid, { yieldsBy }: Delta): boolean {
    const { state } = this
    if (yieldsBy === undefined || state.living(from) === undefined) return false
    // A member of 9bb8f11 would pass on the shutdown all the same, and not where to go.
    if (state.newest.shuttingDown || state.hasSeenLegacyAck) return false
    if (state.members.get(yieldsBy)?.status !== 'removed' && !state.isForgotten(yieldsBy)) return false
    this.uids = [...this.uids.filter((uid) => state.living(uid) !== undefined), from]
    return true
  }
}
