/**
 * The membership machine of one node: `handle(inputs, now) -> effects` and `nextDeadline()`. Total and
 * deterministic: peer input never throws, randomness is injected, iteration order is defined. What runs live
 * is what the simulator runs.
 */

import { Commands } from './commands.js'
import { Parts } from './components.js'
import { Env, earliest } from './context/context.js'
import { Reports, reportWaitMs } from './convergence/epoch-acks.js'
import { Epochs } from './convergence/epochs.js'
import { Leadership } from './convergence/leader-actions.js'
import { Pruning } from './convergence/tombstone-pruning.js'
import { DataCenters } from './data-centers/data-centers.js'
import { DowningDriver } from './downing/driver.js'
import type { Observation as DowningObservation } from './downing/strategy.js'
import { Fence } from './fencing/self-fence.js'
import { FormationTracker } from './founding/formation-facts.js'
import { Broadcasts } from './gossip/broadcasts.js'
import { Links } from './gossip/gossip-links.js'
import { isPatient, isSighting, type MemberMessage } from './input-kinds.js'
import { Admission } from './join/admission.js'
import { InitialMembers } from './join/initial-members.js'
import { Joining } from './join/joining.js'
import { attendShutdown } from './leave/cluster-shutdown.js'
import { DeathWatch } from './leave/death-watch.js'
import { LastWords } from './leave/exit-confirmations.js'
import { Departure } from './leave/leaving.js'
import { Quarantine } from './leave/quarantine.js'
import { Restarts } from './leave/restart-detection.js'
import { OwnQuarantine } from './leave/self-quarantine.js'
import { SystemMessages } from './leave/system-messages.js'
import { Meeting, notePeak } from './merge/cluster-merge.js'
import { Defectors } from './merge/stale-yield.js'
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
import { Seeking } from './reachability/direct-probes.js'
import { Observation } from './reachability/local-suspicions.js'
import { Cuts } from './reachability/partition-batching.js'
import { RollCall } from './reachability/roll-call.js'
import { Returns } from './reachability/stale-observers.js'
import { Hearsay } from './reachability/suspicion-debounce.js'
import { Judgement } from './reachability/verdict-cache.js'
import { Settling } from './rule-scheduler.js'
import { checkInvariants, InvariantViolation } from './state/invariants.js'
import { isPlausible } from './state/validate-delta.js'
import { type ClusterFacts, explain } from './view/explain.js'
import { View } from './view/published-view.js'
import { type Troubles, troublesOf } from './view/troubles.js'

/**
 * Limit on the rounds of rule evaluation in one step. More would mean that the rules trigger each other
 * forever.
 */
const SETTLE_ROUNDS_MAX = 32

export class Machine {
  readonly formation: FormationTracker
  private readonly parts = new Parts()
  private readonly env: Env
  private readonly links: Links
  private readonly quarantine: Quarantine
  private readonly observation: Observation
  private readonly rollCall: RollCall
  private readonly returns: Returns
  private readonly judgement: Judgement
  private readonly seeking: Seeking
  private readonly cuts: Cuts
  private readonly reports: Reports
  private readonly epochs: Epochs
  private readonly joining: Joining
  private readonly admission: Admission
  private readonly meeting: Meeting
  private readonly leadership: Leadership
  private readonly pruning: Pruning
  private readonly downing: DowningDriver
  private readonly system: SystemMessages
  private readonly deathWatch: DeathWatch
  private readonly broadcasts: Broadcasts
  private readonly fence: Fence
  private readonly departure: Departure
  private readonly lastWords: LastWords
  private readonly defectors: Defectors
  private readonly restarts: Restarts
  private readonly initialMembers: InitialMembers
  private readonly view: View
  private readonly commands: Commands
  private readonly settling: Settling
  private readonly centers: DataCenters | undefined
  private readonly ownQuarantine: OwnQuarantine
  private overlaid: readonly MemberEntry[] = []
  private wasMember = false
  /** When to release the links to the seeds after joining. */
  private seedsUntilMs: number | undefined
  /** The deadline computed at the end of the last step. */
  private deadline: number | undefined

  constructor(settings: MachineSettings) {
    this.env = new Env(settings)
    const { env, parts } = this
    this.links = new Links(env, (to) => this.meeting.sendCard(to))
    this.quarantine = parts.add(new Quarantine(env))
    this.returns = parts.add(new Returns(env))
    const isLinked = (uid: Uid) => this.links.peer(uid) !== undefined
    this.rollCall = parts.add(new RollCall(env, { isLinked, returns: this.returns }))
    this.observation = parts.add(new Observation(env, this.quarantine, this.rollCall))
    this.judgement = parts.add(new Judgement(env, this.rollCall, this.returns))
    this.seeking = parts.add(new Seeking(env, this.rollCall))
    this.cuts = parts.add(new Cuts(env, this.rollCall, () => this.downing.quietSinceMs))
    this.reports = new Reports(env, () => this.links.neighbours())
    this.settling = new Settling(env, () => this.reports.version, new Hearsay(env, this.cuts))
    this.epochs = parts.add(new Epochs(env, this.reports))
    this.formation = parts.add(new FormationTracker(env))
    this.joining = parts.add(new Joining(env, this.formation))
    const isFenced = () => this.fence.isUp
    this.meeting = parts.add(new Meeting(env, () => this.epochs.leader(), isFenced, this.links))
    this.admission = parts.add(
      new Admission(env, {
        evidenceFor: (peer) => this.meeting.identity.evidenceFor(peer),
        names: () => this.joining.tell(),
        isLooking: () => this.fence.isLooking,
        seesGone: (uid) => this.observation.seesGone(uid),
        isLeftOver: () => this.meeting.isLeftOver && !env.agreement.isEnough((uid) => uid === env.self),
        mayBeCleared: (uid) => this.returns.mayBeCleared(uid),
        hears: (uid) => this.observation.isWatching(uid) && this.observation.sees(uid) === undefined,
      }),
    )
    this.leadership = parts.add(new Leadership(env, this.epochs, () => this.rollCall.unheard()))
    this.pruning = parts.add(new Pruning(env, this.epochs))
    this.downing = parts.add(new DowningDriver(env, this.epochs, isFenced))
    const deliver = this.notified.bind(this)
    this.system = parts.add(new SystemMessages(env, this.quarantine, { isLinked, deliver }))
    this.deathWatch = parts.add(
      new DeathWatch(env, {
        tell: (node, notice) => this.system.send(node, notice),
        failed: (node) => this.quarantine.add(node, 'deathWatch'),
      }),
    )
    this.broadcasts = parts.add(new Broadcasts(env))
    this.fence = parts.add(new Fence(env, this.links, this.rollCall))
    this.departure = parts.add(new Departure(env, this.links))
    this.lastWords = parts.add(new LastWords(env))
    this.defectors = new Defectors(env.state)
    this.restarts = parts.add(
      new Restarts(
        env,
        (uid) => this.observation.isWatching(uid),
        () => this.admission.waiting().map(({ peer }) => peer),
      ),
    )
    this.initialMembers = parts.add(new InitialMembers(env, this.epochs))
    const isInFlux = () => this.rollCall.isOpen() || this.returns.areManyBack()
    this.view = parts.add(new View(env, this.epochs, this.quarantine, this.fence, this.meeting, isInFlux))
    this.commands = new Commands(
      env,
      this.broadcasts,
      this.deathWatch,
      this.quarantine,
      this.joining,
      this.departure,
      this.system,
    )
    this.ownQuarantine = new OwnQuarantine(env, this.joining, this.meeting, this.end.bind(this))
    this.centers = this.makeCenters(settings.site?.dataCenter)
  }

  private makeCenters(name: string | undefined): DataCenters | undefined {
    if (name === undefined) return undefined
    const ports = { forget: this.linkDown.bind(this), isLeader: () => this.epochs.isLeader }
    return this.parts.add(new DataCenters(this.env, name, ports))
  }

  /** Runs one step on a batch of inputs. `nowMs` is monotonic. The caller must apply the effects in order. */
  handle(batch: readonly Input[], nowMs: number): readonly Effect[] {
    if (this.env.ended) return []
    this.noticeLateness(nowMs)
    let isUrgent = false
    for (const input of batch) {
      if (this.env.ended) break
      if (this.centers?.takes(input) === true) continue
      if (isSighting(input) && this.env.isLarge) this.settling.wantedBy(nowMs)
      else isUrgent ||= !isPatient(input)
      this.take(input)
    }
    if (!this.env.ended && (isUrgent || this.fence.isUrgent || nowMs >= this.settling.dueMs())) this.proceed()
    else if (!this.env.ended && this.env.isMember && this.settling.isPutOff) this.speak()
    if (!this.env.ended) {
      this.reports.flush()
      this.links.flush()
      this.centers?.flush()
    }
    this.deadline = this.findDeadline()
    return this.env.takeEffects()
  }

  /**
   * Writes this node's suspicions and roll call answer. They are cheap, and other members are waiting for
   * them.
   */
  private speak(): void {
    this.observation.updateRows()
    this.rollCall.answer()
  }

  private proceed(): void {
    this.joining.tick()
    if (this.env.ended) return
    this.settle()
    const ending = this.env.ended ? undefined : this.departure.ending()
    if (ending !== undefined) {
      this.departure.sayLastWord()
      this.end(ending.reason, ending.detail)
    }
    this.settling.done(
      earliest(this.parts.nextDeadline(), this.seedsUntilMs),
      earliest(this.fence.nextDeadline(), this.downing.nextDeadline(), this.cuts.firmDeadline()),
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
    if (this.env.ended) return undefined
    const settleAtMs = this.settling.dueMs()
    return earliest(
      settleAtMs === Number.POSITIVE_INFINITY ? undefined : settleAtMs,
      this.env.isLarge ? this.observation.nextDeadline() : undefined,
      this.rollCall.nextPulseMs(),
      this.reports.nextDeadline(),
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
    return this.env.dates.told
  }

  affiliationOf(uid: Uid): Affiliation {
    if (this.env.state.members.has(uid)) return 'member'
    return this.env.state.isForgotten(uid) ? 'forgotten' : 'stranger'
  }

  get answerDueMs(): number {
    return this.joining.answerDueMs
  }

  get isPlaceHeld(): boolean {
    return this.joining.isPlaceHeld
  }

  /** Returns the tombstone watermark. Removals up to this uid may have been pruned. */
  floor(): Uid {
    return this.env.state.floor
  }

  /** Returns the time until a `broadcast` input is accepted, or 0 if it is now. */
  broadcastRoomInMs(nowMs: number): number {
    return this.broadcasts.roomInMs(nowMs)
  }

  /** Returns the facts that explain the current state. `nowMs` is on the same clock as in `handle`. */
  explain(nowMs: number): ClusterFacts {
    const { env, view, observation, rollCall, admission, downing } = this
    const facts = explain({ env, view, observation, rollCall, admission, downing }, nowMs)
    return this.centers === undefined ? facts : { ...facts, dataCenters: this.state().dataCenters }
  }

  troubles(nowMs: number): Troubles {
    return troublesOf(this.env, this.view, nowMs)
  }

  /** Returns the downing strategy's current input. */
  downingObservation(): DowningObservation {
    return this.downing.observation()
  }

  private take(input: Input): void {
    switch (input.type) {
      case 'join':
        this.env.seeds = input.seeds ?? this.env.seeds
        this.meeting.identity.noteDiscovered(input.discovered?.candidates ?? input.seeds ?? [])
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
        return this.observation.suspicion(input.uid, input.suspected, input.cause)
      case 'stalled':
        return this.observation.stalled(input.uid, input.stalled, input.loopAgeMs)
      case 'identityChanged':
        this.env.dials.answered(input.address ?? input.actual.address, input.actual)
        this.meeting.identity.answered(input.address ?? input.actual.address, input.actual)
        this.restarts.answered(input.expected, input.actual)
        this.admission.probed(input.expected, 'gone')
        this.joining.answers(input.actual)
        return this.admission.invite(input.actual)
      case 'probed':
        this.restarts.probed(input.uid, input.outcome)
        return this.admission.probed(input.uid, input.outcome)
      case 'quarantinedBy':
        return this.ownQuarantine.by(input.uid, input.reason, input.address)
      case 'quarantinedAnswers':
        return this.meeting.quarantinedAnswers(input.address)
      case 'paused':
        return this.paused(input.gapMs)
      case 'lease':
        return this.downing.leaseAnswered(input.answer)
      case 'dialFailed':
        this.env.dials.failed(input.address, input.isRefused, input.isAnswered === true, this.env.nowMs)
        if (input.isRefused) this.restarts.refused(input.address)
        this.downing.dialFailed(input.address, input.isRefused)
        if (input.isAnswered !== true) this.meeting.search.unaware.missed(input.address)
        this.settling.wantedBy(this.meeting.search.unaware.nextDeadline())
        if (!this.joining.done) this.settling.urge()
        return
      case 'probeAddresses':
        return this.formation.probe(input.addresses)
      case 'undiscovered':
        this.formation.undiscovered = input.addresses
        return
      case 'selfFound':
        this.env.dials.selfFound(input.address)
        return this.joining.selfFound()
      case 'deadline':
        return
      default:
        return this.commands.obey(input)
    }
  }

  /** Handles a system notice from a member. Each is delivered once. */
  private notified(from: Uid, notice: Notice): void {
    const { state, self } = this.env
    if (notice === 'down') state.changeMember(self, { status: 'down', downReason: 'operator' })
    else if (notice === 'leave') state.changeMember(self, { status: 'leaving' })
    else this.deathWatch.hear(from, notice)
  }

  private linkUp(peer: UniqueAddress, session: number): void {
    if (this.quarantine.has(peer.uid)) return this.env.drop(peer.uid, 'removedIncarnation')
    this.links.up(peer, session)
    this.env.dials.linkUp(peer)
    this.rollCall.ask(peer.uid)
    this.seeking.linkUp(peer.uid)
    this.joining.linkUp(peer)
    this.meeting.linkUp(peer)
    if (this.meeting.search.isSought(peer)) {
      this.admission.initJoin(peer.uid)
      this.settling.wantedBy(this.meeting.nextDeadline())
    } else this.admission.linkUp(peer)
    this.system.linkUp(peer.uid)
  }

  private linkDown(uid: Uid, session: number): void {
    this.links.down(uid, session)
    this.epochs.lost(uid)
    this.joining.linkDown(uid)
    this.admission.linkDown(uid)
    this.meeting.linkDown(uid)
  }

  /** Dispatches a peer's message, unless the peer is quarantined or its link has closed. */
  private receive(from: Uid, message: Message): void {
    const isDowned = this.env.state.members.get(from)?.cause === 'downed'
    if (isDowned || this.quarantine.has(from)) return this.env.drop(from, 'removedIncarnation')
    const peer = this.links.peer(from)
    if (peer === undefined) return this.env.drop(from, 'staleSession')
    switch (message.type) {
      case 'initJoin':
        this.joining.askedBy(from, message.isAboutToFound === true)
        return this.admission.initJoin(from)
      case 'initJoinAck':
        if (!this.meeting.identity.accepts(peer, message.evidence)) {
          // F5: the peer may still find proof in this node's evidence.
          this.meeting.answer(from)
          return this.joining.foreignAck(from)
        }
        if (message.founder === undefined) this.meeting.hear(peer, message)
        else this.meeting.hearOf(peer, message.founder)
        return this.joining.ack(from, message.founder ?? message.lineage?.founder, message.lineage?.peak)
      case 'initJoinNack':
        this.meeting.declinedBy(from)
        return this.joining.nack(from, message)
      case 'join':
        return this.admission.join(peer, message.request)
      case 'welcome':
        if (!isPlausible(this.env.state, message.state)) return this.env.drop(from, 'malformed')
        return this.welcomed(from, message.state, message.date)
      case 'joinRefused':
        return this.joining.refused(from, message.reason, message.configuration, message.above)
      case 'joinPending':
        return this.joining.pending(from)
      case 'dataCenter':
        // This node has no data centre yet, as during a rolling upgrade that introduces them.
        return
      default:
        return this.hearMember(peer, message)
    }
  }

  /** Dispatches a message between members, after checking the sender's status. */
  private hearMember(peer: UniqueAddress, message: MemberMessage): void {
    const { state } = this.env
    const from = peer.uid
    const entry = state.members.get(from)
    // The sender acts as a member, but was removed so long ago that its tombstone is pruned.
    if (this.env.isMember && state.isForgotten(from)) return this.quarantine.add(peer, 'removedAfterDown')
    if (this.defectors.has(from)) return this.env.drop(from, 'senderDown')
    switch (message.type) {
      case 'follow':
      case 'unfollow':
        return this.links.receiveFollow(from, message.type === 'follow')
      case 'vector':
        this.links.receiveVector(from, message)
        this.joining.stranding.knownTo(from)
        return this.fence.hear(from, message)
      case 'digest':
        if (!this.env.isMember) return
        if (message.answers !== undefined) return this.fence.hear(from, message)
        return this.links.receiveDigest(from, message)
      case 'report':
        if (!this.env.isMember || entry === undefined) return this.env.drop(from, 'notMember')
        if (entry.status === 'down') return this.env.drop(from, 'senderDown')
        // This node's own ack is forwarded too, and implies that it has published the epoch's changes:
        // evaluate now.
        if (this.epochs.heed()) this.settling.urge()
        return this.reports.receive(from, message)
      case 'gossip': {
        if (!this.env.isMember || entry === undefined) return this.env.drop(from, 'notMember')
        if (!isPlausible(state, message.delta)) return this.env.drop(from, 'malformed')
        const delta = this.links.understand(from, message)
        if (delta === undefined) return
        if (this.defectors.hear(from, delta)) return this.env.drop(from, 'senderDown')
        return entry.status === 'down' ? this.lastWords.hear(from, delta) : state.merge(delta, from)
      }
      case 'system':
        if (!this.env.isMember || entry === undefined || entry.status === 'removed')
          return this.env.drop(from, 'notMember')
        if (entry.status === 'down') return this.env.drop(from, 'senderDown')
        return this.system.receive(from, message.number, message.notice)
      case 'systemAck':
        return this.system.acknowledge(from, message.number)
    }
  }

  private welcomed(from: Uid, state: Delta, date: Uid | undefined): void {
    if (!this.joining.expectsWelcome(from, state)) return this.env.drop(from, 'unexpected')
    if (this.joining.isOutdatedBy(state)) return this.joining.removed(this.links.peer(from)?.address)
    this.env.dates.hear(date, this.env.nowMs)
    this.env.state.merge(state, from)
    if (this.joining.done) return
    this.joining.enter()
    this.restarts.welcomed(this.joining.firstAskedMs)
  }

  private paused(gapMs: number): void {
    this.env.publish({ type: 'selfPaused', gapMs })
    this.env.excuseLag(gapMs)
    this.downing.restart(gapMs)
    if (gapMs >= this.env.settings.fenceAfterMs) this.restarts.forget()
    this.parts.excuse(gapMs)
    this.observation.paused(gapMs)
    this.fence.paused(gapMs)
  }

  /** Advances the clock. A deadline that fires very late means a blocked event loop, not silent peers. */
  private noticeLateness(nowMs: number): void {
    const { deadline } = this
    const sinceStepMs = nowMs - this.env.nowMs
    this.env.beginStep(nowMs, deadline)
    if (deadline === undefined || nowMs - deadline < LATE_MS) return
    // Shift the timers instead of restarting them, so that a node that lags repeatedly still reaches a
    // decision.
    this.parts.excuse(nowMs - deadline)
    this.fence.late(nowMs - deadline, sinceStepMs)
  }

  /** Draws all consequences of what came in, until nothing changes any more. */
  private settle(): void {
    const { env } = this
    for (let round = 0; ; round++) {
      const version = env.state.version
      this.quarantine.settle()
      const quarantined = this.quarantine.all()
      this.updateOverlay()
      if (env.isMember) {
        this.observation.updateRows()
        this.rollCall.attend()
      }
      this.judgement.settle()
      if (env.isMember) this.drawConsequences()
      if (env.ended || (env.state.version === version && this.quarantine.all() === quarantined)) break
      if (round === SETTLE_ROUNDS_MAX)
        throw new InvariantViolation('the rules of one step do not come to rest')
    }
    if (env.ended) return
    // A newcomer's seed is let go below.
    this.reports.flush()
    this.admission.welcomeNewcomers()
    this.observation.reconcileWatches()
    if (env.isMember) this.seeking.settle()
    this.welcomeOneself()
    this.departure.bidFarewell()
    env.told = this.cuts.settle()
    this.view.refresh()
    this.quarantine.tell()
    this.deathWatch.settle()
    if (this.wasMember) this.broadcasts.settle((uid) => this.view.member(uid))
    if (env.settings.assertInvariants) checkInvariants(env.state)
  }

  private updateOverlay(): void {
    const living = this.env.living()
    if (living === this.overlaid) return
    this.overlaid = living
    this.env.overlay.update(this.env.census().uids)
  }

  private drawConsequences(): void {
    this.ownQuarantine.settle()
    attendShutdown(this.env)
    this.epochs.report()
    this.admission.settle()
    this.meeting.settle(this.downing.isDue)
    if (!this.env.ended) this.joining.stranding.settle()
    if (this.env.ended) return
    this.restarts.settle()
    this.downing.observe()
    this.downing.decideIfDue()
    if (this.departure.confirmExit()) this.deathWatch.sayGoodbye()
    this.deathWatch.time()
    this.system.settle()
    this.fence.settle()
    this.lastWords.settle()
    this.initialMembers.settle()
    this.formation.evaluate()
    if (this.env.ended) return
    if (this.epochs.isLeader && this.epochs.hasConverged) notePeak(this.env, this.env.count('up', 'leaving'))
    // Acted on first: what came after a cut must not put off what it covers.
    this.leadership.act()
    // Whoever came in with others comes up with them, and hears of it by the same message.
    if (!this.admission.isGathering) this.epochs.cutIfNeeded()
    this.pruning.settle()
  }

  /** On becoming a member, offers admission to waiting peers. Later releases the links to the seeds. */
  private welcomeOneself(): void {
    const { env } = this
    if (!this.wasMember && env.isMember) {
      this.wasMember = true
      this.broadcasts.skip()
      this.admission.opened(this.links.peers())
      // In a large cluster, the seed may be this node's parent in the ack tree, so keep the link until the
      // acks are through.
      this.seedsUntilMs = env.nowMs + (env.isLarge ? reportWaitMs(env) : 0)
    }
    if (this.seedsUntilMs === undefined || env.nowMs < this.seedsUntilMs) return
    this.seedsUntilMs = undefined
    this.joining.letGo()
  }

  private end(reason: TerminationReason, detail: string): void {
    this.links.flushNow()
    this.centers?.flush()
    this.env.end(reason, detail)
  }
}
