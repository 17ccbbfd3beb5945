/**
 * The rules phase of a step (see `machine.ts`): the order in which the components act on the current state.
 *
 * One rule's change can enable another, so these four stages repeat until the state stops changing:
 * 1. Observe: turn suspicions and roll call answers into reachability verdicts.
 * 2. Participate: acknowledge epochs, admit joiners and meet other clusters.
 * 3. Handle failures: run downing, exits and self-fencing on those verdicts.
 * 4. Lead: on the leader, apply status transitions and start the next epoch.
 *
 * The remaining stages run once, on the final state, so that users never see an intermediate snapshot:
 *
 * 5. Connect: bring watches and links in line with the membership.
 * 6. Publish: update the users' view and emit its events.
 * 7. Terminate, if this node is down or removed. Users have then seen the events that explain why.
 *
 * After gossip, a member of a large cluster runs only the stages whose inputs have changed (`RuleInputs`).
 * Any other input, and any timer but those of the view and of acks, runs all stages. The leader always runs 2 to 4.
 */
import type { Components } from './components.js'
import { type Context, earliest, type ReadonlyContext } from './context/context.js'
import { followShutdown } from './convergence/cluster-shutdown.js'
import { ackTimeoutMs } from './convergence/epoch-acks.js'
import { notePeak } from './merge/cluster-merge.js'
import type { MemberEntry } from './model/model.js'
import { checkInvariants, InvariantViolation } from './state/invariants.js'

/** Limit on the rounds in one step. More would mean that the rules trigger each other forever. */
const ROUNDS_MAX = 32

export class Rules {
  private readonly context: Context
  /** The members from which the overlay was last built. */
  private overlayMembers: readonly MemberEntry[] = []
  private wasMember = false
  private readonly inputs: RuleInputs
  /** The earliest timer of the rules, except those of the view and of acks, which every evaluation serves. */
  private timerMs: number | undefined
  /** When to release the links to the seeds after joining. */
  private seedsUntilMs: number | undefined

  constructor(private readonly components: Components) {
    this.context = components.context
    this.inputs = new RuleInputs(this.context)
  }

  /** Evaluates the rules if an input `isUrgent`, self-fencing needs it, or the scheduler says so. */
  evaluateIfDue(isUrgent: boolean): void {
    const { context, fence, scheduler } = this.components
    if (isUrgent || fence.isUrgent || context.nowMs >= scheduler.dueMs()) this.evaluate()
    else if (context.isMember && scheduler.isPostponed) this.writeObservations()
  }

  /**
   * Writes this node's suspicions and roll call answer. They are cheap, and other members are waiting for
   * them.
   */
  private writeObservations(): void {
    this.components.localSuspicions.updateRows()
    this.components.rollCall.answer()
  }

  private evaluate(): void {
    const { context, joining } = this.components
    context.work.evaluations++
    const forced = this.mustRunAllStages() ? ALL_INPUTS : 0
    // First, because forming a cluster makes this node a member for all the rules below.
    joining.tick()
    if (context.ended) return
    const hasObserved = (this.runToFixedPoint(forced) & (MEMBERS | SUSPICIONS)) !== 0
    if (!context.ended) {
      if (hasObserved) this.connect()
      this.publish()
      if (context.settings.assertInvariants) checkInvariants(context.state)
    }
    if (!context.ended) this.terminateIfDue()
    this.scheduleNext(hasObserved)
  }

  private mustRunAllStages(): boolean {
    const { context, scheduler, fence } = this.components
    const isTimerDue = context.nowMs >= (this.timerMs ?? Number.POSITIVE_INFINITY)
    return !context.isLarge || isTimerDue || scheduler.hasOtherInput || fence.isChecking
  }

  /** Returns the inputs that changed. The `forced` ones count as changed in every round. */
  private runToFixedPoint(forced: number): number {
    const { context, quarantine, epochs } = this.components
    let all = 0
    for (let round = 0; ; round++) {
      const { version } = context.state
      // Quarantines feed this node's rows but are not replicated, so their changes are tracked separately.
      quarantine.evaluate()
      const quarantined = quarantine.all()
      let changed = forced | this.inputs.takeStateChanges()
      if (changed & (MEMBERS | SUSPICIONS)) this.observe()
      changed |= this.inputs.takeVerdictChanges()
      if (context.isMember) this.act(epochs.isLeader ? ALL_INPUTS : changed)
      all |= changed
      if (context.ended || (context.state.version === version && quarantine.all() === quarantined)) return all
      if (quarantine.all() !== quarantined) forced = ALL_INPUTS
      if (round === ROUNDS_MAX)
        throw new InvariantViolation('the rules did not reach a fixed point within one step')
    }
  }

  /** Each call feeds the next: a new suspicion may open a roll call, and the verdicts read both. */
  private observe(): void {
    const { context, localSuspicions, rollCall, verdictCache } = this.components
    this.updateOverlay()
    if (context.isMember) {
      localSuspicions.updateRows()
      rollCall.evaluate()
    }
    verdictCache.evaluate()
    context.settings.onVerdicts?.(context.verdicts.status)
  }

  /** Runs stages 2 to 4, or only the parts that read the `changed` inputs. */
  private act(changed: number): void {
    const { context, selfQuarantine, epochs, downing, fence, lastContacts } = this.components
    lastContacts.observe()
    if (changed & (MEMBERS | VERDICTS | PRESENCES)) {
      this.participate()
      // Epochs matter to downing only while a member has a verdict.
      if (!context.ended && (changed !== PRESENCES || context.verdicts.status.size > 0)) this.handleFailures()
      if (!context.ended) this.lead()
      return
    }
    // An ack becomes overdue without any change.
    epochs.acknowledge()
    if (!(changed & SUSPICIONS)) return
    selfQuarantine.evaluate()
    if (context.ended) return
    downing.observe()
    fence.evaluate()
  }

  /** Precedes downing: a node that is quarantined, yields or is orphaned ends here, and decides nothing. */
  private participate(): void {
    const { context, selfQuarantine, epochs, admission, clusterMerge, downing, joining } = this.components
    selfQuarantine.evaluate()
    // Before admission, which stops during a cluster shutdown.
    followShutdown(context)
    epochs.acknowledge()
    admission.evaluate()
    clusterMerge.evaluate(downing.isDue)
    if (!context.ended) joining.orphanedJoiner.evaluate()
  }

  private handleFailures(): void {
    const { restarts, downing, leaving, deathWatch, system } = this.components
    const { fence, exitConfirmations, initialMembers, formation, downRequests } = this.components
    // Before downing, because a proven restart changes which members vote.
    restarts.evaluate()
    downing.observe()
    downing.decideIfDue()
    if (leaving.confirmExit()) deathWatch.announceExit()
    deathWatch.checkTimeouts()
    downRequests.evaluate()
    system.evaluate()
    // After downing, so that a node that has just downed itself does not resume its work.
    fence.evaluate()
    exitConfirmations.evaluate()
    initialMembers.evaluate()
    formation.evaluate()
  }

  /** Comes last, so that a new epoch covers all changes of this round. Other members only keep timers here. */
  private lead(): void {
    const { context, epochs, leaderActions, admission, pruning } = this.components
    if (epochs.isLeader && epochs.hasConverged) notePeak(context, context.count('up', 'leaving'))
    // Liveness: act on the converged epoch before starting another, or later changes could starve it.
    leaderActions.act()
    // Speed: wait for a batch of joiners, so that one epoch promotes them all.
    if (!admission.isGathering) epochs.startIfNeeded()
    pruning.evaluate()
  }

  private connect(): void {
    const { context, acks, admission, localSuspicions, directProbes, leaving } = this.components
    // Before `finishJoining`, which may close the link to the seed that the acks go through.
    acks.flush()
    admission.welcomeJoiners()
    localSuspicions.reconcileWatches()
    if (context.isMember) directProbes.evaluate()
    this.finishJoining()
    leaving.closeLingeringLinks()
  }

  /** Publishes causes before consequences: `memberRemoved` precedes `quarantined` and `terminated`. */
  private publish(): void {
    const { context, partitionBatching, view, quarantine, deathWatch, broadcasts } = this.components
    context.publishedStatus = partitionBatching.evaluate()
    view.refresh()
    quarantine.publish()
    deathWatch.evaluate()
    if (this.wasMember) broadcasts.evaluate((uid) => view.member(uid))
  }

  private terminateIfDue(): void {
    const { leaving } = this.components
    const termination = leaving.termination()
    if (termination === undefined) return
    leaving.confirmDown()
    this.components.end(termination.reason, termination.detail)
  }

  /** Load may postpone any deadline except those of self-fencing, downing and held `unreachable` events. */
  private scheduleNext(hasObserved: boolean): void {
    const { scheduler, registry, fence, downing, partitionBatching, view, epochs } = this.components
    // The timers of Observe and Connect depend on lag, and may have moved into the past while those were skipped.
    this.timerMs = earliest(
      registry.nextDeadline(),
      this.seedsUntilMs,
      hasObserved ? undefined : this.timerMs,
    )
    scheduler.done(
      earliest(this.timerMs, view.nextDeadline(), epochs.ackDeadline()),
      earliest(fence.nextDeadline(), downing.nextDeadline(), partitionBatching.firmDeadline()),
    )
  }

  private updateOverlay(): void {
    const members = this.context.currentMembers()
    if (members === this.overlayMembers) return
    this.overlayMembers = members
    this.context.overlay.update(this.context.memberCounts().uids)
  }

  /** On becoming a member, offers admission to waiting peers. Later releases the links to the seeds. */
  private finishJoining(): void {
    const { context } = this.components
    if (!this.wasMember && context.isMember) {
      this.wasMember = true
      this.components.broadcasts.skip()
      this.components.admission.opened(this.components.links.peers())
      // In a large cluster, the seed may be this node's parent in the ack tree, so keep the link until the
      // acks are through.
      this.seedsUntilMs = context.nowMs + (context.isLarge ? ackTimeoutMs(context) : 0)
    }
    if (this.seedsUntilMs === undefined || context.nowMs < this.seedsUntilMs) return
    this.seedsUntilMs = undefined
    this.components.joining.releaseLinks()
  }
}

/** Member entries, and anything else that decides which members vote. */
const MEMBERS = 1
/** Suspicions and roll call answers. */
const SUSPICIONS = 2
const VERDICTS = 4
/** Epochs, acks and the other fields of presences. */
const PRESENCES = 8
const ALL_INPUTS = MEMBERS | SUSPICIONS | VERDICTS | PRESENCES

/**
 * Finds out which inputs of the rules have changed, so that `Rules` can skip the stages that read none of
 * them. Metadata and broadcasts are not inputs of any rule: they are only published.
 */
class RuleInputs {
  private members = -1
  private suspicions = -1
  private presences = -1
  private status: unknown

  constructor(private readonly context: ReadonlyContext) {}

  /** Returns the parts of the replicated state that have changed since the last call. */
  takeStateChanges(): number {
    const { state, voters } = this.context
    const suspicions = state.rowsVersion + state.rollCallVersion
    const changed =
      (voters.version === this.members ? 0 : MEMBERS) |
      (suspicions === this.suspicions ? 0 : SUSPICIONS) |
      (state.presencesVersion === this.presences ? 0 : PRESENCES)
    this.members = voters.version
    this.suspicions = suspicions
    this.presences = state.presencesVersion
    return changed
  }

  /** Returns `VERDICTS` if a verdict has changed since the last call. */
  takeVerdictChanges(): number {
    const { status } = this.context.verdicts
    const changed = status === this.status ? 0 : VERDICTS
    this.status = status
    return changed
  }
}
