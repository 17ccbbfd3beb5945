/**
 * Keeps a promotion out that only departed members know of (Q4 in `docs/internals/membership-protocol.md`).
 *
 * A side that ends a vote by a restart needs every other member as a witness, except those that have confirmed
 * their exit. But such a member runs for a few more seconds. It may still receive a promotion from the restarted
 * leader, and forward it after the step. The promoted member could then count as a second quorum. The removal of
 * a member that is not marked here could split this side likewise (Q9).
 *
 * `dispatch.ts` checks each gossip delta here. A member that stays may still deliver the same promotion.
 */
import type { Uid } from '../../base/address.js'
import type { Delta, MemberEntry, MemberStatus } from '../model/model.js'
import { statusRank } from '../state/entry-order.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import type { StepRules } from './step-rules.js'

export class LostPromotions {
  /** Later deltas depend on a dropped one, so their sender stays ignored. */
  private ignored: readonly Uid[] = []

  constructor(
    private readonly state: ReplicatedState,
    private readonly rules: StepRules,
  ) {}

  /** Whether to drop the delta, because its sender is departing and forwards such a change by a marked member. */
  rejects(sender: MemberEntry, { members }: Delta): boolean {
    if (this.ignored.includes(sender.uid)) return true
    // A marked member is heard only with its exit confirmation, after which it forwards nothing.
    if (this.rules !== 'quorum' || sender.status === 'down') return false
    const departs = (entry: MemberEntry) => entry.uid === sender.uid && hasReached(entry, 'exiting')
    if (!departs(sender) && !members.some(departs)) return false
    if (!members.some((entry) => this.isLost(entry))) return false
    this.ignored = [...this.ignored.filter((uid) => this.state.members.has(uid)), sender.uid]
    return true
  }

  private isLost({ uid, upNumber, cause, origin }: MemberEntry): boolean {
    const { state } = this
    const known = state.currentMember(uid)
    const isPromotion = upNumber > 0 && known?.upNumber === 0
    const isRemoval = cause === 'downed' && known !== undefined && known.status !== 'down'
    return (isPromotion || isRemoval) && hasReached(state.members.get(origin), 'down')
  }
}

function hasReached(member: MemberEntry | undefined, status: MemberStatus): boolean {
  return member !== undefined && statusRank(member.status) >= statusRank(status)
}
