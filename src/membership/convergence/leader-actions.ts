/**
 * The leader's status transitions: joining to up, leaving to exiting, and exiting or down to removed. They
 * apply only after an epoch has converged, and only to the entries that it covers. Without convergence, this
 * class only makes joiners weakly up, and lets them leave.
 *
 * Rule numbers such as Q7 refer to `docs/internals/membership-protocol.md`.
 */

import type { Uid } from '../../base/address.js'
import { type Context, nextAfter } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'
import { nextGeneration } from '../state/lineage.js'
import { sortedByAddress } from '../state/member-counts.js'
import { isJoiner, isSilentLeaver, SILENT_LEAVER } from '../state/member-status.js'
import { shutdownPhase } from './cluster-shutdown.js'
import type { Epochs } from './epochs.js'
import { DOWN_REMOVAL_TIMEOUT_MS } from './timing.js'

export class LeaderActions {
  /** When this node learned that each member is down. */
  private readonly downSinceMs = new Map<Uid, number>()
  /** When this node learned of each joiner. */
  private readonly joinerSinceMs = new Map<Uid, number>()
  private notedVersion = -1
  /** Since when a joiner has been waiting without a full step. */
  private stuckSinceMs: number | undefined

  /** `timedOut` returns the members whose roll call answer has timed out. */
  constructor(
    private readonly context: Context,
    private readonly epochs: Epochs,
    private readonly timedOut: () => ReadonlySet<Uid>,
  ) {}

  /** Performs the transitions that are due, if this node is the leader. */
  act(): void {
    const { context, epochs } = this
    this.noteMembers()
    const converged = epochs.isLeader && epochs.hasConverged
    const isFull = converged && !epochs.isPartial
    if (isFull || !epochs.isLeader || context.count('joining') === 0) this.stuckSinceMs = undefined
    else this.stuckSinceMs ??= context.nowMs
    if (converged) {
      this.markSilentLeavers(isFull)
      epochs.conclude()
      const covered = sortedByAddress(context.currentMembers()).filter((m) => epochs.covers(m))
      if (isFull) this.takeFullStep(covered)
      else this.takePartialStep(covered)
    }
    if (!isFull) this.promoteToWeaklyUp()
    if (!converged && epochs.isLeader) this.releaseNonVoters()
  }

  /**
   * J2: a side without a quorum takes no step, but a leaver without a vote needs none. Safety: if it knows of a
   * promotion by another leader, its exit confirmation brings that along, and it is then not removed here.
   */
  private releaseNonVoters(): void {
    const { context } = this
    const { voters, state } = context
    if (!voters.hasQuorumSteps || !this.isVoter || context.hasPresentQuorum()) return
    for (const member of context.memberCounts().notUp) {
      const { uid, status, upNumber } = member
      if (upNumber > 0 || state.committed.has(uid)) continue
      if (status === 'leaving' && context.isPresent(uid)) state.changeMember(uid, { status: 'exiting' })
      else if (status === 'exiting' && voters.isOver(member)) removeAsLeft(context, member)
    }
  }

  private get isVoter(): boolean {
    const { selfEntry, voters } = this.context
    return selfEntry !== undefined && voters.counts(selfEntry)
  }

  /**
   * Q5: marks the exiting members that have fallen silent, so that the next epoch can remove them. While other
   * voters are unreachable too, a silent voter waits for its own timer (Q6).
   */
  private markSilentLeavers(isFull: boolean): void {
    const { context } = this
    const { voters, state } = context
    if (!voters.hasQuorumSteps) return
    for (const member of context.memberCounts().notUp) {
      const isSilent = member.status === 'exiting' && !voters.isOver(member) && !context.isPresent(member.uid)
      if (isSilent && (isFull || !voters.counts(member))) state.changeMember(member.uid, SILENT_LEAVER)
    }
  }

  private takeFullStep(covered: readonly MemberEntry[]): void {
    const { context, epochs } = this
    const awaitsSuccessor = this.hasSuccessor()
    for (const member of covered) {
      if (member.status === 'down') this.removeDown(member)
      else if (member.status === 'exiting') this.removeExiting(member)
    }
    if (!awaitsSuccessor) this.letExit(covered.filter(({ status }) => status === 'leaving'))
    promote(context, epochs, this.promotable(covered))
  }

  /** Q7 and M2: the transitions that need not wait for the unreachable voters. */
  private takePartialStep(covered: readonly MemberEntry[]): void {
    const { context, epochs } = this
    const { voters } = context
    const mayExit = voters.hasQuorumSteps || this.isExitPassedOn()
    for (const member of covered) {
      // M2: a leader that is cut off while it exits does not remove itself.
      if (member.uid === context.self && !mayExit) continue
      if (member.status === 'down' && (voters.hasEnded(member) || this.hasWaitedOut(member)))
        this.removeDown(member)
      else if (member.status === 'exiting' && voters.isOver(member)) removeAsLeft(context, member)
    }
    if (mayExit && !this.hasSuccessor())
      this.letExit(covered.filter((m) => m.status === 'leaving' && context.isPresent(m.uid)))
    if (!voters.hasQuorumSteps) return
    // The wait lets the observers of a member that restarts learn of every joiner that it helped to promote (Q4).
    const joiners = this.promotable(covered).filter(({ uid }) => this.isOld(this.joinerSinceMs.get(uid)))
    promote(
      context,
      epochs,
      firstThatFit(joiners, (some) => this.keepsQuorum([...voters.counted(), ...some])),
    )
  }

  /**
   * M2: whether a reachable voter stays. It tells the unreachable ones of an exit when they return, and it keeps
   * the joiners in the cluster. Any side is a quorum under manual downing, so `letExit` does not ensure that.
   */
  private isExitPassedOn(): boolean {
    const { context } = this
    if (shutdownPhase(context) === 'ready') return true
    return context.voters.counted().some(({ uid, status }) => status === 'up' && context.isPresent(uid))
  }

  /**
   * Lets those leavers exit without which this side keeps its quorum. A full step needs this test too: a member
   * whose mark is newer than the epoch still votes, and only a later step with a quorum can remove it.
   */
  private letExit(leavers: readonly MemberEntry[]): void {
    for (const { uid } of firstThatFit(leavers, (some) => this.keepsQuorum(this.votersWithout(some))))
      this.context.state.changeMember(uid, { status: 'exiting' })
  }

  /**
   * Q7: whether a marked member has had `stableAfterMs` to stop. A command or a successor marks a member at once,
   * and the member may be running behind the same partition as the voters that are left out.
   */
  private hasWaitedOut(member: MemberEntry): boolean {
    if (!this.context.voters.hasQuorumSteps) return false
    const isByTimer = member.downReason === 'strategy' || isSilentLeaver(member)
    return isByTimer || this.isOld(this.downSinceMs.get(member.uid))
  }

  private isOld(sinceMs: number | undefined): boolean {
    const { nowMs, settings } = this.context
    return sinceMs !== undefined && nowMs >= sinceMs + settings.downing.stableAfterMs
  }

  /** Returns the voters after these leavers, and those of this side that are exiting already, have gone. */
  private votersWithout(leavers: readonly MemberEntry[]): readonly MemberEntry[] {
    const going = new Set(leavers.map(({ uid }) => uid))
    const goes = ({ uid, status }: MemberEntry) =>
      going.has(uid) || (status === 'exiting' && this.context.isPresent(uid))
    return this.context.voters.counted().filter((member) => !goes(member))
  }

  private keepsQuorum(voters: readonly MemberEntry[]): boolean {
    return this.context.voters.wouldHaveQuorum(voters, (uid) => this.context.isPresent(uid))
  }

  /** Returns the covered joiners that a step may promote. */
  private promotable(covered: readonly MemberEntry[]): MemberEntry[] {
    const { context, epochs } = this
    // Only joiners that acknowledged count towards `minMembers`: one may have crashed without being suspected
    // yet.
    if (!mayPromote(context, context.formed ? covered : covered.filter((m) => epochs.hasAcked(m.uid))))
      return []
    // Q2: the founder's exception holds for one batch of new voters.
    if (context.voters.hasOnlyFounder && !context.voters.isSettled) return []
    const joiners = covered.filter((m) => isJoiner(m) && !context.isUnreachable(m.uid))
    if (joiners.length === 0) return []
    // Skip joiners that missed a roll call. Observers are slow to suspect a member that they never heard, and
    // one promoted behind a partition would count for the other side.
    const timedOut = this.timedOut()
    return joiners.filter(({ uid }) => !timedOut.has(uid))
  }

  /**
   * Whether all voters are leaving while a joiner can be promoted. They then exit after its promotion,
   * because joiners alone cannot down an unreachable member.
   */
  private hasSuccessor(): boolean {
    const { context } = this
    if (context.count('up') > 0 || !context.formed || !mayPromote(context, context.currentMembers()))
      return false
    const silent = this.timedOut()
    return context
      .currentMembers()
      .some((m) => isJoiner(m) && !context.isUnreachable(m.uid) && !silent.has(m.uid))
  }

  /**
   * Excludes a local pause from `weaklyUpAfterMs`. Only in a large cluster is the extra transition per joiner
   * worth avoiding.
   */
  discountPause(gapMs: number): void {
    if (this.stuckSinceMs !== undefined && this.context.isLarge)
      this.stuckSinceMs = Math.min(this.context.nowMs, this.stuckSinceMs + gapMs)
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    let deadline = nextAfter(nowMs, this.weaklyUpAtMs())
    for (const sinceMs of this.downSinceMs.values())
      deadline = nextAfter(nowMs, deadline, sinceMs + DOWN_REMOVAL_TIMEOUT_MS)
    if (!this.epochs.isPartial || !this.epochs.isLeader) return deadline
    for (const sinceMs of [...this.downSinceMs.values(), ...this.joinerSinceMs.values()])
      deadline = nextAfter(nowMs, deadline, sinceMs + this.context.settings.downing.stableAfterMs)
    return deadline
  }

  private noteMembers(): void {
    const { state, nowMs } = this.context
    if (state.membersVersion === this.notedVersion) return
    this.notedVersion = state.membersVersion
    const { notUp } = this.context.memberCounts()
    noteSince(
      this.downSinceMs,
      notUp.filter(({ status }) => status === 'down'),
      nowMs,
    )
    noteSince(this.joinerSinceMs, notUp.filter(isJoiner), nowMs)
  }

  /** Removes an exiting member that has confirmed its exit or, without quorum steps, is unreachable. */
  private removeExiting(member: MemberEntry): void {
    const { context } = this
    const isSilent = !context.voters.hasQuorumSteps && context.isUnreachable(member.uid)
    if (context.voters.isOver(member) || isSilent) removeAsLeft(context, member)
  }

  /**
   * Removes a downed member once it has terminated or is unreachable, or else after a timeout. Without the
   * timeout, two sides that downed each other would never separate.
   */
  private removeDown(member: MemberEntry): void {
    const { context } = this
    const { uid } = member
    const overdue = context.nowMs >= (this.downSinceMs.get(uid) ?? context.nowMs) + DOWN_REMOVAL_TIMEOUT_MS
    const hasEnded = context.voters.hasEnded(member)
    if (!overdue && !context.isUnreachable(uid) && !hasEnded) return
    if (isSilentLeaver(member)) return removeAsLeft(context, member)
    const { state, self, settings } = context
    // Under a strategy without a quorum rule, the removed member may continue as a cluster of its own. This
    // side takes a new lineage (cluster identity), so that the two can be told apart.
    if (!hasEnded && settings.downing.isEnough === undefined && state.lineage !== undefined)
      state.lineage = nextGeneration(state.lineage, self, context.currentMembers().length - 1)
    state.changeMember(uid, { status: 'removed', cause: 'downed' })
  }

  private weaklyUpAtMs(): number | undefined {
    const { settings } = this.context
    if (this.stuckSinceMs === undefined || settings.weaklyUpAfterMs === 0) return undefined
    // J1: an unreachable voter stays until it is downed. But a joiner that has lost all voters must not promote itself.
    const skipsWait =
      settings.isWeaklyUpExplicit !== true && this.isVoter && this.epochs.isAnyAwaitedUnreachable()
    return this.stuckSinceMs + (skipsWait ? 0 : settings.weaklyUpAfterMs)
  }

  /**
   * Makes reachable joiners weakly up after `weaklyUpAfterMs` without convergence. They can work, but do not
   * vote.
   */
  private promoteToWeaklyUp(): void {
    const { context } = this
    const at = this.weaklyUpAtMs()
    if (
      at === undefined ||
      context.nowMs < at ||
      !context.formed ||
      !mayPromote(context, context.currentMembers())
    )
      return
    for (const { uid, status } of context.currentMembers()) {
      if (status === 'joining' && !context.verdicts.status.has(uid) && context.verdicts.confirmed.has(uid))
        context.state.changeMember(uid, { status: 'weaklyUp' })
    }
  }
}

/** No member is promoted during a cluster shutdown, or before enough initial members are present. */
function mayPromote(context: Context, candidates: readonly MemberEntry[]): boolean {
  return shutdownPhase(context) === 'none' && (context.formed || context.hasMinMembers(candidates))
}

/** Halves the list until it `fits`, because each test costs O(members). The next step tries the rest. */
function firstThatFit(
  members: readonly MemberEntry[],
  fits: (some: readonly MemberEntry[]) => boolean,
): readonly MemberEntry[] {
  let some = members
  while (some.length > 0 && !fits(some)) some = some.slice(0, some.length >> 1)
  return some
}

/** Makes `since` list exactly these members. Each keeps the time at which it was first listed. */
function noteSince(since: Map<Uid, number>, members: readonly MemberEntry[], nowMs: number): void {
  const uids = new Set(members.map(({ uid }) => uid))
  for (const uid of since.keys()) if (!uids.has(uid)) since.delete(uid)
  for (const uid of uids) if (!since.has(uid)) since.set(uid, nowMs)
}

/** A member that has not confirmed its exit may still be running, which `downReason` signals to all members. */
function removeAsLeft(context: Context, member: MemberEntry): void {
  const downReason = context.voters.isOver(member) ? 'none' : 'strategy'
  context.state.changeMember(member.uid, { status: 'removed', cause: 'left', downReason })
}

/** Moves the joiners to `up`, numbering them in the given order. */
function promote(context: Context, epochs: Epochs, joiners: readonly MemberEntry[]): void {
  if (joiners.length === 0) return
  const holders = holdersOfNodeIds(context, epochs)
  let highest = context.currentMembers().reduce((max, m) => Math.max(max, m.upNumber), 0)
  for (const { uid, nodeId } of joiners) {
    // Two seeds may have admitted the same nodeId concurrently. The duplicate is downed.
    if (holders.get(nodeId) === uid) context.state.changeMember(uid, { status: 'up', upNumber: ++highest })
    else context.state.changeMember(uid, { status: 'down', downReason: 'replaced' })
  }
}

/** Maps each nodeId to its owner: the established member, or else the oldest reachable joiner. */
function holdersOfNodeIds(context: Context, epochs: Epochs): ReadonlyMap<string, Uid> {
  const holders = new Map<string, Uid>()
  const notDown = context.currentMembers().filter((m) => m.status !== 'down')
  for (const { nodeId, uid } of notDown.filter((m) => !isJoiner(m))) holders.set(nodeId, uid)
  for (const member of notDown.filter((m) => isJoiner(m) && !context.isUnreachable(m.uid)))
    if (epochs.covers(member) && !holders.has(member.nodeId)) holders.set(member.nodeId, member.uid)
  return holders
}
