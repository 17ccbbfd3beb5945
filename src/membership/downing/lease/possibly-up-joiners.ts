/**
 * Tracks joiners that a downed leader may have promoted without this side's knowledge. An unreachable joiner
 * is normally removed without the lease. One that is in fact up could then acquire the lease and remove all
 * others. For safety, its removal is recorded in the lease like that of a voter.
 */

import type { Uid } from '../../../base/address.js'
import type { ReadonlyContext } from '../../context/context.js'
import type { LeaseTerms } from '../../model/downing-strategy.js'
import type { MemberEntry } from '../../model/model.js'
import type { Decided } from '../decide.js'

export class PossiblyUpJoiners {
  private seenMembers: readonly MemberEntry[] = []
  private possiblyUp: ReadonlySet<Uid> = new Set()

  constructor(private readonly context: ReadonlyContext) {}

  /**
   * If a member that was up has been downed, marks all current joiners: that member may have been the leader.
   */
  observe(): void {
    const { context, seenMembers } = this
    if (context.settings.downing.decidesByLease !== true || context.currentMembers() === seenMembers) return
    this.seenMembers = context.currentMembers()
    // Until this node is up, it cannot tell whether a removal preceded a join, so it considers all
    // tombstones.
    const wasUp = seenMembers.some(({ uid, upNumber }) => uid === context.self && upNumber > 0)
    const before = wasUp ? seenMembers : context.state.members.values()
    const isAnyDowned = before.some(({ uid, upNumber }) => {
      const { status, cause } = context.state.members.get(uid) ?? {}
      return upNumber > 0 && (status === 'down' || cause === 'downed')
    })
    const joiners = this.seenMembers.filter(({ upNumber }) => upNumber === 0).map(({ uid }) => uid)
    this.possiblyUp = new Set(joiners.filter((uid) => isAnyDowned || this.possiblyUp.has(uid)))
  }

  /**
   * Whether the lease holder `uid` may be such a joiner, or an unknown node admitted with one. An undefined
   * holder may be either.
   */
  mayInclude(uid: Uid | undefined): boolean {
    const isAnySilent = [...this.possiblyUp].some((joiner) => this.context.isUnreachable(joiner))
    if (uid === undefined) return isAnySilent
    return this.possiblyUp.has(uid) || (isAnySilent && this.context.state.members.get(uid) === undefined)
  }

  /** Returns the decision, changed to require the lease if it downs such a joiner. */
  withLease(decided: Decided): Decided {
    if (decided.lease !== undefined || !decided.down.some(({ uid }) => this.possiblyUp.has(uid)))
      return decided
    const { releaseAfterMs = 0 } = this.context.settings.downing as Partial<LeaseTerms>
    return { ...decided, lease: { acquireDelayMs: 0, releaseAfterMs } }
  }
}
