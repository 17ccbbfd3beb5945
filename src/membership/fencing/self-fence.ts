/**
 * Self-fencing: for safety, a node suspends its work while it may have been removed without knowing it. It
 * publishes `selfFenced` and later `selfConfirmed`. There are three triggers:
 * - a process pause or blocked event loop of `fenceAfterMs` or more;
 * - too long without a quorum (`minority-timer.ts`);
 * - a partition while it is leaving (`IsolatedLeaver`).
 *
 * To resume, the node needs a neighbour's answer to a question asked after the pause
 * (`gossip/gossip-links.ts`), unless no other member is left. Messages queued during the pause prove
 * nothing. The check is small and not gossiped, because all nodes on an overloaded host pause repeatedly.
 *
 * After a pause as long as `stableAfterMs` or the removal margin, and after the other two triggers, the
 * neighbour may have been removed too. If the strategy has a quorum rule (`isEnough`), a quorum must then
 * also answer a new roll call.
 */
import { sameAddress, type Uid } from '../../base/address.js'
import { type Context, earliest, nextAfter, type ReadonlyContext } from '../context/context.js'
import type { GossipLinks } from '../gossip/gossip-links.js'
import type { MemberMessage } from '../input-kinds.js'
import type { RollCall } from '../reachability/roll-call.js'
import { openRollCall } from '../reachability/roll-call-entries.js'
import { compareEpochs, type Epoch, NO_EPOCH } from '../state/high-water-marks.js'
import { MinorityTimer } from './minority-timer.js'
import { CLUSTER_SEARCH_MS, IDLE_STEP_MS_MAX, ISOLATED_LEAVER_GRACE_MS } from './timing.js'

/** The API's names for a pause (`stoodStill`), and for a missing quorum or an isolated leaver (`tooFew`). */
type Cause = 'stoodStill' | 'tooFew'

export class SelfFence {
  /** The number of the current membership check. */
  private questionNumber = 0
  private checking = false
  private answered = false
  private hasJustStarted = false
  /** The `membersVersion` at the last question. */
  private askedVersion = -1
  /** When the search for another cluster ends. */
  private searchUntilMs: number | undefined
  /**
   * Set if a quorum must confirm the membership. Holds the roll call to be answered, and when this node may
   * open it.
   */
  private quorumCheck: { rollCall?: number; openAtMs?: number | undefined } | undefined
  /** A long pause before the welcome arrived. This node may have been a member throughout it. */
  private pauseBeforeWelcomeMs: number | undefined
  private readonly minority: MinorityTimer
  private readonly isolatedLeaver: IsolatedLeaver
  private lackedQuorum = false
  /** The published reason for suspending work. */
  private cause: Cause | undefined

  constructor(
    private readonly context: Context,
    private readonly links: GossipLinks,
    private readonly rollCall: Pick<RollCall, 'deferredUntilMs' | 'owed'>,
  ) {
    this.minority = new MinorityTimer(context, rollCall)
    this.isolatedLeaver = new IsolatedLeaver(context)
  }

  /** True from `selfFenced` to `selfConfirmed`. */
  get isWorkSuspended(): boolean {
    return this.cause !== undefined
  }

  /** True while this node waits for its membership to be confirmed. */
  get isChecking(): boolean {
    return this.checking
  }

  /** True while this node has no member to ask, and searches for a cluster that others may have formed. */
  get isSearching(): boolean {
    return this.checking && !this.hasOtherMembers()
  }

  /** True if the rules must run at once, because this node was just fenced or a neighbour has answered. */
  get isUrgent(): boolean {
    return (this.answered && this.quorumCheck?.rollCall === undefined) || this.hasJustStarted
  }

  /**
   * Handles an event loop that was blocked for between `lateMs` and `atMostMs`. As after a process pause,
   * this node may have been removed meanwhile.
   */
  late(lateMs: number, atMostMs = lateMs): void {
    const needsQuorum = lateMs >= this.context.settings.fenceAfterMs && this.isLongPause(lateMs)
    if (!needsQuorum) this.minority.late(lateMs, atMostMs)
    if (!this.isChecking || this.isLongPause(lateMs)) this.paused(lateMs)
  }

  paused(gapMs: number): void {
    const { settings } = this.context
    if (!this.context.isMember && this.isLongPause(gapMs)) this.pauseBeforeWelcomeMs = gapMs
    if (!this.context.isMember || gapMs < settings.fenceAfterMs) return
    if (!this.hasOtherMembers() && !this.mayFindOtherCluster()) return
    this.suspendWork('stoodStill', gapMs)
    if (this.isLongPause(gapMs)) this.quorumCheck = {}
    this.startCheck()
  }

  private startCheck(): void {
    this.checking = true
    this.hasJustStarted = true
    this.answered = false
    this.questionNumber++
    this.searchUntilMs = undefined
    this.ask()
  }

  /**
   * Checks whether a neighbour's message answers the membership check. The neighbour has sent its updates
   * before it.
   */
  receive(from: Uid, message: MemberMessage): void {
    const { state, formed } = this.context
    const status = state.currentMember(from)?.status
    if (!this.isChecking || status === undefined || status === 'down') return
    // A joiner cannot confirm anything: it may know only what this node told it.
    if (formed && (status === 'joining' || status === 'weaklyUp')) return
    if (message.type === 'digest') this.answered ||= message.answers === this.questionNumber
  }

  /** Advances the membership check, and suspends or resumes work. Called by `rules.ts`. */
  evaluate(): void {
    this.applyEarlyPause()
    this.hasJustStarted = false
    if (this.isChecking) this.endCheckIfConfirmed()
    const isolatedMs = this.isolatedLeaver.overdueMs()
    const overdueMs = this.minority.check() ?? isolatedMs
    // Verify a regained quorum. The messages that restored it may predate the partition, and their senders
    // may be gone.
    if (this.lackedQuorum && overdueMs === undefined && this.hasOtherMembers()) {
      this.quorumCheck = {}
      this.startCheck()
    }
    this.lackedQuorum = overdueMs !== undefined
    if (overdueMs !== undefined) this.suspendWork('tooFew', overdueMs)
    else if (this.isWorkSuspended && !this.isChecking && this.context.selfEntry?.status !== 'down') {
      this.cause = undefined
      this.context.publish({ type: 'selfConfirmed' })
    }
  }

  /**
   * Fences for a pause before the welcome, if this node is already up. A promotion still to come needs a new
   * epoch anyway.
   */
  private applyEarlyPause(): void {
    const { pauseBeforeWelcomeMs, context } = this
    if (pauseBeforeWelcomeMs === undefined || !context.isMember) return
    this.pauseBeforeWelcomeMs = undefined
    if (context.selfEntry?.status === 'up' && this.hasOtherMembers()) this.paused(pauseBeforeWelcomeMs)
  }

  private suspendWork(cause: Cause, gapMs: number): void {
    if (this.cause === cause || this.cause === 'tooFew') return
    this.cause = cause
    this.context.publish({ type: 'selfFenced', gapMs, cause })
  }

  /**
   * Whether the pause was long enough for the other members to down and replace this node. Always false
   * without a quorum rule.
   */
  private isLongPause(gapMs: number): boolean {
    const { stableAfterMs, downRemovalMarginMs = stableAfterMs, isEnough } = this.context.settings.downing
    return (
      isEnough !== undefined && stableAfterMs > 0 && gapMs >= Math.min(stableAfterMs, downRemovalMarginMs)
    )
  }

  /** Opens the roll call of a quorum check when it may. True once a quorum has answered, or if none must. */
  private hasQuorumAnswered(): boolean {
    const { state, voters, formed } = this.context
    const { quorumCheck } = this
    if (quorumCheck === undefined || !formed) return true
    if (quorumCheck.rollCall === undefined) {
      quorumCheck.rollCall = state.newest.rollCall + 1
      this.links.checkMembership(undefined)
    }
    const { rollCall } = quorumCheck
    // Share one roll call among paused nodes. On overloaded hosts, one from each would prolong the overload.
    quorumCheck.openAtMs = state.newest.rollCall < rollCall ? this.rollCall.deferredUntilMs() : undefined
    if (quorumCheck.openAtMs !== undefined) return false
    if (state.newest.rollCall < rollCall) openRollCall(this.context, rollCall)
    return voters.hasQuorum((uid) => state.answeredBy(uid) >= rollCall)
  }

  /** Ends the check if it has been answered, or if there is no member left to ask. */
  private endCheckIfConfirmed(): void {
    if (this.answered && !this.hasQuorumAnswered()) return
    if (!this.answered && this.hasOtherMembers()) return this.askAgain()
    if (!this.answered && this.mayFindOtherCluster()) {
      this.searchUntilMs ??= this.context.nowMs + CLUSTER_SEARCH_MS
      if (this.context.nowMs < this.searchUntilMs) return
    }
    this.searchUntilMs = undefined
    this.checking = false
    this.answered = false
    this.quorumCheck = undefined
    this.links.checkMembership(undefined)
  }

  nextDeadline(): number | undefined {
    return earliest(
      nextAfter(this.context.nowMs, this.searchUntilMs, this.quorumCheck?.openAtMs),
      this.minority.nextDeadline(),
      this.isolatedLeaver.nextDeadline(),
    )
  }

  /** Schedules an idle step in a large cluster. Only a missed deadline reveals a blocked event loop. */
  nextPulseMs(): number | undefined {
    const { isLarge, nowMs, settings } = this.context
    return isLarge ? nowMs + Math.min(settings.fenceAfterMs / 2, IDLE_STEP_MS_MAX) : undefined
  }

  /** Asks again after a membership change, since an answer given before its sender was up did not count. */
  private askAgain(): void {
    if (this.askedVersion !== this.context.state.membersVersion) this.ask()
  }

  private ask(): void {
    this.askedVersion = this.context.state.membersVersion
    this.links.checkMembership(this.questionNumber)
  }

  /** Whether this sole member knows of other nodes. They may have formed a new cluster during its pause. */
  private mayFindOtherCluster(): boolean {
    const { settings, seeds, dialTargets } = this.context
    const { nodeId, address } = settings.self
    // A sole seed has no configured peers. It knows of others only if it lost them, or just learned that they
    // are down.
    const hasLostSome =
      dialTargets.hasTargets('search') || (this.isChecking && this.context.count('down') > 0)
    return (
      hasLostSome ||
      seeds.some((seed) => !sameAddress(seed, address)) ||
      settings.lastMembers.some((member) => member.nodeId !== nodeId)
    )
  }

  private hasOtherMembers(): boolean {
    const { voters, self } = this.context
    return this.context
      .currentMembers()
      .some((m) => m.uid !== self && ((m.status !== 'down' && m.status !== 'exiting') || voters.counts(m)))
  }
}

/**
 * Detects that this node, while leaving, may have been removed without knowing it, and so must fence itself.
 *
 * A partition can lose its transition to `exiting`. The other side then removes it as soon as it is
 * unreachable, without waiting for `stableAfterMs`, provided that side has a quorum and reaches all members
 * that stay.
 *
 * `SelfFence` polls `overdueMs`, and suspends this node's work.
 */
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
