/**
 * Decides whether this node terminates when it learns that another node has quarantined it. A quarantine is
 * the permanent refusal of an incarnation. This node learns of it from the transport (`by`), or from the
 * peer's gossiped reachability records, its *rows* (`evaluate`).
 */

import type { Address, Uid } from '../../base/address.js'
import type { EffectContext } from '../context/context.js'
import { isQuorumSide } from '../downing/side-quorum.js'
import type { Joining } from '../join/joining.js'
import type { ClusterMerge } from '../merge/cluster-merge.js'
import type { QuarantineCause, TerminationReason } from '../model/model.js'
import { endsByQuarantine } from '../state/member-status.js'

export class SelfQuarantine {
  private seenRowsVersion = -1
  /** The members whose death watch has quarantined this node. */
  private readonly watchers = new Set<Uid>()

  constructor(
    private readonly context: EffectContext,
    private readonly joining: Joining,
    private readonly clusterMerge: ClusterMerge,
    private readonly end: (reason: TerminationReason, detail: string) => void,
  ) {}

  /**
   * Handles a quarantine by a peer. Only a current member that is not down can end this node's membership.
   */
  by(by: Uid, reason: QuarantineCause, at?: Address): void {
    if (!this.context.isMember) return this.joining.removed(at)
    if (at !== undefined) this.clusterMerge.refusedBy(by, at)
    const entry = this.context.state.currentMember(by)
    if (entry === undefined || !endsByQuarantine(this.context.selfEntry?.status, entry.status)) return
    if (reason === 'deathWatch' && this.survivesWatchOf(by)) return
    const { uid, nodeId, address } = entry
    // The admitting member may have failed before it gossiped the admission. This joiner then looks removed,
    // but never was.
    if (reason === 'removedAfterDown' && this.context.selfEntry?.status === 'joining')
      return this.joining.removed(address)
    this.context.publish({ type: 'thisNodeQuarantined', by: { uid, nodeId, address }, reason })
    this.end('quarantined', `${nodeId} has quarantined this incarnation: ${reason}`)
  }

  /**
   * Whether this node survives a quarantine by a death watch: the strategy has a quorum rule, and the members
   * other than those watchers are a quorum. A watcher without a quorum rule quarantines on its own. A
   * watcher that had a quorum also downs this node.
   */
  private survivesWatchOf(watcher: Uid): boolean {
    const { context, watchers } = this
    if (context.settings.downing.isEnough === undefined) return false
    watchers.add(watcher)
    return isQuorumSide(context, (uid) => !watchers.has(uid))
  }

  /** Checks whether any member's row says that it has quarantined this node. */
  evaluate(): void {
    const { state, self } = this.context
    if (state.rowsVersion === this.seenRowsVersion) return
    this.seenRowsVersion = state.rowsVersion
    if (!state.suspicionCounts.bySuspect.has(self)) return
    for (const { observer, rows } of state.rows.values()) {
      const cause = rows.find((row) => row.subject === self)?.quarantine ?? 'none'
      if (cause !== 'none' && !this.context.ended) this.by(observer, cause)
    }
  }
}
