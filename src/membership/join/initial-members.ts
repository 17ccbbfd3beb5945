/**
 * Handles failures before the first members are up (`minMembers`), when only the founder votes. An
 * unreachable joiner is removed after `stableAfterMs`, unless downing is manual. If the founder is
 * unreachable, the joiners end.
 */

import type { Uid } from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import { memberView } from '../context/member-view.js'
import type { Epochs } from '../convergence/epochs.js'
import type { MemberEntry } from '../model/model.js'

export class InitialMembers {
  /** Since when each member has been unreachable. */
  private readonly silentSinceMs = new Map<Uid, number>()

  constructor(
    private readonly context: Context,
    private readonly epochs: Epochs,
  ) {}

  evaluate(): void {
    const { context, silentSinceMs } = this
    if (context.formed) return silentSinceMs.size === 0 ? undefined : silentSinceMs.clear()
    const silent = this.silent()
    for (const uid of silentSinceMs.keys()) if (!silent.has(uid)) silentSinceMs.delete(uid)
    for (const uid of silent) if (!silentSinceMs.has(uid)) silentSinceMs.set(uid, context.nowMs)
    for (const [uid, sinceMs] of silentSinceMs) {
      const member = context.state.currentMember(uid)
      if (member === undefined || context.nowMs < sinceMs + this.silenceMsMax()) continue
      // This applies to a replaced founder too, because its removal needs its own vote.
      if (this.epochs.isAwaited(member) || context.voters.counts(member)) return this.failJoin(member)
      const decides =
        this.epochs.isLeader && context.selfEntry !== undefined && context.voters.counts(context.selfEntry)
      if (context.settings.downing.stableAfterMs > 0 && decides && this.epochs.hasConverged)
        this.remove(member)
    }
  }

  discountPause(gapMs: number): void {
    for (const [uid, sinceMs] of this.silentSinceMs)
      this.silentSinceMs.set(uid, Math.min(this.context.nowMs, sinceMs + gapMs))
  }

  nextDeadline(): number | undefined {
    if (this.silentSinceMs.size === 0) return undefined
    const ends = [...this.silentSinceMs.values()].map((sinceMs) => sinceMs + this.silenceMsMax())
    return earliest(...ends.filter((at) => at > this.context.nowMs))
  }

  /** Includes a downed founder, whose messages are ignored even if it is alive. */
  private silent(): ReadonlySet<Uid> {
    const { context } = this
    const downedVoters =
      context.count('down') === 0 ? [] : context.voters.counted().filter((m) => m.status === 'down')
    const unreachable = [...context.verdicts.status.keys()].filter((uid) => context.isUnreachable(uid))
    return new Set([...unreachable, ...downedVoters.map(({ uid }) => uid)])
  }

  private silenceMsMax(): number {
    const { downing, joinTimeoutMs } = this.context.settings
    return downing.stableAfterMs === 0 ? joinTimeoutMs : downing.stableAfterMs
  }

  private remove(member: MemberEntry): void {
    const { context } = this
    context.state.changeMember(member.uid, { status: 'removed', cause: 'downed' })
    context.publish({
      type: 'downingDecision',
      strategy: context.settings.downing.name,
      decision: 'downUnreachable',
      down: [memberView(member, context)],
      evidence: { why: 'a joining member became unreachable before the first members were up' },
    })
  }

  private failJoin({ nodeId }: MemberEntry): void {
    const detail = `${nodeId} cannot be reached any more, and without it the first members cannot come up`
    this.context.end('joinTimeout', detail)
  }
}
