/**
 * The membership machine of one node: `handle(inputs, now) -> effects` and `nextDeadline()`. Total and
 * deterministic: peer input never throws, randomness is injected, iteration order is defined. What runs live
 * is what the simulator runs.
 */

import { Commands } from './commands.js'
import { ComponentRegistry } from './components.js'
import { Context, earliest } from './context/context.js'
import { ackTimeoutMs, EpochAcks } from './convergence/epoch-acks.js'
import { Epochs } from './convergence/epochs.js'
import { LeaderActions } from './convergence/leader-actions.js'
import { TombstonePruning } from './convergence/tombstone-pruning.js'
import { DataCenters } from './data-centers/data-centers.js'
import { DowningDriver } from './downing/driver.js'
import type { Observation as DowningObservation } from './downing/strategy.js'
import { SelfFence } from './fencing/self-fence.js'
import { FormationTracker } from './founding/formation-facts.js'
import { Broadcasts } from './gossip/broadcasts.js'
import { GossipLinks } from './gossip/gossip-links.js'
import { isDeferrable, isDetectorEvent, type MemberMessage } from './input-kinds.js'
import { Admission } from './join/admission.js'
import { InitialMembers } from './join/initial-members.js'
import { Joining } from './join/joining.js'
import { followShutdown } from './leave/cluster-shutdown.js'
import { DeathWatch } from './leave/death-watch.js'
import { ExitConfirmations } from './leave/exit-confirmations.js'
import { Leaving } from './leave/leaving.js'
import { Quarantine } from './leave/quarantine.js'
import { RestartDetection } from './leave/restart-detection.js'
import { SelfQuarantine } from './leave/self-quarantine.js'
import { SystemMessages } from './leave/system-messages.js'
import { ClusterMerge, notePeak } from './merge/cluster-merge.js'
import { StaleYield } from './merge/stale-yield.js'
import type { Uid, UniqueAddress } from './model/address.js'
import type { Effect, Input } from './model/machine-io.js'
import type {
  Affiliation,
  ClusterState,
  Delta,
  Member,
  MemberEntry,
  Message,
  Notice,
  TerminationReason,
  ToldDate,
} from './model/model.js'
import { LATE_MS } from './model/pacing.js'
import type { MachineSettings } from './model/settings.js'
import { DirectProbes } from './reachability/direct-probes.js'
import { LocalSuspicions } from './reachability/local-suspicions.js'
import { PartitionBatching } from './reachability/partition-batching.js'
import { RollCall } from './reachability/roll-call.js'
import { StaleObservers } from './reachability/stale-observers.js'
import { SuspicionDebounce } from './reachability/suspicion-debounce.js'
import { VerdictCache } from './reachability/verdict-cache.js'
import { RuleScheduler } from './rule-scheduler.js'
import { checkInvariants, InvariantViolation } from './state/invariants.js'
import { isValidDelta } from './state/validate-delta.js'
import { type ClusterFacts, explain } from './view/explain.js'
import { PublishedView } from './view/published-view.js'
import { type Troubles, troublesOf } from './view/troubles.js'

/**
 * Limit on the rounds of rule evaluation in one step. More would mean that the rules trigger each other
 * forever.
 */
const RULE_ROUNDS_MAX = 32

export class Machine {
  readonly formation: FormationTracker
  private readonly registry = new ComponentRegistry()
  private readonly context: Context
  private readonly links: GossipLinks
  private readonly quarantine: Quarantine
  private readonly localSuspicions: LocalSuspicions
  private readonly rollCall: RollCall
  private readonly staleObservers: StaleObservers
  private readonly verdictCache: VerdictCache
  private readonly directProbes: DirectProbes
  private readonly partitionBatching: PartitionBatching
  private readonly acks: EpochAcks
  private readonly epochs: Epochs
  private readonly joining: Joining
  private readonly admission: Admission
  private readonly clusterMerge: ClusterMerge
  private readonly leaderActions: LeaderActions
  private readonly pruning: TombstonePruning
  private readonly downing: DowningDriver
  private readonly system: SystemMessages
  private readonly deathWatch: DeathWatch
  private readonly broadcasts: Broadcasts
  private readonly fence: SelfFence
  private readonly leaving: Leaving
  private readonly exitConfirmations: ExitConfirmations
  private readonly staleYield: StaleYield
  private readonly restarts: RestartDetection
  private readonly initialMembers: InitialMembers
  private readonly view: PublishedView
  private readonly commands: Commands
  private readonly scheduler: RuleScheduler
  private readonly centers: DataCenters | undefined
  private readonly selfQuarantine: SelfQuarantine
  private overlayMembers: readonly MemberEntry[] = []
  private wasMember = false
  /** When to release the links to the seeds after joining. */
  private seedsUntilMs: number | undefined
  /** The deadline computed at the end of the last step. */
  private deadline: number | undefined

  constructor(settings: MachineSettings) {
    this.context = new Context(settings)
    const { context, registry } = this
    this.links = new GossipLinks(context, (to) => this.clusterMerge.sendCard(to))
    this.quarantine = registry.add(new Quarantine(context))
    this.staleObservers = registry.add(new StaleObservers(context))
    const isLinked = (uid: Uid) => this.links.peer(uid) !== undefined
    this.rollCall = registry.add(new RollCall(context, { isLinked, staleObservers: this.staleObservers }))
    this.localSuspicions = registry.add(new LocalSuspicions(context, this.quarantine, this.rollCall))
    this.verdictCache = registry.add(new VerdictCache(context, this.rollCall, this.staleObservers))
    this.directProbes = registry.add(new DirectProbes(context, this.rollCall))
    this.partitionBatching = registry.add(
      new PartitionBatching(context, this.rollCall, () => this.downing.stableSinceMs),
    )
    this.acks = new EpochAcks(context, () => this.links.neighbours())
    this.scheduler = new RuleScheduler(
      context,
      () => this.acks.version,
      new SuspicionDebounce(context, this.partitionBatching),
    )
    this.epochs = registry.add(new Epochs(context, this.acks))
    this.formation = registry.add(new FormationTracker(context))
    this.joining = registry.add(new Joining(context, this.formation))
    const isFenced = () => this.fence.isChecking
    this.clusterMerge = registry.add(
      new ClusterMerge(context, () => this.epochs.leader(), isFenced, this.links),
    )
    this.admission = registry.add(
      new Admission(context, {
        evidenceFor: (peer) => this.clusterMerge.identity.evidenceFor(peer),
        names: () => this.joining.tell(),
        isLooking: () => this.fence.isSearching,
        seesGone: (uid) => this.localSuspicions.seesGone(uid),
        isLeftOver: () =>
          this.clusterMerge.isLeftOver && !context.voters.hasQuorum((uid) => uid === context.self),
        mayBeCleared: (uid) => this.staleObservers.mayBeCleared(uid),
        hears: (uid) =>
          this.localSuspicions.isWatching(uid) && this.localSuspicions.suspicionOf(uid) === undefined,
      }),
    )
    this.leaderActions = registry.add(new LeaderActions(context, this.epochs, () => this.rollCall.timedOut()))
    this.pruning = registry.add(new TombstonePruning(context, this.epochs))
    this.downing = registry.add(new DowningDriver(context, this.epochs, isFenced))
    const deliver = this.receiveNotice.bind(this)
    this.system = registry.add(new SystemMessages(context, this.quarantine, { isLinked, deliver }))
    this.deathWatch = registry.add(
      new DeathWatch(context, {
        send: (node, notice) => this.system.send(node, notice),
        failed: (node) => this.quarantine.add(node, 'deathWatch'),
      }),
    )
    this.broadcasts = registry.add(new Broadcasts(context))
    this.fence = registry.add(new SelfFence(context, this.links, this.rollCall))
    this.leaving = registry.add(new Leaving(context, this.links))
    this.exitConfirmations = registry.add(new ExitConfirmations(context))
    this.staleYield = new StaleYield(context.state)
    this.restarts = registry.add(
      new RestartDetection(
        context,
        (uid) => this.localSuspicions.isWatching(uid),
        () => this.admission.waiting().map(({ peer }) => peer),
      ),
    )
    this.initialMembers = registry.add(new InitialMembers(context, this.epochs))
    const isInFlux = () => this.rollCall.isOpen() || this.staleObservers.isPartitionHealing()
    this.view = registry.add(
      new PublishedView(context, this.epochs, this.quarantine, this.fence, this.clusterMerge, isInFlux),
    )
    this.commands = new Commands(
      context,
      this.broadcasts,
      this.deathWatch,
      this.quarantine,
      this.joining,
      this.leaving,
      this.system,
    )
    this.selfQuarantine = new SelfQuarantine(context, this.joining, this.clusterMerge, this.end.bind(this))
    this.centers = this.makeCenters(settings.site?.dataCenter)
  }

  private makeCenters(name: string | undefined): DataCenters | undefined {
    if (name === undefined) return undefined
    const ports = { forget: this.linkDown.bind(this), isLeader: () => this.epochs.isLeader }
    return this.registry.add(new DataCenters(this.context, name, ports))
  }

  /** Runs one step on a batch of inputs. `nowMs` is monotonic. The caller must apply the effects in order. */
  handle(batch: readonly Input[], nowMs: number): readonly Effect[] {
    if (this.context.ended) return []
    this.advanceClock(nowMs)
    let isUrgent = false
    for (const input of batch) {
      if (this.context.ended) break
      if (this.centers?.intercept(input) === true) continue
      if (isDetectorEvent(input) && this.context.isLarge) this.scheduler.requestBy(nowMs)
      else isUrgent ||= !isDeferrable(input)
      this.applyInput(input)
    }
    if (!this.context.ended && (isUrgent || this.fence.isUrgent || nowMs >= this.scheduler.dueMs()))
      this.proceed()
    else if (!this.context.ended && this.context.isMember && this.scheduler.isPostponed)
      this.writeObservations()
    if (!this.context.ended) {
      this.acks.flush()
      this.links.flush()
      this.centers?.flush()
    }
    this.deadline = this.findDeadline()
    return this.context.takeEffects()
  }

  /**
   * Writes this node's suspicions and roll call answer. They are cheap, and other members are waiting for
   * them.
   */
  private writeObservations(): void {
    this.localSuspicions.updateRows()
    this.rollCall.answer()
  }

  private proceed(): void {
    this.joining.tick()
    if (this.context.ended) return
    this.evaluate()
    const termination = this.context.ended ? undefined : this.leaving.termination()
    if (termination !== undefined) {
      this.leaving.confirmDown()
      this.end(termination.reason, termination.detail)
    }
    this.scheduler.done(
      earliest(this.registry.nextDeadline(), this.seedsUntilMs),
      earliest(this.fence.nextDeadline(), this.downing.nextDeadline(), this.partitionBatching.firmDeadline()),
    )
  }

  /**
   * Returns the latest time at which to call `handle` with a `deadline` input, or undefined if no timer is
   * running.
   */
  nextDeadline(): number | undefined {
    return this.deadline
  }

  private findDeadline(): number | undefined {
    if (this.context.ended) return undefined
    const evaluateAtMs = this.scheduler.dueMs()
    return earliest(
      evaluateAtMs === Number.POSITIVE_INFINITY ? undefined : evaluateAtMs,
      this.context.isLarge ? this.localSuspicions.nextDeadline() : undefined,
      this.rollCall.nextPulseMs(),
      this.acks.nextDeadline(),
      this.links.nextDeadline(),
      this.centers?.dueMs(),
    )
  }

  /** Returns the cluster as this node sees it; the same object until something changes. */
  state(): ClusterState {
    return this.centers?.addTo(this.view.state()) ?? this.view.state()
  }

  /** Returns `state().members.length` without building the snapshot. */
  memberCount(): number {
    return this.view.memberCount
  }

  /** Returns `state().self` without building the snapshot. */
  self(): Member {
    return this.view.self()
  }

  toldDate(): ToldDate | undefined {
    return this.context.dates.received
  }

  affiliationOf(uid: Uid): Affiliation {
    if (this.context.state.members.has(uid)) return 'member'
    return this.context.state.isForgotten(uid) ? 'forgotten' : 'stranger'
  }

  get answerDueMs(): number {
    return this.joining.answerDueMs
  }

  get isPlaceHeld(): boolean {
    return this.joining.isPlaceHeld
  }

  /** Returns the tombstone watermark. Removals up to this uid may have been pruned. */
  floor(): Uid {
    return this.context.state.floor
  }

  /** Returns the time until a `broadcast` input is accepted, or 0 if it is now. */
  broadcastRoomInMs(nowMs: number): number {
    return this.broadcasts.roomInMs(nowMs)
  }

  /** Returns the facts that explain the current state. `nowMs` is on the same clock as in `handle`. */
  explain(nowMs: number): ClusterFacts {
    const { context, view, localSuspicions, rollCall, admission, downing } = this
    const facts = explain({ context, view, localSuspicions, rollCall, admission, downing }, nowMs)
    return this.centers === undefined ? facts : { ...facts, dataCenters: this.state().dataCenters }
  }

  troubles(nowMs: number): Troubles {
    return troublesOf(this.context, this.view, nowMs)
  }

  /** Returns the downing strategy's current input. */
  downingObservation(): DowningObservation {
    return this.downing.observation()
  }

  private applyInput(input: Input): void {
    switch (input.type) {
      case 'join':
        this.context.seeds = input.seeds ?? this.context.seeds
        this.clusterMerge.identity.noteDiscovered(input.discovered?.candidates ?? input.seeds ?? [])
        return this.joining.start(input.discovered)
      case 'linkUp':
        return this.linkUp(input.peer, input.session)
      case 'linkDown':
        return this.linkDown(input.uid, input.session)
      case 'message':
        return this.receive(input.from, input.message)
      case 'sendFailed':
        this.epochs.lost(input.to)
        return this.links.sendFailed(input.to)
      case 'suspicion':
        this.restarts.suspicion(input.uid, input.suspected)
        return this.localSuspicions.suspicion(input.uid, input.suspected, input.cause)
      case 'stalled':
        return this.localSuspicions.stalled(input.uid, input.stalled, input.loopAgeMs)
      case 'identityChanged':
        this.context.dials.answered(input.address ?? input.actual.address, input.actual)
        this.clusterMerge.identity.answered(input.address ?? input.actual.address, input.actual)
        this.restarts.answered(input.expected, input.actual)
        this.admission.probed(input.expected, 'gone')
        this.joining.answers(input.actual)
        return this.admission.invite(input.actual)
      case 'probed':
        this.restarts.probed(input.uid, input.outcome)
        return this.admission.probed(input.uid, input.outcome)
      case 'quarantinedBy':
        return this.selfQuarantine.by(input.uid, input.reason, input.address)
      case 'quarantinedAnswers':
        return this.clusterMerge.quarantinedAnswers(input.address)
      case 'paused':
        return this.paused(input.gapMs)
      case 'lease':
        return this.downing.leaseAnswered(input.answer)
      case 'dialFailed':
        this.context.dials.failed(
          input.address,
          input.isRefused,
          input.isAnswered === true,
          this.context.nowMs,
        )
        if (input.isRefused) this.restarts.refused(input.address)
        this.downing.dialFailed(input.address, input.isRefused)
        if (input.isAnswered !== true) this.clusterMerge.search.unaware.missed(input.address)
        this.scheduler.requestBy(this.clusterMerge.search.unaware.nextDeadline())
        if (!this.joining.done) this.scheduler.requestNow()
        return
      case 'probeAddresses':
        return this.formation.probe(input.addresses)
      case 'undiscovered':
        this.formation.undiscovered = input.addresses
        return
      case 'selfFound':
        this.context.dials.selfFound(input.address)
        return this.joining.selfFound()
      case 'deadline':
        return
      default:
        return this.commands.execute(input)
    }
  }

  /** Handles a system notice from a member. Each is delivered once. */
  private receiveNotice(from: Uid, notice: Notice): void {
    const { state, self } = this.context
    if (notice === 'down') state.changeMember(self, { status: 'down', downReason: 'operator' })
    else if (notice === 'leave') state.changeMember(self, { status: 'leaving' })
    else this.deathWatch.receive(from, notice)
  }

  private linkUp(peer: UniqueAddress, session: number): void {
    if (this.quarantine.has(peer.uid)) return this.context.drop(peer.uid, 'removedIncarnation')
    this.links.up(peer, session)
    this.context.dials.linkUp(peer)
    this.rollCall.ask(peer.uid)
    this.directProbes.linkUp(peer.uid)
    this.joining.linkUp(peer)
    this.clusterMerge.linkUp(peer)
    if (this.clusterMerge.search.isSought(peer)) {
      this.admission.initJoin(peer.uid)
      this.scheduler.requestBy(this.clusterMerge.nextDeadline())
    } else this.admission.linkUp(peer)
    this.system.linkUp(peer.uid)
  }

  private linkDown(uid: Uid, session: number): void {
    this.links.down(uid, session)
    this.epochs.lost(uid)
    this.joining.linkDown(uid)
    this.admission.linkDown(uid)
    this.clusterMerge.linkDown(uid)
  }

  /** Dispatches a peer's message, unless the peer is quarantined or its link has closed. */
  private receive(from: Uid, message: Message): void {
    const isDowned = this.context.state.members.get(from)?.cause === 'downed'
    if (isDowned || this.quarantine.has(from)) return this.context.drop(from, 'removedIncarnation')
    const peer = this.links.peer(from)
    if (peer === undefined) return this.context.drop(from, 'staleSession')
    switch (message.type) {
      case 'initJoin':
        this.joining.askedBy(from, message.isAboutToFound === true)
        return this.admission.initJoin(from)
      case 'initJoinAck':
        if (!this.clusterMerge.identity.accepts(peer, message.evidence)) {
          // F5: the peer may still find proof in this node's evidence.
          this.clusterMerge.answer(from)
          return this.joining.foreignAck(from)
        }
        if (message.founder === undefined) this.clusterMerge.hear(peer, message)
        else this.clusterMerge.hearOf(peer, message.founder)
        return this.joining.ack(from, message.founder ?? message.lineage?.founder, message.lineage?.peak)
      case 'initJoinNack':
        this.clusterMerge.declinedBy(from)
        return this.joining.nack(from, message)
      case 'join':
        return this.admission.join(peer, message.request)
      case 'welcome':
        if (!isValidDelta(this.context.state, message.state)) return this.context.drop(from, 'malformed')
        return this.welcomed(from, message.state, message.date)
      case 'joinRefused':
        return this.joining.refused(from, message.reason, message.configuration, message.above)
      case 'joinPending':
        return this.joining.pending(from)
      case 'dataCenter':
        // This node has no data centre yet, as during a rolling upgrade that introduces them.
        return
      default:
        return this.receiveFromMember(peer, message)
    }
  }

  /** Dispatches a message between members, after checking the sender's status. */
  private receiveFromMember(peer: UniqueAddress, message: MemberMessage): void {
    const { state } = this.context
    const from = peer.uid
    const entry = state.members.get(from)
    // The sender acts as a member, but was removed so long ago that its tombstone is pruned.
    if (this.context.isMember && state.isForgotten(from)) return this.quarantine.add(peer, 'removedAfterDown')
    if (this.staleYield.has(from)) return this.context.drop(from, 'senderDown')
    switch (message.type) {
      case 'follow':
      case 'unfollow':
        return this.links.receiveFollow(from, message.type === 'follow')
      case 'vector':
        this.links.receiveVector(from, message)
        this.joining.orphanedJoiner.knownTo(from)
        return this.fence.receive(from, message)
      case 'digest':
        if (!this.context.isMember) return
        if (message.answers !== undefined) return this.fence.receive(from, message)
        return this.links.receiveDigest(from, message)
      case 'report':
        if (!this.context.isMember || entry === undefined) return this.context.drop(from, 'notMember')
        if (entry.status === 'down') return this.context.drop(from, 'senderDown')
        // This node's own ack is forwarded too, and implies that it has published the epoch's changes:
        // evaluate now.
        if (this.epochs.trackHighest()) this.scheduler.requestNow()
        return this.acks.receive(from, message)
      case 'gossip': {
        if (!this.context.isMember || entry === undefined) return this.context.drop(from, 'notMember')
        if (!isValidDelta(state, message.delta)) return this.context.drop(from, 'malformed')
        const delta = this.links.expandGossip(from, message)
        if (delta === undefined) return
        if (this.staleYield.hear(from, delta)) return this.context.drop(from, 'senderDown')
        return entry.status === 'down'
          ? this.exitConfirmations.receive(from, delta)
          : state.merge(delta, from)
      }
      case 'system':
        if (!this.context.isMember || entry === undefined || entry.status === 'removed')
          return this.context.drop(from, 'notMember')
        if (entry.status === 'down') return this.context.drop(from, 'senderDown')
        return this.system.receive(from, message.number, message.notice)
      case 'systemAck':
        return this.system.acknowledge(from, message.number)
    }
  }

  private welcomed(from: Uid, state: Delta, date: Uid | undefined): void {
    if (!this.joining.expectsWelcome(from, state)) return this.context.drop(from, 'unexpected')
    if (this.joining.isOutdatedBy(state)) return this.joining.removed(this.links.peer(from)?.address)
    this.context.dates.receive(date, this.context.nowMs)
    this.context.state.merge(state, from)
    if (this.joining.done) return
    this.joining.enter()
    this.restarts.welcomed(this.joining.firstAskedMs)
  }

  private paused(gapMs: number): void {
    this.context.publish({ type: 'selfPaused', gapMs })
    this.context.discountPauseFromLag(gapMs)
    this.downing.restart(gapMs)
    if (gapMs >= this.context.settings.fenceAfterMs) this.restarts.discardEvidence()
    this.registry.discountPause(gapMs)
    this.localSuspicions.paused(gapMs)
    this.fence.paused(gapMs)
  }

  /** Advances the clock. A deadline that fires very late means a blocked event loop, not silent peers. */
  private advanceClock(nowMs: number): void {
    const { deadline } = this
    const sinceStepMs = nowMs - this.context.nowMs
    this.context.beginStep(nowMs, deadline)
    if (deadline === undefined || nowMs - deadline < LATE_MS) return
    // Shift the timers instead of restarting them, so that a node that lags repeatedly still reaches a
    // decision.
    this.registry.discountPause(nowMs - deadline)
    this.fence.late(nowMs - deadline, sinceStepMs)
  }

  /** Draws all consequences of what came in, until nothing changes any more. */
  private evaluate(): void {
    const { context } = this
    for (let round = 0; ; round++) {
      const version = context.state.version
      this.quarantine.evaluate()
      const quarantined = this.quarantine.all()
      this.updateOverlay()
      if (context.isMember) {
        this.localSuspicions.updateRows()
        this.rollCall.evaluate()
      }
      this.verdictCache.evaluate()
      if (context.isMember) this.drawConsequences()
      if (context.ended || (context.state.version === version && this.quarantine.all() === quarantined)) break
      if (round === RULE_ROUNDS_MAX)
        throw new InvariantViolation('the rules did not reach a fixed point within one step')
    }
    if (context.ended) return
    // A newcomer's seed is let go below.
    this.acks.flush()
    this.admission.welcomeJoiners()
    this.localSuspicions.reconcileWatches()
    if (context.isMember) this.directProbes.evaluate()
    this.finishJoining()
    this.leaving.closeLingeringLinks()
    context.publishedStatus = this.partitionBatching.evaluate()
    this.view.refresh()
    this.quarantine.publish()
    this.deathWatch.evaluate()
    if (this.wasMember) this.broadcasts.evaluate((uid) => this.view.member(uid))
    if (context.settings.assertInvariants) checkInvariants(context.state)
  }

  private updateOverlay(): void {
    const living = this.context.living()
    if (living === this.overlayMembers) return
    this.overlayMembers = living
    this.context.overlay.update(this.context.memberCounts().uids)
  }

  private drawConsequences(): void {
    this.selfQuarantine.evaluate()
    followShutdown(this.context)
    this.epochs.acknowledge()
    this.admission.evaluate()
    this.clusterMerge.evaluate(this.downing.isDue)
    if (!this.context.ended) this.joining.orphanedJoiner.evaluate()
    if (this.context.ended) return
    this.restarts.evaluate()
    this.downing.observe()
    this.downing.decideIfDue()
    if (this.leaving.confirmExit()) this.deathWatch.announceExit()
    this.deathWatch.checkTimeouts()
    this.system.evaluate()
    this.fence.evaluate()
    this.exitConfirmations.evaluate()
    this.initialMembers.evaluate()
    this.formation.evaluate()
    if (this.context.ended) return
    if (this.epochs.isLeader && this.epochs.hasConverged)
      notePeak(this.context, this.context.count('up', 'leaving'))
    // Acted on first: what came after a cut must not put off what it covers.
    this.leaderActions.act()
    // Whoever came in with others comes up with them, and hears of it by the same message.
    if (!this.admission.isGathering) this.epochs.startIfNeeded()
    this.pruning.evaluate()
  }

  /** On becoming a member, offers admission to waiting peers. Later releases the links to the seeds. */
  private finishJoining(): void {
    const { context } = this
    if (!this.wasMember && context.isMember) {
      this.wasMember = true
      this.broadcasts.skip()
      this.admission.opened(this.links.peers())
      // In a large cluster, the seed may be this node's parent in the ack tree, so keep the link until the
      // acks are through.
      this.seedsUntilMs = context.nowMs + (context.isLarge ? ackTimeoutMs(context) : 0)
    }
    if (this.seedsUntilMs === undefined || context.nowMs < this.seedsUntilMs) return
    this.seedsUntilMs = undefined
    this.joining.letGo()
  }

  private end(reason: TerminationReason, detail: string): void {
    this.links.flushNow()
    this.centers?.flush()
    this.context.end(reason, detail)
  }
}
