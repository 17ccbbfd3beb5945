/**
 * The default rule for the down-all deadline: a side with a quorum survives it, and its leader downs the
 * members that have been unreachable for `stableAfterMs`.
 *
 * The removal margin still holds. The leader counts only members that it has reached for `stableAfterMs`: one
 * that has just returned may have been part of the other side's quorum until now. A node that loses its quorum
 * starts the timer, and downs itself at the deadline.
 *
 * With quorum steps, the leader does not wait for the deadline: each absentee has its own timer (Q6 in
 * `docs/internals/membership-protocol.md`).
 *
 * Under a lease strategy, only the holder downs members. The other members of a majority wait for it, but only
 * until one member has been unreachable for the whole time: that member may hold the lease instead. They wait
 * longer if the removal margin allows, so that a dead holder's lease can expire (`lease/dead-holder.ts`).
 *
 * The deadline comes if reachability keeps changing for `stableAfterMs` plus `downAllWhenUnstableMs`
 * (`stable-after.ts`). The removal margin is the wait before a downed member's work restarts elsewhere.
 */

import type { Uid } from '../../base/address.js'
import { earliest, nextAfter, type ReadonlyContext } from '../context/context.js'
import type { ObservedMember } from '../model/downing-strategy.js'
import type { MemberEntry } from '../model/model.js'
import { sparesQuorum } from '../quorum/step-rules.js'
import { counts, isDownable } from '../state/member-status.js'
import type { Decided } from './decide.js'
import { type DeadHolderWait, deadHolderWait } from './lease/dead-holder.js'
import { isReached } from './quorum-observation.js'
import { isQuorumSide } from './side-quorum.js'
import type { Absence, StableAfterTimer } from './stable-after.js'
import { DOWN_ALL_SKEW_MS, LEASE_ANSWER_MS, LEASE_RETRY_MS } from './timing.js'

export function decideWhileUnstable(down: readonly ObservedMember[]): Decided {
  const why =
    'reachability keeps changing, so this side, which has a quorum, downs only the members that have been unreachable for stableAfterMs'
  return { decision: 'downUnreachable', evidence: { unstable: true, why }, down, isPartial: true }
}

/**
 * Q6: returns when the first of the `undecided` has been unreachable for `stableAfterMs`. Undefined if the strategy
 * decides soon after, so that one decision covers a partition whose members were detected moments apart.
 */
export function ownTimerMs(
  timing: StableAfterTimer,
  undecided: readonly Absence[],
  stableAfterMs: number,
): number | undefined {
  const sinceMs = earliest(...undecided.map((one) => one.sinceMs))
  if (sinceMs === undefined) return undefined
  const atMs = sinceMs + stableAfterMs
  return (timing.decideAtMs() ?? 0) > atMs + DOWN_ALL_SKEW_MS ? atMs : undefined
}

export class UnstableSide {
  private readonly applies: boolean
  private readonly usesLease: boolean
  private readonly wait: DeadHolderWait | undefined
  /** How far that wait reaches beyond the down-all deadline. */
  private readonly extensionMs: number

  constructor(
    private readonly context: ReadonlyContext,
    private readonly timing: StableAfterTimer,
  ) {
    const { downing } = context.settings
    this.applies = sparesQuorum(downing)
    this.usesLease = downing.decidesByLease === true
    this.wait = deadHolderWait(downing)
    const deadlineAfterMs = downing.stableAfterMs + (downing.downAllWhenUnstableMs ?? 0)
    this.extensionMs = Math.max(0, (this.wait?.endsAfterMs ?? 0) - deadlineAfterMs)
  }

  /** Whether this node would survive the deadline with its current verdicts, without help from a lease. */
  get isSpared(): boolean {
    return this.applies && !this.usesLease && this.hasQuorum()
  }

  /** Stops or extends an expired down-all timer, if this side has a quorum. */
  passDeadline(): void {
    const { context, timing } = this
    if (!this.applies || context.nowMs <= (timing.downAllAtMs() ?? Number.POSITIVE_INFINITY)) return
    if (!this.hasQuorum()) return
    const sinceMs = this.usesLease ? this.oldestAbsenceMs() : undefined
    timing.restartDownAll(sinceMs === undefined ? undefined : sinceMs + this.extensionMs)
  }

  get canExtend(): boolean {
    return this.applies && this.extensionMs > 0
  }

  /** The deadline has used up the removal margin, so a pending lease request must not postpone it. */
  get isExtended(): boolean {
    const sinceMs = this.oldestAbsenceMs()
    const { stableAfterMs, downAllWhenUnstableMs = 0 } = this.context.settings.downing
    return (
      sinceMs !== undefined &&
      (this.timing.downAllAtMs() ?? 0) > sinceMs + (stableAfterMs + downAllWhenUnstableMs)
    )
  }

  /** Whether a leader that was refused the lease for a due decision may ask again, in case the holder is dead. */
  mayAskAgain(): boolean {
    const { context, timing, wait } = this
    const sinceMs = this.oldestAbsenceMs()
    if (wait === undefined || sinceMs === undefined) return false
    const expiredByMs = (timing.decideAtMs() ?? 0) + wait.ttlMs
    // Under the default rule, the deadline of a majority comes no sooner than the end of the wait.
    const deadlineMs = this.applies ? undefined : timing.downAllAtMs()
    const answerByMs = earliest(sinceMs + wait.endsAfterMs, deadlineMs) as number
    return (
      context.nowMs < Math.min(expiredByMs, answerByMs - LEASE_ANSWER_MS - LEASE_RETRY_MS) && this.hasQuorum()
    )
  }

  /**
   * Returns the time after which the leader downs members. It is shortly before the deadline, so that the
   * decision stops the timers of members that would not survive it: those with an explicit deadline, and those
   * without the lease. An earlier deadline or decision does not postpone it for a member that is still unreachable.
   *
   * A lease holder decides early enough that, if it dies first, its lease expires while its side still waits.
   */
  dueAtMs(): number | undefined {
    const { voters, settings } = this.context
    const { stableAfterMs, downAllWhenUnstableMs = 0 } = settings.downing
    const ownMs = voters.hasQuorumSteps ? ownTimerMs(this.timing, this.undecided(), stableAfterMs) : undefined
    if (ownMs !== undefined) return ownMs
    const sinceMs = this.applies ? this.oldestAbsenceMs() : undefined
    if (sinceMs === undefined) return undefined
    const overdueAtMs = sinceMs + stableAfterMs
    const deadlineMs = earliest(this.timing.downAllAtMs(), overdueAtMs + downAllWhenUnstableMs) as number
    const handoverMs = overdueAtMs + downAllWhenUnstableMs + this.extensionMs - (this.wait?.ttlMs ?? 0)
    return Math.max(overdueAtMs, Math.min(deadlineMs, handoverMs) - DOWN_ALL_SKEW_MS)
  }

  /** Returns the leader's decision, if one is due. */
  decisionIfDue(holdsLease: boolean): Decided | undefined {
    const { nowMs, settings, state } = this.context
    if (nowMs <= (this.dueAtMs() ?? Number.POSITIVE_INFINITY)) return undefined
    const isSteady = (uid: Uid) => !this.timing.hasJustReturned(uid, nowMs)
    if (!(this.usesLease ? holdsLease : this.hasQuorum(isSteady))) return undefined
    const overdue = this.undecided().filter(({ sinceMs }) => nowMs > sinceMs + settings.downing.stableAfterMs)
    return decideWhileUnstable(
      overdue.map(({ uid }) => ({ ...(state.currentMember(uid) as MemberEntry), reachable: false })),
    )
  }

  /** For the leader. No timer is needed if a stable decision comes first. */
  nextDeadline(): number | undefined {
    const dueAtMs = this.dueAtMs()
    if (dueAtMs === undefined || dueAtMs >= (this.timing.decideAtMs() ?? 0)) return undefined
    // `decisionIfDue` compares strictly, so wake up one millisecond later.
    return nextAfter(this.context.nowMs, dueAtMs + 1)
  }

  private oldestAbsenceMs(): number | undefined {
    return earliest(...this.undecided().flatMap((absence) => (counts(absence) ? [absence.sinceMs] : [])))
  }

  /**
   * The unreachable members that need a decision. One that is down by command still needs the lease. With quorum
   * steps, an exiting one needs a mark (Q5).
   */
  private undecided(): readonly Absence[] {
    const { voters } = this.context
    return this.timing.absent.filter(({ uid }) => {
      const member = this.context.state.currentMember(uid)
      if (member === undefined) return false
      const needsMore = this.usesLease || (voters.hasQuorumSteps && member.status === 'exiting')
      return isDownable(member) || (needsMore && voters.counts(member))
    })
  }

  hasQuorum(mayCount: (uid: Uid) => boolean = () => true): boolean {
    const { context } = this
    const isHere = (uid: Uid) => isReached(context, context.state.currentMember(uid) as MemberEntry)
    return isQuorumSide(context, (uid) => isHere(uid) && mayCount(uid))
  }
}
