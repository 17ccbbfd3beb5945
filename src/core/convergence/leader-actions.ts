/**
 * The leader's status transitions: joining to up, leaving to exiting, and exiting or down to removed. They
 * apply only after an epoch has converged, and only to the entries that it covers. Without convergence, this
 * class only makes joiners weakly up.
 */

import { type Context, nextAfter } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import { nextGeneration } from '../state/lineage.js'
import { sortedByAddress } from '../state/member-counts.js'
import { shutdownPhase } from './cluster-shutdown.js'
import type { Epochs } from './epochs.js'
import { DOWN_REMOVAL_TIMEOUT_MS } from './timing.js'

export class LeaderActions {
  private readonly context: Context
  private readonly epochs: Epochs
  /** When this node learned that each member is down. */
  private readonly downSinceMs = new Map<Uid, number>()
  private notedVersion = -1
  /** Since when a joiner has been waiting without convergence. */
  private stuckSinceMs: number | undefined

  /** `timedOut` returns the members whose roll call answer has timed out. */
  constructor(
    context: Context,
    epochs: Epochs,
    private readonly timedOut: () => ReadonlySet<Uid>,
  ) {
    this.context = context
    this.epochs = epochs
  }

  /** Performs the transitions that are due, if this node is the leader. */
  act(): void {
    const { context, epochs } = this
    this.noteDown()
    const converged = epochs.isLeader && epochs.hasConverged
    const hasJoiners = context.count('joining') > 0
    if (converged || !epochs.isLeader || !hasJoiners) this.stuckSinceMs = undefined
    else this.stuckSinceMs ??= context.nowMs
    if (!converged) {
      this.promoteToWeaklyUp()
      return
    }
    epochs.conclude()
    const covered = sortedByAddress(context.currentMembers()).filter((m) => epochs.covers(m))
    const awaitsSuccessor = this.hasSuccessor()
    for (const member of covered) {
      if (member.status === 'down') this.removeDown(member)
      else if (member.status === 'exiting') removeExiting(context, member)
      else if (member.status === 'leaving' && !awaitsSuccessor)
        context.state.changeMember(member.uid, { status: 'exiting' })
    }
    // Only joiners that acknowledged count towards `minMembers`: one may have crashed without being suspected
    // yet.
    if (!mayPromote(context, context.formed ? covered : covered.filter((m) => epochs.hasAcked(m.uid)))) return
    const joiners = covered.filter((m) => isJoiner(m) && !context.isUnreachable(m.uid))
    if (joiners.length === 0) return
    // Skip joiners that missed a roll call. Observers are slow to suspect a member that they never heard, and
    // one promoted behind a partition would count for the other side.
    const timedOut = this.timedOut()
    promote(
      context,
      epochs,
      joiners.filter(({ uid }) => !timedOut.has(uid)),
    )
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
    return deadline
  }

  private noteDown(): void {
    const { state, nowMs } = this.context
    if (state.membersVersion === this.notedVersion) return
    this.notedVersion = state.membersVersion
    for (const uid of this.downSinceMs.keys())
      if (state.currentMember(uid) === undefined) this.downSinceMs.delete(uid)
    if (this.context.count('down') === 0) return
    for (const { uid, status } of this.context.memberCounts().notUp)
      if (status === 'down' && !this.downSinceMs.has(uid)) this.downSinceMs.set(uid, nowMs)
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
    const { state, self, settings } = context
    // Under a strategy without a quorum rule, the removed member may continue as a cluster of its own. This
    // side takes a new lineage (cluster identity), so that the two can be told apart.
    if (!hasEnded && settings.downing.isEnough === undefined && state.lineage !== undefined)
      state.lineage = nextGeneration(state.lineage, self, context.currentMembers().length - 1)
    state.changeMember(uid, { status: 'removed', cause: 'downed' })
  }

  private weaklyUpAtMs(): number | undefined {
    const { weaklyUpAfterMs } = this.context.settings
    return this.stuckSinceMs === undefined || weaklyUpAfterMs === 0
      ? undefined
      : this.stuckSinceMs + weaklyUpAfterMs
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

/**
 * Removes an exiting member that has confirmed its exit or is unreachable. The latter may still be running,
 * which `downReason` signals to all members.
 */
function removeExiting(context: Context, { uid }: MemberEntry): void {
  const confirmed = context.state.presences.get(uid)?.exitConfirmed ?? false
  if (!confirmed && !context.isUnreachable(uid)) return
  context.state.changeMember(uid, {
    status: 'removed',
    cause: 'left',
    downReason: confirmed ? 'none' : 'strategy',
  })
}

/** Moves the joiners to `up`, numbering them in the given order. */
function promote(context: Context, epochs: Epochs, joiners: readonly MemberEntry[]): void {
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

function isJoiner({ status }: MemberEntry): boolean {
  return status === 'joining' || status === 'weaklyUp'
}
