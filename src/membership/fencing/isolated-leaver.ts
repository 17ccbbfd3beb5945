/**
 * Detects that this node, while leaving, may have been removed without knowing it, and so must fence itself.
 *
 * A partition can lose its transition to `exiting`. The other side then removes it as soon as it is
 * unreachable, without waiting for `stableAfterMs`, provided that side has a quorum and reaches all members
 * that stay.
 *
 * `self-fence.ts` polls `overdueMs`, and suspends this node's work.
 */

import type { ReadonlyContext } from '../context/context.js'
import { compareEpochs, type Epoch, NO_EPOCH } from '../state/high-water-marks.js'
import { ISOLATED_LEAVER_GRACE_MS } from './timing.js'

export class IsolatedLeaver {
  private epoch: Epoch = NO_EPOCH
  /**
   * Set once this node, while `leaving`, sees a new epoch of another leader. A leader moves it to `exiting`
   * only after it has acknowledged such an epoch.
   */
  private mayHaveAckedEpoch = false
  private isolatedSinceMs: number | undefined

  constructor(private readonly context: ReadonlyContext) {}

  /**
   * Returns how long this node has been isolated if it must fence itself, else undefined. Call it in every
   * round.
   */
  overdueMs(): number | undefined {
    const { state, self, selfEntry, nowMs } = this.context
    const { startedEpoch } = state.newest
    const isLeaving = selfEntry?.status === 'leaving'
    this.mayHaveAckedEpoch ||=
      isLeaving && startedEpoch.leader !== self && compareEpochs(startedEpoch, this.epoch) > 0
    this.epoch = startedEpoch
    this.isolatedSinceMs =
      isLeaving && this.mayHaveAckedEpoch && this.isIsolated() ? (this.isolatedSinceMs ?? nowMs) : undefined
    return this.isolatedSinceMs !== undefined && this.nextDeadline() === undefined
      ? nowMs - this.isolatedSinceMs
      : undefined
  }

  nextDeadline(): number | undefined {
    if (this.isolatedSinceMs === undefined) return undefined
    const atMs = this.isolatedSinceMs + ISOLATED_LEAVER_GRACE_MS
    return atMs > this.context.nowMs ? atMs : undefined
  }

  /**
   * Whether this node reaches no member that stays (`up`), and lacks a quorum if the strategy defines one.
   * With quorum steps, the other side may have left out the members that stay, so only the quorum matters.
   */
  private isIsolated(): boolean {
    const { context } = this
    const { isEnough, decidesByLease } = context.settings.downing
    // With a lease strategy, the other side needs the lease, which it requests only after `stableAfterMs`.
    if (context.verdicts.status.size === 0 || decidesByLease === true) return false
    const members = context.currentMembers().filter(({ status }) => status === 'up' || status === 'leaving')
    const reached = members.filter(({ uid }) => !context.isUnreachable(uid))
    if (reached.length === members.length) return false
    if (!context.voters.hasQuorumSteps && reached.some(({ status }) => status === 'up')) return false
    return isEnough === undefined || !context.voters.hasQuorum((uid) => !context.isUnreachable(uid))
  }
}
