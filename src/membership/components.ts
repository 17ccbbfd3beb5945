/**
 * Creates the components of one machine and wires them together. They share a `Context`, and receive their
 * other dependencies as constructor arguments. A component whose timers trigger rules, or must discount
 * local pauses, is added to the registry.
 */
import type { Uid } from '../base/address.js'
import { Commands } from './commands.js'
import { Context } from './context/context.js'
import { EpochAcks } from './convergence/epoch-acks.js'
import { Epochs } from './convergence/epochs.js'
import { LeaderActions } from './convergence/leader-actions.js'
import { TombstonePruning } from './convergence/tombstone-pruning.js'
import { DataCenters } from './data-centers/data-centers.js'
import { DowningDriver } from './downing/driver.js'
import { SelfFence } from './fencing/self-fence.js'
import { FormationTracker } from './founding/formation-facts.js'
import { Broadcasts } from './gossip/broadcasts.js'
import { GossipLinks } from './gossip/gossip-links.js'
import { Admission } from './join/admission.js'
import { InitialMembers } from './join/initial-members.js'
import { Joining } from './join/joining.js'
import { DeathWatch } from './leave/death-watch.js'
import { DownRequests } from './leave/down-requests.js'
import { ExitConfirmations } from './leave/exit-confirmations.js'
import { LastContacts } from './leave/last-contacts.js'
import { Leaving } from './leave/leaving.js'
import { RestartDetection } from './leave/restart-detection.js'
import { SelfQuarantine } from './leave/self-quarantine.js'
import { SystemMessages } from './leave/system-messages.js'
import { ClusterMerge } from './merge/cluster-merge.js'
import { StaleYield } from './merge/stale-yield.js'
import type { Notice, TerminationReason } from './model/model.js'
import type { MachineSettings } from './model/settings.js'
import { LostPromotions } from './quorum/lost-promotions.js'
import { DirectProbes } from './reachability/direct-probes.js'
import { LocalSuspicions } from './reachability/local-suspicions.js'
import { PartitionBatching } from './reachability/partition-batching.js'
import { Quarantine } from './reachability/quarantine.js'
import { RollCall } from './reachability/roll-call.js'
import { StaleObservers } from './reachability/stale-observers.js'
import { SuspicionDebounce } from './reachability/suspicion-debounce.js'
import { VerdictCache } from './reachability/verdict-cache.js'
import { RuleScheduler } from './rule-scheduler.js'
import { PublishedView } from './view/published-view.js'

export class Components {
  readonly formation: FormationTracker
  readonly registry = new ComponentRegistry()
  readonly context: Context
  readonly links: GossipLinks
  readonly quarantine: Quarantine
  readonly localSuspicions: LocalSuspicions
  readonly rollCall: RollCall
  readonly staleObservers: StaleObservers
  readonly verdictCache: VerdictCache
  readonly directProbes: DirectProbes
  readonly partitionBatching: PartitionBatching
  readonly acks: EpochAcks
  readonly epochs: Epochs
  readonly joining: Joining
  readonly admission: Admission
  readonly clusterMerge: ClusterMerge
  readonly leaderActions: LeaderActions
  readonly pruning: TombstonePruning
  readonly downing: DowningDriver
  readonly system: SystemMessages
  readonly deathWatch: DeathWatch
  readonly downRequests: DownRequests
  readonly broadcasts: Broadcasts
  readonly fence: SelfFence
  readonly leaving: Leaving
  readonly exitConfirmations: ExitConfirmations
  readonly lostPromotions: LostPromotions
  readonly staleYield: StaleYield
  readonly lastContacts: LastContacts
  readonly restarts: RestartDetection
  readonly initialMembers: InitialMembers
  readonly view: PublishedView
  readonly commands: Commands
  readonly scheduler: RuleScheduler
  readonly centers: DataCenters | undefined
  readonly selfQuarantine: SelfQuarantine

  constructor(settings: MachineSettings) {
    this.context = new Context(settings)
    const { context, registry } = this
    const isResponsive = (uid: Uid) => this.localSuspicions.isResponsive(uid)
    this.links = new GossipLinks(context, (to) => this.clusterMerge.sendCard(to), isResponsive)
    this.quarantine = registry.add(new Quarantine(context))
    this.staleObservers = registry.add(new StaleObservers(context))
    const isLinked = (uid: Uid) => this.links.peer(uid) !== undefined
    this.rollCall = registry.add(this.makeRollCall())
    const follows = (uid: Uid) => this.links.follows(uid)
    this.localSuspicions = registry.add(new LocalSuspicions(context, this.quarantine, this.rollCall, follows))
    this.verdictCache = registry.add(new VerdictCache(context, this.rollCall, this.staleObservers))
    this.directProbes = registry.add(new DirectProbes(context, this.rollCall))
    this.partitionBatching = registry.add(
      new PartitionBatching(context, this.rollCall, () => this.downing.stableSinceMs),
    )
    this.acks = new EpochAcks(context, this.links)
    this.scheduler = new RuleScheduler(
      context,
      () => this.acks.version,
      new SuspicionDebounce(context, this.partitionBatching),
    )
    this.epochs = registry.add(new Epochs(context, this.acks))
    this.formation = registry.add(new FormationTracker(context, () => this.clusterMerge.anyContact()))
    this.joining = registry.add(new Joining(context, this.formation))
    const isFenced = () => this.fence.isChecking
    this.clusterMerge = registry.add(
      new ClusterMerge(context, () => this.epochs.leader(), isFenced, this.links, this.formation),
    )
    this.admission = registry.add(this.makeAdmission())
    this.leaderActions = registry.add(new LeaderActions(context, this.epochs, () => this.rollCall.timedOut()))
    this.pruning = registry.add(new TombstonePruning(context, this.epochs))
    this.downing = registry.add(new DowningDriver(context, this.epochs, isFenced))
    const deliver = this.receiveNotice.bind(this)
    this.system = registry.add(new SystemMessages(context, this.quarantine, { isLinked, deliver }))
    this.downRequests = registry.add(
      new DownRequests(context, this.quarantine, this.rollCall, this.downing.timing),
    )
    this.deathWatch = registry.add(this.makeDeathWatch())
    this.broadcasts = registry.add(new Broadcasts(context))
    this.fence = registry.add(new SelfFence(context, this.links, this.rollCall))
    this.leaving = registry.add(new Leaving(context, this.links))
    this.exitConfirmations = registry.add(new ExitConfirmations(context))
    this.lostPromotions = new LostPromotions(context.state, context.voters.rules)
    this.staleYield = new StaleYield(context.state)
    this.lastContacts = registry.add(new LastContacts(context, (uid) => this.localSuspicions.hasHeard(uid)))
    this.restarts = registry.add(this.makeRestartDetection())
    this.initialMembers = registry.add(new InitialMembers(context, this.epochs))
    this.view = new PublishedView(
      context,
      this.epochs,
      this.quarantine,
      this.fence,
      this.clusterMerge,
      () => this.rollCall.isOpen() || this.staleObservers.isPartitionHealing(),
      (uid) => this.downRequests.extraMarginMs(uid),
    )
    this.commands = new Commands(
      context,
      this.broadcasts,
      this.deathWatch,
      this.quarantine,
      this.joining,
      this.leaving,
      this.system,
      this.formation,
    )
    this.selfQuarantine = new SelfQuarantine(context, this.joining, this.clusterMerge, this.end.bind(this))
    this.centers = this.makeCenters(settings.site?.dataCenter)
  }

  /** Tells every component that tracks links about a closed one. */
  linkDown(uid: Uid, session: number): void {
    this.links.down(uid, session)
    this.epochs.lost(uid)
    this.joining.linkDown(uid)
    this.admission.linkDown(uid)
    this.restarts.linkDown(uid)
    this.clusterMerge.linkDown(uid)
  }

  /** Terminates this incarnation, after sending its pending gossip. */
  end(reason: TerminationReason, detail: string): void {
    this.links.flushNow()
    this.centers?.flush()
    this.context.end(reason, detail)
  }

  private makeRollCall(): RollCall {
    return new RollCall(this.context, {
      isLinked: (uid) => this.links.peer(uid) !== undefined,
      silentPeers: () => this.localSuspicions.silentPeers(),
      answerIsSlow: (uid) => this.links.gossipPeers.graft(uid),
      staleObservers: this.staleObservers,
    })
  }

  private makeAdmission(): Admission {
    const { context } = this
    return new Admission(context, {
      evidenceFor: (peer) => this.clusterMerge.identity.evidenceFor(peer),
      names: () => this.joining.nackContent(),
      isLooking: () => this.fence.isSearching,
      seesGone: (uid) => this.localSuspicions.seesGone(uid),
      isLeftOver: () =>
        this.clusterMerge.isLeftOver && !context.voters.hasQuorum((uid) => uid === context.self),
      mayBeCleared: (uid) => this.staleObservers.mayBeCleared(uid),
      hears: (uid) =>
        this.localSuspicions.isWatching(uid) && this.localSuspicions.suspicionOf(uid) === undefined,
    })
  }

  private makeDeathWatch(): DeathWatch {
    return new DeathWatch(this.context, {
      send: (node, notice) => this.system.send(node, notice),
      failed: ({ uid }, failAfterMs) => this.downRequests.add(uid, failAfterMs),
    })
  }

  private makeRestartDetection(): RestartDetection {
    const { context } = this
    return new RestartDetection(
      context,
      (uid) => this.localSuspicions.isWatching(uid),
      () => this.admission.waiting().map(({ peer }) => peer),
      this.lastContacts,
    )
  }

  private makeCenters(name: string | undefined): DataCenters | undefined {
    if (name === undefined) return undefined
    const ports = { forget: this.linkDown.bind(this), isLeader: () => this.epochs.isLeader }
    return this.registry.add(new DataCenters(this.context, name, ports))
  }

  /** Handles a system notice from a member. Each is delivered once. */
  private receiveNotice(from: Uid, notice: Notice): void {
    const { state, self } = this.context
    if (notice === 'down') state.changeMember(self, { status: 'down', downReason: 'operator' })
    else if (notice === 'leave') state.changeMember(self, { status: 'leaving' })
    else this.deathWatch.receive(from, notice)
  }
}

/** Both hooks are optional. `constructor` is listed so that TypeScript accepts a class that has neither. */
interface Component {
  readonly constructor: unknown
  /** Returns when the component next needs the rules to be evaluated, or undefined if it has no timer. */
  nextDeadline?(): number | undefined
  /**
   * This process was paused, or its timer late, for `gapMs`. Extend timeouts, so that no peer is blamed for
   * it.
   */
  discountPause?(gapMs: number): void
}

/**
 * The registry of a machine's components that have timers. It combines their deadlines and tells all of them
 * about local pauses.
 */
class ComponentRegistry {
  private readonly all: Component[] = []
  /** Bound in advance: a megamorphic method lookup costs more than most of these methods. */
  private readonly deadlines: (() => number | undefined)[] = []

  add<T extends Component>(component: T): T {
    this.all.push(component)
    if (component.nextDeadline !== undefined) this.deadlines.push(component.nextDeadline.bind(component))
    return component
  }

  nextDeadline(): number | undefined {
    let deadline: number | undefined
    for (const next of this.deadlines) {
      const at = next()
      if (at !== undefined && (deadline === undefined || at < deadline)) deadline = at
    }
    return deadline
  }

  discountPause(gapMs: number): void {
    for (const component of this.all) component.discountPause?.(gapMs)
  }
}
