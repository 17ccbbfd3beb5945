/**
 * Runs the incarnations of one node, one at a time, and holds what outlives them: handlers, watches, routers,
 * certificates and metadata. When one ends, it starts the next or closes the node, as `node-lifecycle.ts` decides.
 */

import type { Address, Uid, UniqueAddress } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { needsAction } from '../../base/options/default-logger.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { Deferred } from '../../base/time/deferred.js'
import { memoized } from '../../membership/model/memoized.js'
import type {
  ClusterEvent,
  ClusterState,
  DiscoveredNode,
  Member,
  Metadata,
} from '../../membership/model/model.js'
import type { IdentityRules } from '../../membership/model/settings.js'
import { TopicTable } from '../../messaging/dispatch/topics.js'
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import type { ExceptionWarnings } from '../../messaging/exception-warnings.js'
import type { TlsOptions, Transport } from '../../transport/transport.js'
import { DeathWatches } from '../death-watches.js'
import { CounterSums } from '../diagnostics/counter-sums.js'
import { HeartbeatRecorder } from '../diagnostics/heartbeat-recorder.js'
import { NodeCertificates } from '../diagnostics/node-certificates.js'
import type { Closed, ShellEvent } from '../events/events.js'
import type { EventHub } from '../events/hub.js'
import { emitWarnings } from '../events/warnings.js'
import {
  changesLastMembers,
  type LastMembersStore,
  type StoredMember,
  underNodeId,
} from '../founding/last-members.js'
import type { Membership } from '../membership.js'
import { outside } from '../messaging/member-lookup.js'
import { MemberMessaging } from '../messaging/member-messaging.js'
import { type CallerParts, ServiceRouters } from '../messaging/service-routers.js'
import type { ResolvedOptions } from '../options/member-options.js'
import type { MachineFacts } from './driver.js'
import { GracefulExit } from './graceful-exit.js'
import {
  type Ending,
  type Holder,
  Incarnation,
  type IncarnationParts,
  type NodeIdentity,
  type Seeker,
} from './incarnation.js'
import { attemptText, joinAborted } from './join-failure.js'
import { NodeLifecycle } from './node-lifecycle.js'
import type { Rejoin } from './rejoin-policy.js'

/** The dependencies of a node. Tests supply their own clock, machine or codec. */
export interface NodeParts extends IncarnationParts, CallerParts {
  /** The wall clock. Default: the system's. */
  readonly dateMs?: (() => number) | undefined
  readonly alarmDateMs?: (() => number) | undefined
  readonly findSeeds?: FindSeeds | undefined
  /** Called once, between binding and joining. */
  readonly setup?: ((node: Membership) => unknown) | undefined
  /** Creates the uid and transport of the next incarnation. Without it the node never rejoins. */
  readonly again?: ((place: NextPlace) => { readonly uid: Uid; readonly transport: Transport }) | undefined
  readonly lastMembers?: LastMembersStore | undefined
  /** F5 (docs/internals/rules.md): whether the stored members are those of another node. */
  readonly isCopy?: ((stored: readonly StoredMember[]) => boolean) | undefined
}

/** The address, certificates and uid constraints of the next incarnation. */
export interface NextPlace extends Pick<Rejoin, 'above'> {
  /** The previous address. Undefined if it was never bound. */
  readonly address: Address | undefined
  readonly tls: TlsOptions | undefined
}

/**
 * Finds the seeds of each incarnation once it listens. Undefined means the configured seeds; a rejection
 * fails the join. `lookFor` reports members of another cluster of this name that are discovered later.
 */
export type FindSeeds = (
  node: Membership,
  self: UniqueAddress,
  publish: (event: ShellEvent) => void,
  lookFor: (others: readonly Address[], incarnations?: readonly DiscoveredNode[]) => void,
  seeker: Seeker,
) => Promise<readonly Address[] | undefined>

/** How the services of a member, such as units and locks, take part in its lifecycle. */
export interface ServiceHooks {
  /** The nodeIds under which this node's disk was used before. */
  formerNodeIds(): readonly string[]
  /** Called for each incarnation, once its address is known. */
  identityRules(self: UniqueAddress): IdentityRules
  /** Calls `proceed` when a new member knows the state of its cluster, unless `stop` comes first. */
  catchUp(proceed: () => void): void
  /** Why this node cannot run the units that it declares. */
  fault(): string | undefined
  /** How long a leave should wait, so that waiting units can start. */
  leaveDelayMs(): number
  /** Stops all work that requires membership. */
  stop(): void
}

export class Supervisor implements Holder {
  /** Undefined for a member without services. */
  hooks: ServiceHooks | undefined
  /** The latest metadata, which the next incarnation inherits. */
  metadata: Metadata
  readonly topics: TopicTable
  readonly messaging: MemberMessaging
  /** The routers to servers outside the cluster. */
  readonly externalRouters: ServiceRouters
  readonly watches = new DeathWatches((input) => this.#current.submit(input))
  readonly beats: HeartbeatRecorder
  readonly certificates: NodeCertificates
  readonly certificateNote = (address: Address) => this.certificates.monitor?.noteFor(address)
  /** Undefined with a logger. */
  readonly exceptions: ExceptionWarnings | undefined
  readonly exit: GracefulExit
  readonly #options: ResolvedOptions
  readonly #nodeId: string
  readonly #copyOf = stateCopier()
  readonly #parts: NodeParts
  readonly #lifecycle: NodeLifecycle
  readonly #closedCounters = new CounterSums()
  /** Ended incarnations whose counters are not yet in `#closedCounters`. */
  readonly #closing = new Set<Incarnation>()
  /** Settles once: up, refused, timed out, aborted or closed. */
  readonly #admission = new Deferred<void>()
  readonly #closed = new Deferred<Closed>()
  #current: Incarnation
  #isFirst = true
  #isSetUp = false
  /** Resolves when all earlier incarnations have closed and the address is free. */
  #earlierClosed: Promise<unknown> = Promise.resolve()
  #startTimer: { cancel(): void } | undefined
  /** Set while a leave is delayed. */
  #leaveTimer: { cancel(): void } | undefined
  /** The user has closed the node or told it to leave. */
  #isStopRequested = false
  #outcome: Closed | undefined
  #address: Address | undefined
  /** Later incarnations start with these certificates. */
  #tls: TlsOptions | undefined

  /** `node` is the object that the application holds. */
  constructor(
    options: ResolvedOptions,
    identity: NodeIdentity,
    parts: NodeParts,
    readonly node: Membership,
    readonly hub: EventHub,
  ) {
    const { clock, random } = parts
    const { logger } = options
    const state = () => this.sharedState
    this.#options = options
    this.#nodeId = identity.nodeId
    this.#parts = parts
    this.#tls = options.tls
    this.metadata = options.metadata
    this.topics = new TopicTable(options.messaging.handlers, true, options.messaging)
    this.beats = new HeartbeatRecorder(parts.transport)
    this.exceptions = emitWarnings(logger, identity.nodeId, hub, clock, state)
    this.exit = new GracefulExit(this, clock, logger)
    this.externalRouters = new ServiceRouters(options, parts, this)
    this.#lifecycle = new NodeLifecycle(options, {
      clock,
      random,
      store: parts.lastMembers,
      state: () => this.#current.state,
    })
    this.#current = new Incarnation(options, identity, parts, this)
    this.messaging = new MemberMessaging(this.#current.endpoints, identity.uid, state, random, logger)
    this.certificates = new NodeCertificates(options.tls, {
      host: options.advertise.host,
      clock,
      publish: (event) => hub.publish(event),
      transport: () => this.#current.transport,
      endpoints: () => this.endpoints,
      onReplaced: (tls) => {
        this.#tls = tls
        this.externalRouters.setTls(tls)
      },
    })
    hub.on('connectionRejected', (event) => this.certificates.monitor?.noteRejection(event))
    hub.once('listening', () => this.certificates.monitor?.start())
    hub.once('closed', () => this.certificates.monitor?.stop())
    // A rejection before `join` awaits it must not count as unhandled.
    this.#admission.promise.catch(() => {})
  }

  /** Switches to the next incarnation as soon as one ends. */
  get current(): Incarnation {
    return this.#current
  }

  /** The endpoints of the current incarnation, and that of `externalRouters`. */
  get endpoints(): readonly MessagingEndpoint[] {
    return this.#current.endpoints.both.concat(this.externalRouters.endpoint ?? [])
  }

  /** The state for the application, with this node's own copies of the member lists. */
  get state(): ClusterState {
    return this.#copyOf(this.sharedState)
  }

  /** Other nodes of this process may have the same lists. */
  get sharedState(): ClusterState {
    return this.#current.machine.state()
  }

  /** Undefined until the final incarnation has ended. */
  get outcome(): Closed | undefined {
    return this.#outcome
  }

  /** True from up or weakly up until the incarnation ends. */
  get isMember(): boolean {
    return this.#lifecycle.isMember
  }

  get closed(): Promise<Closed> {
    return this.#closed.promise
  }

  /** Resolves once this node is up or weakly up, and has caught up. If the join fails, rejects and closes the node. */
  async join(fallbackReason?: string): Promise<void> {
    const { signal, logger } = this.#options
    const onAbort = () => this.#current.fail(joinAborted(this.#nodeId, signal?.reason))
    whenAborted(signal, onAbort)
    try {
      if (fallbackReason !== undefined)
        logger.warn({ ...this.#current.identity }, `native transport: ${fallbackReason}`)
      if (signal?.aborted === true) onAbort()
      if (this.#parts.lastMembers !== undefined) await this.#restore(this.#parts.lastMembers)
      if (!this.#current.hasEnded) void this.#current.start()
      await this.#admission.promise
    } finally {
      forgetAbort(signal, onAbort)
    }
  }

  /** Closes the node without leaving. */
  end(detail = ''): void {
    this.#isStopRequested = true
    this.#current.end({ reason: 'closed', detail }, 0)
    this.#current.skipLinger()
  }

  /** Leaves gracefully, after `delayMs`. A node that is rejoining ends at once. */
  leave(delayMs = 0): void {
    if (delayMs > 0 && this.isMember) {
      this.#leaveTimer ??= this.#parts.clock.schedule(delayMs, () => this.leave())
      return
    }
    this.#leaveTimer?.cancel()
    this.#leaveTimer = undefined
    this.#isStopRequested = true
    if (this.#lifecycle.hasJoined && !this.isMember)
      this.#current.retreat({ reason: 'left', detail: 'while rejoining' })
    else this.#current.submit({ type: 'leave', uid: this.#current.identity.uid })
  }

  /** Ends a node that is not up, without waiting for the members. */
  abandonJoin(): void {
    this.#isStopRequested = true
    if (!this.#current.hasEnded) this.#current.retreat({ reason: 'left', detail: 'before it was up' })
  }

  /** Whether a connection to this member or instance can be expected to open. */
  isReachable(uid: Uid): boolean {
    if (this.externalRouters.isLinked(uid)) return true
    return this.sharedState.members.some((one) => one.uid === uid && one.reachability !== 'unreachable')
  }

  /** Summed over all incarnations. */
  counters(): Readonly<Record<string, number>> {
    const closing = new CounterSums()
    for (const last of this.#closing) closing.add(last.counters())
    closing.add(this.externalRouters.endpoint?.allCounters() ?? {})
    return this.#closedCounters.with(closing.with(this.#current.counters()))
  }

  throwIfClosed(): void {
    if (this.#outcome !== undefined) throw this.#closedError()
  }

  /** Also throws while the node is rejoining, until a cluster has admitted it. */
  throwUnlessInCluster(): void {
    this.throwIfClosed()
    if (!this.#current.isInside) throw outside()
  }

  async #restore(store: LastMembersStore): Promise<void> {
    try {
      const stored = await store.read()
      if (this.#parts.isCopy?.(stored) !== true)
        return this.#lifecycle.memory.restore(
          underNodeId(stored, this.#nodeId, this.hooks?.formerNodeIds() ?? []),
        )
      needsAction(this.#options.logger, 'SKEIN_COPIED_DISK').warn(
        { nodeId: this.#nodeId },
        'the stored members belong to another node, and this node is its own only seed, so it starts a separate cluster. To join them, list one of them as a seed',
      )
    } catch (err) {
      this.#options.logger.warn(
        { err },
        'the members of the last cluster cannot be read; only the seeds are asked',
      )
    }
  }

  // What an incarnation calls. See `Holder`.

  get isNew(): boolean {
    return !this.#lifecycle.hasJoined
  }

  takeSetup(): (() => unknown) | undefined {
    const setup = this.#isSetUp ? undefined : this.#parts.setup
    this.#isSetUp = true
    return setup && (() => setup(this.node))
  }

  factsOf(self: UniqueAddress): MachineFacts {
    return { ...this.hooks?.identityRules(self), metadata: this.metadata, ...this.#lifecycle.inherited }
  }

  findSeeds(self: UniqueAddress, seeker: Seeker): ReturnType<FindSeeds> | undefined {
    return this.#parts.findSeeds?.(
      this.node,
      self,
      (event) => this.hub.publish(event),
      // An existing member treats `join` as a request to contact those addresses.
      (seeds, incarnations) => this.#current.submit({ type: 'join', seeds, incarnations }),
      seeker,
    )
  }

  noted(event: ClusterEvent): void {
    this.messaging.onClusterEvent(event)
    if (event.type === 'terminated') this.watches.fired(event.node, event.cause)
    if (changesLastMembers(event)) this.#lifecycle.membersChanged(event)
  }

  finishWork(): Promise<void> {
    return this.exit.runSequence()
  }

  entered(): void {
    this.#lifecycle.entered()
    if (this.hooks === undefined) this.#completeJoin()
    else this.hooks.catchUp(() => this.#completeJoin())
  }

  #completeJoin(): void {
    this.#admission.resolve()
    if (this.#isFirst) return
    this.hub.publish({ type: 'rejoined', self: this.state.self })
    const { members } = this.state
    for (const node of this.watches.restoreAfterRejoin(members))
      this.hub.publish({ type: 'terminated', node, cause: 'downed' })
  }

  ended(ending: Ending): void {
    this.exit.cancelSequence()
    this.messaging.stop()
    this.hooks?.stop()
    this.#address = this.#current.address ?? this.#address
    const rejoin = this.#lifecycle.ended(ending, !this.#isStopRequested && this.#parts.again !== undefined)
    if (rejoin === undefined) this.#finish(ending)
    else this.#rejoin(ending, rejoin)
    // A node that was told to leave must not join another cluster first.
    if (rejoin !== undefined && this.#leaveTimer !== undefined) this.leave()
  }

  /** The next incarnation becomes current at once, and starts when the previous one has freed the address. */
  #rejoin(ending: Ending, { delayMs, firstSeeds: _, ...uidConstraints }: Rejoin): void {
    const last = this.#current
    const place = { ...uidConstraints, address: this.#address, tls: this.#tls }
    const { uid, transport } = this.#parts.again!(place)
    const identity = { nodeId: this.#nodeId, uid }
    const next = new Incarnation(this.#options, identity, { ...this.#parts, transport }, this, this.#address)
    this.#closing.add(last)
    this.#current = next
    this.#isFirst = false
    this.messaging.moveTo(next.endpoints, uid)
    this.beats.moveTo(transport)
    const { reason, detail: givenDetail, error } = ending
    const detail = givenDetail === '' && error !== undefined ? attemptText(error) : givenDetail
    this.hub.publish({ type: 'rejoining', reason, detail, uid, delayMs })
    this.hub.switchIncarnation(uid, this.state)
    const ended = last.closed.then(() => {
      this.#closing.delete(last)
      this.#closedCounters.add(last.counters())
    })
    // Discard the results, which would otherwise nest one level deeper with each rejoin.
    this.#earlierClosed = Promise.all([this.#earlierClosed, ended]).then(() => {})
    void this.#earlierClosed.then(() => {
      if (next.hasEnded) return
      this.#startTimer = this.#parts.clock.schedule(delayMs, () => void next.start())
    })
  }

  #finish({ reason, detail: givenDetail, error }: Ending): void {
    const detail =
      reason === 'downed' ? `${givenDetail}; restart it to join as a new incarnation` : givenDetail
    this.#outcome = this.exit.outcomeOf({ reason, detail })
    this.#startTimer?.cancel()
    this.#leaveTimer?.cancel()
    // Has no effect if the join has completed.
    this.#admission.reject(error ?? this.#closedError())
    void this.#close(this.#outcome)
  }

  async #close(closed: Closed): Promise<void> {
    const { lastMembers } = this.#parts
    await Promise.all([
      this.#earlierClosed,
      this.#current.closed,
      this.externalRouters.close(),
      lastMembers?.settled?.(),
    ])
    this.hub.publish({ type: 'closed', ...closed })
    this.hub.end()
    this.watches.close()
    this.#closed.resolve(closed)
  }

  #closedError(): SkeinError {
    const { reason, detail } = this.#outcome ?? { reason: 'closed', detail: '' }
    const why = detail === '' ? reason : `${reason}, ${detail}`
    return new SkeinError('ERR_SKEIN_CLOSED', `node ${this.#nodeId} is closed (${why}); nothing changed`)
  }
}

// The nodes of one process share their member lists. A program may sort a list in place, so it gets copies, and
// only skein's own code reads the shared ones.

/** Returns the copier of one node. A copy keeps its identity for as long as its original does. */
function stateCopier(): (shared: ClusterState) => ClusterState {
  const copyOf = memoized((members: readonly Member[]) => members.slice())
  return memoized((shared) => ({
    ...shared,
    members: copyOf(shared.members),
    unreachable: copyOf(shared.unreachable),
    stalled: copyOf(shared.stalled),
  }))
}
