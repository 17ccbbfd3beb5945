/**
 * The split brain resolver: runs the downing strategy when it is due and applies the decision.
 *
 * If the strategy has a quorum rule (`isEnough`) and aggregation is `quorum`, every node evaluates its own
 * side. The winning side's leader downs the others. On a losing side each node downs only itself, so that no
 * decision of that side can spread to the winner. Otherwise, each side's leader decides for the whole side.
 *
 * "The lease" is the external lease of `leaseMajority` (`lease/holder.ts`). Its holder keeps deciding even if
 * another becomes leader. The new leader would find the lease taken, and down its own side.
 *
 * `rules.ts` calls `observe`, which feeds the timers (`stable-after.ts`), and then `decideIfDue`.
 */
import { type Address, compareAddress, type Uid } from '../../base/address.js'
import { type Context, earliest, nextAfter, type ReadonlyContext } from '../context/context.js'
import { memberView } from '../context/member-view.js'
import type { Verdicts } from '../context/verdicts.js'
import type { Epochs } from '../convergence/epochs.js'
import type { LeaseTerms, Observation, ObservedMember } from '../model/downing-strategy.js'
import type { LeaseAnswer } from '../model/machine-io.js'
import type { MemberEntry, MemberStatus } from '../model/model.js'
import { sparesQuorum } from '../quorum/step-rules.js'
import { effectiveStatus, isDownable, mayDecide, SILENT_LEAVER } from '../state/member-status.js'
import { cautionOf, type Decided, decide, decideDownAll, reverse } from './decide.js'
import { AcquireDelay } from './lease/acquire-delay.js'
import { LeaseHolder } from './lease/holder.js'
import { whyLeaseIsUnsafe } from './lease/noteless-lease.js'
import { PossiblyUpJoiners } from './lease/possibly-up-joiners.js'
import { SideConfirmation } from './lease/side-confirmation.js'
import { LeaseTakeover } from './lease/takeover.js'
import { observe, observedMembers } from './observation.js'
import { hasOnlyJoiners, isReached, quorumObservation, timedMembers } from './quorum-observation.js'
import { StableAfterTimer, type TimedMember } from './stable-after.js'
import { DOWN_ALL_SKEW_MS, LEASE_RETRY_MS } from './timing.js'
import { UnstableSide } from './unstable-side.js'

export class DowningDriver {
  readonly timing: StableAfterTimer
  private readonly unstableSide: UnstableSide
  private readonly lease: LeaseHolder
  private readonly acquireDelay: AcquireDelay
  private readonly sideConfirmation: SideConfirmation
  private readonly takeover: LeaseTakeover
  private readonly possiblyUp: PossiblyUpJoiners
  private observedMembers: readonly MemberEntry[] | undefined
  private observedStatus: Verdicts['status'] | undefined
  private observedVotersVersion = 0
  private hasReportedRuleError = false
  private lastWarning: string | undefined
  /** The last published decision. One that downs no member is published only once. */
  private publishedDecision: string | undefined
  /** This node found that its side survives, and nothing has changed since. */
  private isOnWinningSide = false
  /** The number of members downed by another member's strategy or by an operator, at the last check. */
  private downedCount = 0
  /** This process was paused while a decision was pending. */
  private wasPaused = false
  /** A decision that takes effect once the lease has recorded its targets. */
  private awaitingRecord: Decided | undefined
  /** The already downed members for which the lease has been requested. */
  private readonly leaseRequestedFor = new Set<Uid>()

  /** `isFenced` returns true while this node's membership is unconfirmed after a pause. */
  constructor(
    private readonly context: Context,
    private readonly epochs: Epochs,
    private readonly isFenced: () => boolean,
  ) {
    this.timing = new StableAfterTimer(context.settings.downing)
    this.unstableSide = new UnstableSide(context, this.timing)
    this.lease = new LeaseHolder(context)
    this.possiblyUp = new PossiblyUpJoiners(context)
    this.acquireDelay = new AcquireDelay(context, epochs, this.timing, this.lease)
    this.sideConfirmation = new SideConfirmation(context, epochs, this.timing, this.lease)
    this.takeover = new LeaseTakeover(context, this.timing, this.unstableSide, this.lease)
  }

  /** Restarts `stableAfterMs` after a process pause, during which this node could observe no changes. */
  restart(gapMs: number): void {
    this.timing.restart(this.context.nowMs)
    this.notePause(gapMs)
  }

  /** Excludes event loop lag from the downing timers. */
  discountPause(gapMs: number): void {
    this.timing.discountPause(gapMs, this.context.nowMs)
    this.notePause(gapMs)
  }

  private notePause(gapMs: number): void {
    if (gapMs >= this.context.settings.fenceAfterMs && this.timing.decideAtMs() !== undefined)
      this.wasPaused = true
  }

  dialFailed(address: Address, isRefused: boolean): void {
    this.acquireDelay.dialFailed(address, isRefused)
  }

  /** Returns the strategy's current input. See `observedMembers` for `isAbsent`. */
  observation(isAbsent?: (uid: Uid) => boolean): Observation {
    const { context } = this
    const seen = this.epochs.seenSince(this.timing.stableSinceMs)
    if (!this.hasQuorumRule) return observe(context, seen, observedMembers(context, isAbsent))
    const { members, unreachableJoiners } = quorumObservation(context, isAbsent)
    // If each node decides for itself, `decideForSide` adds the unreachable joiners to the targets instead.
    const others = this.decidesPerNode ? [] : unreachableJoiners.map((m) => ({ ...m, reachable: false }))
    const all = [...members, ...others].sort((a, b) => compareAddress(a.address, b.address))
    return observe(context, seen, all)
  }

  private get hasQuorumRule(): boolean {
    return this.context.settings.downing.isEnough !== undefined
  }

  /** Feeds changes in membership and reachability to the timers. */
  observe(): void {
    const { context } = this
    this.reportRuleError()
    this.acquireDelay.observe()
    this.possiblyUp.observe()
    const { status: reachability } = context.verdicts
    const current = context.currentMembers()
    const { version } = context.voters
    const isSame = current === this.observedMembers && reachability === this.observedStatus
    if (isSame && version === this.observedVotersVersion) return
    this.observedMembers = current
    this.observedStatus = reachability
    this.observedVotersVersion = version
    this.isOnWinningSide = false
    let areAllReachable = true
    const isAnyDown = context.count('down') > 0
    const isReachable = ({ uid }: TimedMember): boolean => {
      const reachable = isAnyDown
        ? isReached(context, context.state.members.get(uid) as MemberEntry)
        : !context.isUnreachable(uid)
      areAllReachable &&= reachable
      return reachable
    }
    const members = this.hasQuorumRule ? timedMembers(context) : current
    const downed = isAnyDown ? context.memberCounts().notUp.filter(({ status }) => status === 'down') : []
    // An optimisation: if few members may be unreachable, the timers check only those.
    const areFew = reachability.size + downed.length < current.length / 8
    const suspects = areFew
      ? [...reachability.keys()].flatMap((uid) => context.state.currentMember(uid) ?? []).concat(downed)
      : undefined
    this.timing.observe(members, isReachable, context.nowMs, suspects)
    this.noteDownedMembers()
    if (this.timing.decideAtMs() === undefined) this.sideConfirmation.reset()
    if (areAllReachable) {
      this.publishedDecision = undefined
      this.wasPaused = false
    }
    this.warn()
  }

  /** Stops the down-all timer when this side's leader or an operator has downed a member. */
  private noteDownedMembers(): void {
    const { context } = this
    // A member that downs itself has not decided for the side.
    const isDowned = ({ uid, origin, status, downReason }: MemberEntry) =>
      status === 'down' && (downReason === 'strategy' || downReason === 'operator') && origin !== uid
    const downed = context.count('down') === 0 ? 0 : context.memberCounts().notUp.filter(isDowned).length
    if (downed > this.downedCount && this.hasQuorumRule) this.timing.decided()
    this.downedCount = downed
  }

  /** Runs the strategy if a decision is due and this node is responsible for it. */
  decideIfDue(): void {
    const { context, timing, lease } = this
    lease.tick(this.needsLease || this.sideConfirmation.isOpen)
    if (lease.isPending) return this.endWaitIfDue()
    if (this.holdsLease && lease.purpose !== 'order' && hasOnlyJoiners(context)) lease.release()
    this.decideIfUnstable()
    if (lease.isPending) return
    this.unstableSide.passDeadline()
    this.takeover.requestIfDue()
    if (lease.isPending) return
    if (this.decidesPerNode) return this.decideOwnSideIfDue()
    const due = timing.due(context.nowMs, this.ownStatus, this.isLeaderOrHolder, this.holdsLease)
    if (due === undefined) return this.prepareDecision()
    const observation = this.observation((uid) => timing.isOverdue(uid, context.nowMs))
    if (due === 'downAll') return this.downAllAsUnstable(decideDownAll(observation))
    const decided = decide(context.settings.downing, observation)
    this.actOrRequestLease(isAllowed(context, observation, decided) ? decided : reverse(decided, observation))
  }

  /** Whether the down-all deadline may come while a lease request is pending. */
  private get mayEndWait(): boolean {
    return this.unstableSide.canExtend || this.lease.purpose === 'takeover'
  }

  /** Applies the down-all deadline during a takeover, and an extended one during any other lease request. */
  private endWaitIfDue(): void {
    if (!this.mayEndWait) return
    this.unstableSide.passDeadline()
    if (!this.unstableSide.isExtended && this.lease.purpose !== 'takeover') return
    if (this.timing.due(this.context.nowMs, this.ownStatus, false, this.holdsLease) === 'downAll')
      this.downSelf(decideDownAll(this.observation()))
  }

  /** On the leader of a side with a quorum, downs long-unreachable members without waiting for stability. */
  private decideIfUnstable(): void {
    const { context, timing, lease } = this
    if (timing.absent.length === 0 || !this.isLeaderOrHolder || !context.formed || !mayDecide(this.ownStatus))
      return
    if (context.nowMs > (timing.decideAtMs() ?? 0) || this.sideConfirmation.isOpen) return
    const decided = this.unstableSide.decisionIfDue(this.holdsLease)
    if (decided === undefined) return
    if (lease.token !== undefined) return this.actWithLease(decided, lease.token)
    for (const { uid, status } of decided.down)
      if (status === 'exiting') context.state.changeMember(uid, SILENT_LEAVER)
    this.applyDecision(decided)
  }

  /**
   * Applies the down-all decision. If another side may survive, this node downs only itself. A lease holder
   * would also mistake other `down` entries for removals that the lease has recorded.
   */
  private downAllAsUnstable(all: Decided): void {
    const { downing } = this.context.settings
    if (downing.decidesByLease === true || sparesQuorum(downing)) this.downSelf(all)
    else this.applyDecision(all)
  }

  /** While this is true, no other side can decide. */
  private get holdsLease(): boolean {
    return this.lease.token !== undefined && this.context.settings.downing.decidesByLease === true
  }

  private get isDownAllNear(): boolean {
    return this.context.nowMs + DOWN_ALL_SKEW_MS > (this.timing.downAllAtMs() ?? Number.POSITIVE_INFINITY)
  }

  /** True if the lease is held for a decision that is still pending. */
  private get needsLease(): boolean {
    if (!this.holdsLease || this.timing.downAllAtMs() === undefined) return false
    return this.lease.purpose === 'headStart' || this.isDownAllNear
  }

  /** Does the work that precedes a decision, while `stableAfterMs` is running. */
  private prepareDecision(): void {
    this.removeDownedByCommand()
    this.releaseLeaseIfMinority()
    if (!this.wasPaused && !this.isFenced()) this.acquireDelay.acquireEarlyIfDue(() => this.observation())
    this.requestProofOfLife()
  }

  /**
   * Whether every node evaluates its own side. Under `any` aggregation, only the leader knows which members
   * are indirectly connected.
   */
  private get decidesPerNode(): boolean {
    return this.hasQuorumRule && this.context.settings.aggregation === 'quorum'
  }

  /**
   * Evaluates this node's side. On a losing side the node downs itself; on the winning side the leader acts.
   */
  private decideOwnSideIfDue(): void {
    const { context, timing } = this
    if (!context.formed) return
    const status = this.ownStatus
    // A joiner evaluates too, so that it does not outlive its side.
    const due = timing.due(context.nowMs, status === 'joining' ? 'weaklyUp' : status, true, this.holdsLease)
    if (due === undefined) return this.prepareDecision()
    if (due === 'downAll' && this.sideConfirmation.reacquire()) return
    if (due === 'downAll') return this.downSelf(decideDownAll(this.observation()))
    if (this.isOnWinningSide && !this.isLeaderOrHolder) return
    const isAbsent = (uid: Uid): boolean => timing.isOverdue(uid, context.nowMs)
    const { unreachableJoiners } = quorumObservation(context, isAbsent)
    const observation = this.observation(isAbsent)
    const verdict = decideForSide(context, observation, unreachableJoiners, this.lease.token !== undefined)
    if (this.sideConfirmation.delaysDecision(verdict, observation)) return
    this.isOnWinningSide = !verdict.hasLost
    if (verdict.hasLost) this.downSelf(verdict)
    else if (this.isLeaderOrHolder) this.actOrRequestLease(this.possiblyUp.withLease(verdict))
  }

  /**
   * Releases a lease left from an earlier partition if this node is now in the minority, so that the majority
   * can get it.
   */
  private releaseLeaseIfMinority(): void {
    const { context, lease, timing } = this
    if (!lease.canReleaseEarly || timing.decideAtMs() === undefined) return
    // Keep it near the down-all deadline: both sides are then shrinking because their members down
    // themselves.
    if (this.holdsLease && this.isDownAllNear && !this.sideConfirmation.isOpen) return
    const { lease: terms } = decide(context.settings.downing, this.observation())
    if (terms === undefined || this.acquireDelay.withRestarted(terms).acquireDelayMs === 0) return
    if (this.sideConfirmation.isOpen) this.sideConfirmation.releaseIfDue()
    else lease.release()
  }

  /** Applies a decision. If it needs the lease, first acquires the lease and records the targets in it. */
  private actOrRequestLease(decided: Decided): void {
    const { lease } = this
    const uids = decided.down.map((m) => m.uid)
    if (decided.lease === undefined || uids.length === 0) return this.applyDecision(decided)
    if (hasOnlyJoiners(this.context)) return this.forgoLease()
    if (lease.token === undefined) return this.requestLease(decided, this.termsFor(uids, decided.lease))
    this.actWithLease(decided, lease.token)
  }

  private actWithLease(decided: Decided, token: number): void {
    const verdict = { ...decided, evidence: { ...decided.evidence, leaseToken: token } }
    if (this.lease.ensureRecorded(decided.down.map((m) => m.uid))) this.applyDecision(verdict)
    else this.awaitingRecord = verdict
  }

  /**
   * Gives up on a side that has only joiners. A `joining` node has run nothing, and soon rejoins
   * (`join/orphaned-joiner.ts`).
   */
  private forgoLease(): void {
    if (this.ownStatus === 'joining') return this.timing.strategyRan(this.context.nowMs, false)
    const why = 'this side has only joining members, and only members that are up may use the lease'
    this.downSelf({ decision: 'downReachable', evidence: { why } })
  }

  /**
   * Returns the terms for a lease request. If all targets are already down and not all members have
   * acknowledged that, more members may be behind the partition. This side may then be the minority, so it
   * uses the full delay.
   */
  private termsFor(down: readonly Uid[], terms: LeaseTerms): LeaseTerms {
    const { state, settings } = this.context
    if (down.some((uid) => state.currentMember(uid)?.status !== 'down') || this.isKnownToAll(down))
      return this.acquireDelay.withRestarted(terms)
    const { acquireDelayMs = terms.acquireDelayMs } = settings.downing as Partial<LeaseTerms>
    return { ...terms, acquireDelayMs }
  }

  private requestLease(decided: Decided, terms: LeaseTerms): void {
    const why = whyLeaseIsUnsafe(this.context, this.timing, decided, this.wasPaused || this.isFenced())
    if (why === undefined) return this.lease.request(terms, 'verdict')
    this.downSelf({ ...decided, decision: 'downReachable', evidence: { ...decided.evidence, why } })
  }

  /**
   * With a lease strategy, removes unreachable members that were downed by command. That needs the lease, but
   * not `stableAfterMs`.
   *
   * The lease is requested once, after all other members have acknowledged the `down`. Otherwise a minority
   * could take it from the majority. If the request fails, the strategy handles these members after
   * `stableAfterMs`.
   */
  private removeDownedByCommand(): void {
    const { context, lease } = this
    const { downing } = context.settings
    if (downing.decidesByLease !== true || !this.isLeaderOrHolder || context.count('down') === 0) return
    const isDownAndUnreachable = (m: MemberEntry) => m.status === 'down' && context.isUnreachable(m.uid)
    const uids = context
      .currentMembers()
      .flatMap((m) => (isDownAndUnreachable(m) && this.mayBlockLeader(m) ? [m.uid] : []))
    if (uids.length === 0) return this.leaseRequestedFor.clear()
    // A holder that is no longer the leader receives no acks. It needs none, since no other node can have the
    // lease.
    if (this.epochs.isLeader && !this.isKnownToAll(uids)) return
    if (lease.token !== undefined) {
      if (lease.ensureRecorded(uids)) this.downOrRemove(uids)
    } else if (!uids.every((uid) => this.leaseRequestedFor.has(uid))) {
      for (const uid of uids) this.leaseRequestedFor.add(uid)
      const { releaseAfterMs = 0 } = downing as Partial<LeaseTerms>
      lease.request({ acquireDelayMs: 0, releaseAfterMs }, 'order')
    }
  }

  /**
   * Whether the downed member may block the leader. A restart that this node detected is unknown to another
   * leader.
   */
  private mayBlockLeader(member: MemberEntry): boolean {
    const { voters } = this.context
    return voters.counts(member) || (!this.epochs.isLeader && voters.isRestarted(member.uid))
  }

  private isKnownToAll(downed: readonly Uid[]): boolean {
    const { context, epochs } = this
    return (
      downed.every((uid) => epochs.covers(context.state.currentMember(uid) as MemberEntry)) &&
      context.currentMembers().every((member) => !epochs.isAwaited(member) || epochs.hasAcked(member.uid))
    )
  }

  /** Handles the result of a lease request, or the loss of the lease. */
  leaseAnswered(answer: LeaseAnswer): void {
    const { context, lease } = this
    lease.answered(answer)
    const { awaitingRecord } = this
    this.awaitingRecord = undefined
    if (answer.outcome === 'noted' && awaitingRecord !== undefined) this.applyDecision(awaitingRecord)
    // After a grant, `decideIfDue` runs in this same step, on a fresh observation.
    if (answer.outcome === 'granted' || answer.outcome === 'noted')
      return this.applyRecordedRemovals(answer.removed ?? [])
    const { name } = context.settings.downing
    if (answer.outcome === 'lost') {
      context.publish({
        type: 'downingWarning',
        strategy: name,
        warning: `the lease was lost: ${answer.detail}`,
      })
      return
    }
    const isTaken = answer.holder !== undefined
    if (isTaken && lease.purpose === 'headStart') this.acquireDelay.foundTaken()
    // If leadership has moved, the new leader makes its own request.
    if (!this.isLeaderOrHolder || !mayDecide(this.ownStatus) || lease.purpose !== 'verdict') return
    const observation = this.observation()
    const holder = observation.members.find((m) => m.uid === answer.holder)
    // A holder on this side decides for this side.
    if (holder?.reachable) return this.timing.strategyRan(context.nowMs, false)
    // If only joiners are unreachable, retry after `stableAfterMs`. The exception is a joiner that may be up
    // and hold the lease, since it would remove this side.
    const areAllObservedReachable = observation.members.every((m) => m.reachable)
    if (areAllObservedReachable && !this.possiblyUp.mayInclude(answer.holder))
      return this.timing.strategyRan(context.nowMs, false)
    const decided = decide(context.settings.downing, observation)
    if (isTaken && decided.lease !== undefined && this.unstableSide.mayAskAgain())
      return lease.request({ ...decided.lease, acquireDelayMs: LEASE_RETRY_MS }, 'verdict')
    const evidence = { ...decided.evidence, lease: 'refused', why: `without the lease: ${answer.detail}` }
    // Down only this node. The holder would mistake other `down` entries for recorded removals, and a member
    // unaware of its own could acquire the lease later.
    this.downSelf({ ...reverse(decided, observation), evidence })
  }

  /** Applies the removals recorded in the lease. If they include this node, it downs itself. */
  private applyRecordedRemovals(removed: readonly Uid[]): void {
    const { context } = this
    if (removed.includes(context.self)) {
      const why = 'the lease records that another side has removed this node'
      return this.downSelf({ decision: 'downReachable', evidence: { lease: 'removed', why } })
    }
    // An earlier holder may have failed before it gossiped its decision.
    const notYetDown = removed.filter(
      (uid) => (context.state.currentMember(uid)?.status ?? 'down') !== 'down',
    )
    this.downOrRemove(removed)
    const why = 'the lease records that an earlier holder has removed these members'
    if (notYetDown.length > 0)
      this.publishDecision({ decision: 'downUnreachable', evidence: { lease: 'removed', why } }, notYetDown)
  }

  /** Downs the members, or removes those already downed by command. A lease, if used, has recorded them. */
  private downOrRemove(uids: readonly Uid[]): void {
    const { state } = this.context
    for (const uid of uids) {
      const { status, downReason } = state.currentMember(uid) ?? {}
      const isDowned = status === 'down'
      // Leave this removal to the leader, so that all members learn of the `down` first.
      if (isDowned && downReason === 'strategy') continue
      state.changeMember(
        uid,
        isDowned ? { status: 'removed', cause: 'downed' } : { status: 'down', downReason: 'strategy' },
      )
    }
    this.lease.holdUntilRemoved(uids)
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    return earliest(
      this.timing.absent.length > 0 && this.isLeaderOrHolder ? this.unstableSide.nextDeadline() : undefined,
      this.lease.isPending && !this.mayEndWait ? undefined : this.timing.nextDeadline(nowMs),
      nextAfter(nowMs, this.proofDueAtMs(), this.acquireDelay.dueAtMs()),
      this.sideConfirmation.nextDeadline(),
      this.takeover.nextDeadline(),
      this.lease.nextDeadline(),
    )
  }

  /** Returns what a decision is waiting for. A time is undefined if its timer is not running. */
  waitsFor(): {
    readonly decideAtMs: number | undefined
    readonly downAllAtMs: number | undefined
    readonly lease: boolean
  } {
    return {
      decideAtMs: this.timing.decideAtMs(),
      downAllAtMs: this.holdsLease ? undefined : this.timing.downAllAtMs(),
      lease: this.lease.isPending,
    }
  }

  /** Whether this node would survive the down-all deadline, and when its leader then decides at the latest. */
  outlook(): { readonly isSpared: boolean; readonly decidesByMs: number | undefined } {
    const { isSpared } = this.unstableSide
    return { isSpared, decidesByMs: isSpared || this.holdsLease ? this.unstableSide.dueAtMs() : undefined }
  }

  /** When `stableAfterMs` began, or undefined if no decision is pending. */
  get stableSinceMs(): number | undefined {
    const decideAtMs = this.timing.decideAtMs()
    return decideAtMs === undefined ? undefined : decideAtMs - this.context.settings.downing.stableAfterMs
  }

  get isDue(): boolean {
    return this.timing.due(this.context.nowMs, 'up', true, this.holdsLease) !== undefined
  }

  private get ownStatus(): MemberStatus | undefined {
    const { selfEntry } = this.context
    return selfEntry && effectiveStatus(selfEntry)
  }

  /** Whether this node decides for its side. */
  private get isLeaderOrHolder(): boolean {
    return this.epochs.isLeader || this.lease.token !== undefined
  }

  /**
   * Under `any`, starts an epoch halfway through `stableAfterMs`. Its acks reveal the indirectly connected
   * members.
   */
  private requestProofOfLife(): void {
    const dueAtMs = this.proofDueAtMs()
    if (dueAtMs !== undefined && this.context.nowMs >= dueAtMs)
      this.epochs.ensureStartedSince(this.timing.stableSinceMs)
  }

  private proofDueAtMs(): number | undefined {
    const { aggregation, downing } = this.context.settings
    const decideAtMs = aggregation === 'any' ? this.timing.decideAtMs() : undefined
    return decideAtMs === undefined ? undefined : decideAtMs - downing.stableAfterMs / 2
  }

  private warn(): void {
    const { downing } = this.context.settings
    const warning = cautionOf(downing, () => observedMembers(this.context))
    if (warning !== undefined && warning !== this.lastWarning) {
      this.context.publish({ type: 'downingWarning', strategy: downing.name, warning })
    }
    this.lastWarning = warning
  }

  private reportRuleError(): void {
    const { voters, settings } = this.context
    if (voters.ruleError === undefined || this.hasReportedRuleError) return
    this.hasReportedRuleError = true
    const warning = `the strategy failed in isEnough(): ${voters.ruleError}`
    this.context.publish({ type: 'downingWarning', strategy: settings.downing.name, warning })
  }

  /** Downs the decision's targets, this node last, and publishes the decision. */
  private applyDecision({ decision, evidence, ...decided }: Decided): void {
    const { context } = this
    const { decidesByLease = false } = context.settings.downing
    const isDowned = (uid: Uid): boolean => context.state.members.get(uid)?.status === 'down'
    const down = decided.down.filter((m) => decidesByLease || !isDowned(m.uid))
    if (decided.isPartial === true) this.timing.decided()
    else this.timing.strategyRan(context.nowMs, down.length > 0)
    this.sideConfirmation.reset()
    // With a quorum rule, an empty list means that the targets are already down and await convergence.
    const isAwaited = this.hasQuorumRule && decision !== 'downNothing'
    if (down.length === 0 && (isAwaited || this.publishedDecision === decision)) return
    this.publishedDecision = decision
    const isSelf = (uid: Uid): number => (uid === context.self ? 1 : 0)
    const targets = down.toSorted((a, b) => isSelf(a.uid) - isSelf(b.uid)).map((m) => m.uid)
    this.downOrRemove(targets)
    this.publishDecision({ decision, evidence }, targets)
  }

  /** Downs only this node. The other members of its side decide for themselves. */
  private downSelf(verdict: Pick<Decided, 'decision' | 'evidence'>): void {
    const { context } = this
    context.state.changeMember(context.self, { status: 'down', downReason: 'strategy' })
    this.publishDecision(verdict, [context.self])
  }

  private publishDecision(
    { decision, evidence }: Pick<Decided, 'decision' | 'evidence'>,
    uids: readonly Uid[],
  ): void {
    const { context } = this
    context.publish({
      type: 'downingDecision',
      strategy: context.settings.downing.name,
      decision,
      down: uids.map((uid) => memberView(context.state.members.get(uid) as MemberEntry, context)),
      evidence,
    })
  }
}

// Checks a strategy's decision against its quorum rule. For safety, a side with neither a quorum nor a lease
// loses, even if `decide` says that it wins. `decideForSide` leaves `downNothing` unchanged.

interface SideVerdict extends Decided {
  /** This side loses. Each of its nodes downs itself, and no other member. */
  readonly hasLost: boolean
}

/**
 * Whether the decision may be applied: a lease guards it, or the members heard directly or indirectly are a
 * quorum. Always true without a quorum rule.
 */
function isAllowed({ voters }: ReadonlyContext, observation: Observation, decided: Decided): boolean {
  const here = new Set(observation.members.filter((m) => m.reachable).map((m) => m.uid))
  return (
    decided.lease !== undefined ||
    voters.hasQuorum((uid) => here.has(uid) || observation.seenBy.has(uid) || uid === observation.self)
  )
}

/**
 * Runs the strategy for this node's side. Unreachable joiners do not count, and are added to the members to
 * down.
 */
export function decideForSide(
  context: ReadonlyContext,
  observation: Observation,
  unreachableJoiners: readonly MemberEntry[],
  hasLease: boolean,
): SideVerdict {
  const joinersToDown = unreachableJoiners.map((m): ObservedMember => ({ ...m, reachable: false }))
  if (observation.members.every((m) => m.reachable)) {
    const here = new Set(observation.members.map((m) => m.uid))
    // Q4: this is the only case in which a side with all voters has no quorum.
    if (!context.voters.hasQuorum((uid) => here.has(uid))) {
      const why = 'a joining member is unreachable, and a member that has stopped may have promoted it'
      return { decision: 'downReachable', evidence: { why }, down: [], hasLost: true }
    }
    const evidence = { why: 'only joining members are unreachable, and they do not count towards the quorum' }
    return { decision: 'downUnreachable', evidence, down: joinersToDown, hasLost: false }
  }
  const { downing } = context.settings
  const decided = decide(downing, observation)
  if (decided.decision === 'downNothing') return { ...decided, hasLost: false }
  const canBeDowned = ({ uid }: ObservedMember): boolean => {
    const status = context.state.currentMember(uid)?.status
    return status !== undefined && (isDownable({ status }) || (downing.decidesByLease ?? false))
  }
  const down = [...decided.down.filter(canBeDowned), ...joinersToDown]
  // The lease, not the count, determines which side survives.
  if (hasLease || decided.lease !== undefined) return { ...decided, down, hasLost: false }
  if (!isAllowed(context, observation, decided)) {
    const here = new Set(observation.members.filter((m) => m.reachable).map((m) => m.uid))
    const { reached, counted } = context.voters.tally((uid) => here.has(uid))
    const why = `${reached} of ${counted} members are reachable, which is not a quorum`
    const isWin = decided.decision === 'downUnreachable'
    const evidence = isWin ? { ...decided.evidence, why } : decided.evidence
    return { decision: isWin ? 'downReachable' : decided.decision, evidence, down, hasLost: true }
  }
  return { ...decided, down, hasLost: decided.down.some((m) => m.uid === context.self) }
}
