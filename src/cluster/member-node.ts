/**
 * Implements `Membership`. It owns what survives a rejoin (listeners, handlers, watches and exit tasks), and
 * shares that with each incarnation through `SupervisedNode`. See `lifecycle/supervisor.ts`.
 */

import { type InspectOptions, inspect } from 'node:util'
import { formatAddress, type UniqueAddress } from '../base/address.js'
import { SkeinError } from '../base/errors.js'
import {
  AWAIT_IT,
  isEventArgument,
  listenerMethod,
  notOptions,
  refuseOptions,
} from '../base/options/argument.js'
import { integer } from '../base/options/checks.js'
import { DefaultLogger } from '../base/options/default-logger.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { decideAll } from '../membership/downing/decide-all.js'
import { formationFacts } from '../membership/founding/formation-facts.js'
import type { ClusterState, Member, Metadata } from '../membership/model/model.js'
import type { IdentityRules } from '../membership/model/settings.js'
import type { Answers, RequestAllOptions } from '../messaging/broadcast/answers.js'
import type { Payload } from '../messaging/bytes.js'
import { callTimeout } from '../messaging/check-options.js'
import { typeOf } from '../messaging/codecs/message-type.js'
import { TopicTable } from '../messaging/dispatch/topics.js'
import { ExceptionWarnings } from '../messaging/exception-warnings.js'
import type { RouterTarget } from '../messaging/instances/targets.js'
import type { AnyTopic } from '../messaging/messenger.js'
import { INSTANCES } from '../messaging/observed/observed-transport.js'
import type { PeerLink } from '../messaging/peers/peer-link.js'
import { type Registration, registered } from '../messaging/registration.js'
import type { Router } from '../messaging/routing/router.js'
import type { RoleRouterOptions, RouterOptions } from '../messaging/routing/router-options.js'
import { drainOnShutdown, unanswered } from '../messaging/shutdown/request-drain.js'
import { ShutdownSequence } from '../messaging/shutdown/shutdown-sequence.js'
import { holdingTurn } from '../messaging/turns/running-turn.js'
import type { CertificateOptions, DataLane, PeerStatus } from '../transport/transport.js'
import { checkGivenUp } from './check-go-on-without.js'
import { serveView } from './client-views.js'
import { DeathWatches, type DeathWatchHandle, type WatchOptions } from './death-watches.js'
import type { DetectionReport } from './detection/report.js'
import type { AuthorityFacts } from './diagnostics/authority-facts.js'
import { assignCounters } from './diagnostics/counter-sums.js'
import type { EntityLoad } from './diagnostics/entity-load.js'
import { type ClusterExplanation, explanationOf } from './diagnostics/explanation.js'
import { type Health, HealthWatch } from './diagnostics/health.js'
import { HeartbeatRecorder } from './diagnostics/heartbeat-recorder.js'
import { explainLanes } from './diagnostics/lane-facts.js'
import { NodeCertificates } from './diagnostics/node-certificates.js'
import type { Ownership, OwnershipOptions } from './diagnostics/ownership.js'
import type { UnitFault } from './diagnostics/unit-faults.js'
import type { WorkWaits } from './diagnostics/work-waits.js'
import type { EntityOperator, NamingOperator, StoredName } from './entity-operator.js'
import type { Closed } from './events/events.js'
import { EventHub } from './events/hub.js'
import { leaveChannel } from './events/tracing.js'
import { emitWarnings, warnOfExceptions } from './events/warnings.js'
import { Removals } from './lifecycle/graceful-exit.js'
import type { Incarnation, NodeIdentity } from './lifecycle/incarnation.js'
import { type NodeParts, type SupervisedNode, Supervisor } from './lifecycle/supervisor.js'
import { RUNTIME_LIMITS } from './limits.js'
import type { Membership } from './membership.js'
import { broadcastsFull, checkBroadcast } from './messaging/gossip-broadcast.js'
import { findMember, type NodeReference, outside } from './messaging/member-lookup.js'
import { MemberMessaging } from './messaging/member-messaging.js'
import { isServiceTarget } from './messaging/service-targets.js'
import { SharedStateCluster } from './node-runtime.js'
import type { Operator } from './operator.js'
import { metadata as metadataCheck } from './options/checks.js'
import type { ResolvedOptions } from './options/member-options.js'
import type { LeaveOptions, SendToAllOptions, ShutdownOptions } from './options/method-options.js'
import { METHOD_CHECKS } from './options/method-options.js'
import type { NodeRuntime } from './service-runtime.js'
import { NodeEvents } from './subscriptions.js'
import { blockersText } from './text/events.js'

const failAfterCheck = integer(1000, 3_600_000)

export class MemberNode extends NodeEvents implements Membership {
  readonly operator: Operator = {
    troubles: () => this.#incarnation.machine.troubles(this.#parts.clock.nowMs()),
    authority: () => this.authorityFacts(),
    waits: () => this.workWaits(),
    faults: () => this.unitFaults(),
    ownership: async (options = {}) => {
      this.refuseIfEnded()
      return this.queryOwnership(options)
    },
    calls: () => this.#messaging.callReport(this.#parts.clock.nowMs(), this.#supervisor.services.avoided()),
    measureCalls: () => this.#messaging.meter.start(this.#parts.clock),
    entities: (name) => this.entityOperator(name),
    entityLoads: () => this.entityLoads(),
    ...({ storedNames: () => this.storedNames() } satisfies NamingOperator),
    whatIf: () => decideAll(this.#incarnation.machine.downingObservation(), this.#options.downing),
    recordBeats: (listener) => {
      this.refuseIfEnded()
      return this.#heartbeatRecorder.listen(listener)
    },
  }
  readonly [INSTANCES] = () => this.#supervisor.services.instances()
  readonly #options: ResolvedOptions
  readonly #parts: NodeParts
  readonly #hub: EventHub
  readonly #heartbeatRecorder: HeartbeatRecorder
  readonly #messaging: MemberMessaging
  readonly #watches = new DeathWatches((input) => this.#incarnation.submit(input))
  readonly #shutdown: ShutdownSequence
  /** Undefined with a logger. */
  readonly #exceptions: ExceptionWarnings | undefined
  /** When `shutdown()` closes the node at the latest. */
  #closeAtMs: number | undefined
  /** The shutdown sequence of this incarnation, once it has begun. */
  #finishing: Promise<void> | undefined
  #leaveByMs = 0
  readonly #removals: Removals
  readonly #supervisor: Supervisor
  readonly #health: HealthWatch
  readonly #certificates: NodeCertificates
  #isSetUp = false
  /** The latest metadata, which the next incarnation inherits. */
  #metadata: Metadata

  constructor(options: ResolvedOptions, identity: NodeIdentity, parts: NodeParts) {
    const hub = new EventHub({ cluster: options.name, ...identity, logger: options.logger }, parts.clock)
    super(hub, parts.clock)
    this.#options = options
    this.#parts = parts
    this.#metadata = options.metadata
    const { clock, random, transport } = parts
    const { logger } = options
    this.#hub = hub
    this.#heartbeatRecorder = new HeartbeatRecorder(transport)
    const topics = new TopicTable(options.messaging.handlers, true, options.messaging)
    const warns = logger instanceof DefaultLogger && logger.events !== 'none'
    this.#exceptions = warns ? new ExceptionWarnings(identity.nodeId) : undefined
    if (this.#exceptions !== undefined) warnOfExceptions(hub, this.#exceptions)
    this.#shutdown = new ShutdownSequence(clock, logger, topics.running, (error) =>
      this.#exceptions?.warn('a beforeExit task', error),
    )
    drainOnShutdown(this.#shutdown, {
      clock,
      logger,
      isReachable: (uid) => this.#supervisor.isReachable(uid),
      endpoints: () => this.#supervisor.endpoints,
    })
    const state = () => this.#supervisor.sharedState
    this.#removals = new Removals(this.#hub, clock, state)
    this.#health = new HealthWatch(this.#hub, () => this.#incarnation.machine.stayingVoters?.())
    this.#supervisor = new Supervisor(options, identity, parts, this.#supervisedNode(topics))
    this.#messaging = new MemberMessaging(this.#incarnation.endpoints, identity.uid, state, random, logger)
    this.serve(
      topics,
      (to) => this.#linkTo(to),
      (to, isStream) => {
        this.refuseIfEnded()
        return this.#messaging.systemLinkTo(to, isStream)
      },
    )
    serveView(this)
    if (warns) emitWarnings(logger, identity.nodeId, hub, clock, state)
    this.#certificates = new NodeCertificates(options.tls, {
      host: options.advertise.host,
      clock,
      publish: (event) => hub.publish(event),
      transport: () => this.#incarnation.transport,
      endpoints: () => this.#supervisor.endpoints,
      onReplaced: (tls) => this.#supervisor.noteTls(tls),
    })
    hub.on('connectionRejected', (event) => this.#certificates.monitor?.noteRejection(event))
    hub.once('listening', () => this.#certificates.monitor?.start())
    hub.once('closed', () => this.#certificates.monitor?.stop())
  }

  /** Resolves once this node is up or weakly up. If the join fails, closes the node and rejects. */
  async join(fallbackReason?: string): Promise<void> {
    try {
      await this.#supervisor.join(fallbackReason)
    } catch (error) {
      await this.closed
      throw error
    }
    // Let the application register its handlers before early messages are rejected.
    this.topics.startup.begin(this.#parts.clock)
    this.#parts.defer(() => this.topics.settle())
    if (fallbackReason === undefined) return
    // Defer by one task, so that a listener added right after the join receives the event.
    setImmediate(() => {
      this.#hub.publish({ type: 'transportFallback', from: 'native', to: 'net', reason: fallbackReason })
    })
  }

  get self(): Member {
    return this.#incarnation.machine.self()
  }

  get state(): ClusterState {
    return this.#supervisor.state
  }

  get members(): readonly Member[] {
    return this.state.members
  }

  /** The current incarnation. */
  get #incarnation(): Incarnation {
    return this.#supervisor.current
  }

  health(): Health {
    const state = this.#supervisor.ending === undefined ? this.state : undefined
    const { monitor } = this.#certificates
    const health = this.#health.of(state, monitor?.expiry ?? this.workFault())
    return { ...health, ...(monitor && { certificateExpiresAt: monitor.expiresAt }) }
  }

  /** Identifies the node in logs, without internal state or secrets. */
  toJSON(): Readonly<Record<string, string | number | readonly string[]>> {
    const { address, identity } = this.#incarnation
    const who = { cluster: this.#options.name, ...identity, roles: this.#options.roles }
    if (address === undefined) return { ...who, status: this.#supervisor.ending ? 'closed' : 'joining' }
    const { self, members } = this.state
    const status = this.#supervisor.ending === undefined ? self.status : 'closed'
    return { ...who, address: formatAddress(address), status, members: members.length }
  }

  [inspect.custom](_depth: number, options: InspectOptions): string {
    return `Cluster ${inspect(this.toJSON(), options)}`
  }

  explain(): ClusterExplanation {
    const facts = this.#incarnation.machine.explain(this.#parts.clock.nowMs())
    const lanes = explainLanes(this.peers())
    return { ...explanationOf(facts), detection: this.detection(), ...(lanes && { lanes }) }
  }

  detection(): DetectionReport {
    return this.#incarnation.detection.report()
  }

  /** Equals `detection().set.silenceMs`, without the cost of a report. */
  protected silenceMs(): number {
    return this.#incarnation.detection.silenceMs
  }

  /** A member without services has no lease. */
  protected authorityFacts(): AuthorityFacts | undefined {
    return undefined
  }

  /** Why this node cannot run the units that it declares. */
  protected workFault(): string | undefined {
    return undefined
  }

  protected entityOperator(name: string): EntityOperator {
    throw new InvalidOptionError('name', name, 'a sharded type, but this member has no services')
  }

  protected async storedNames(): Promise<readonly StoredName[]> {
    throw new InvalidOptionError('action', 'names', 'a member that has services')
  }

  protected unitFaults(): readonly UnitFault[] {
    return []
  }

  protected entityLoads(): readonly EntityLoad[] {
    return []
  }

  protected workWaits(): WorkWaits {
    return { listed: [], omitted: 0 }
  }

  /** A member without services has no units or locks. */
  protected async queryOwnership(_options: OwnershipOptions): Promise<Ownership> {
    return { units: [], locks: [], unanswered: 0, isTruncated: false }
  }

  get closed(): Promise<Closed> {
    return this.#supervisor.closed
  }

  down(node: NodeReference, extra?: unknown): void {
    refuseOptions(extra)
    this.refuseIfEnded()
    const { uid } = findMember(this.state.members, node)
    this.#incarnation.submit({ type: 'down', uid })
  }

  goOnWithout(nodes: readonly NodeReference[]): void {
    this.refuseIfEnded()
    checkGivenUp(this.state, nodes, 'nodes')
    this.#incarnation.submit({ type: 'goOnWithout' })
  }

  found(): boolean {
    return this.#incarnation.found()
  }

  /** An arrow function, so that it serves as a listener. */
  readonly leave = async (first?: NodeReference | LeaveOptions, second: LeaveOptions = {}): Promise<void> => {
    if (isEventArgument(first) && !this.state.members.some(({ nodeId }) => nodeId === first))
      return this.leave()
    // A falsy value may stand for a member that was not found, so it must not make this node leave.
    if (first === null || !['undefined', 'string', 'object'].includes(typeof first))
      throw notOptions(first, ['timeoutMs'], AWAIT_IT)
    const hasNodeArgument =
      typeof first === 'string' || (first !== undefined && ('uid' in first || 'host' in first))
    const options = METHOD_CHECKS.leave(hasNodeArgument ? second : first)
    const timeoutMs = callTimeout(options.timeoutMs ?? RUNTIME_LIMITS.leaveTimeoutMs, 'timeoutMs')
    if (this.#supervisor.ending !== undefined && !hasNodeArgument) return this.#awaitOwnRemoval(timeoutMs)
    this.refuseIfEnded()
    const subject = hasNodeArgument ? findMember(this.state.members, first) : this.self
    if (subject.uid === this.self.uid) this.#leaveByMs = this.#parts.clock.nowMs() + (options.timeoutMs ?? 0)
    const leave = () => {
      if (subject.uid === this.#incarnation.identity.uid) return this.#leaveItself(timeoutMs)
      const removed = this.#removals.of(subject, timeoutMs)
      this.#incarnation.submit({ type: 'leave', uid: subject.uid })
      return removed
    }
    return leaveChannel.tracePromise(leave, {
      cluster: this.#options.name,
      ...this.#incarnation.identity,
      member: subject,
    })
  }

  readonly close: () => Promise<void> = listenerMethod('close', [], async () => {
    this.#supervisor.end()
    await this.closed
  })

  /** It can be passed directly to `process.on`. */
  readonly shutdown = listenerMethod(
    'shutdown',
    ['timeoutMs'],
    (options: ShutdownOptions): Promise<Closed> => {
      const timeoutMs = callTimeout(options.timeoutMs ?? RUNTIME_LIMITS.shutdownTimeoutMs, 'timeoutMs')
      this.#closeAtMs = Math.min(
        this.#closeAtMs ?? Number.POSITIVE_INFINITY,
        this.#parts.clock.nowMs() + timeoutMs,
      )
      if (timeoutMs === 0) this.#supervisor.end()
      else if (!this.#supervisor.isMember) this.#supervisor.retreat()
      else this.#leaveAndClose(timeoutMs)
      return this.closed
    },
  )

  async [Symbol.asyncDispose](): Promise<void> {
    await this.shutdown()
  }

  quarantine(node: NodeReference): void {
    const { uid } = this.#otherMember(node, 'use leave() or close() to stop this node')
    this.#incarnation.submit({ type: 'quarantine', uid })
  }

  watch(node: NodeReference, options: WatchOptions = {}): DeathWatchHandle {
    const member = this.#otherMember(node, 'use `closed` to watch this node')
    options = METHOD_CHECKS.watch(options)
    const { failAfterMs } = options
    if (failAfterMs !== undefined) failAfterCheck(failAfterMs, 'failAfterMs')
    return this.#watches.open(member, failAfterMs)
  }

  setMetadata(metadata: Readonly<Record<string, string>>): void {
    this.refuseIfEnded()
    this.#metadata = metadataCheck(metadata, 'metadata')
    this.#incarnation.submit({ type: 'setMetadata', metadata: this.#metadata })
  }

  broadcast(name: string, payload: Payload, extra?: unknown): void {
    refuseOptions(extra)
    this.#requireInCluster()
    const bytes = typeof payload === 'string' ? Buffer.from(payload) : payload
    checkBroadcast(name, bytes)
    const roomInMs = this.#incarnation.machine.broadcastRoomInMs(this.#parts.clock.nowMs())
    if (roomInMs > 0) throw broadcastsFull(roomInMs)
    const turn = holdingTurn()
    if (turn === undefined) return this.#incarnation.submit({ type: 'broadcast', name, bytes })
    const copy = new Uint8Array(bytes)
    turn.hold({ to: undefined, topic: name, bytes: copy.length, send: () => this.broadcast(name, copy) })
  }

  prepareShutdown(): void {
    this.#requireInCluster()
    this.#incarnation.submit({ type: 'prepareShutdown' })
  }

  beforeExit(task: () => unknown, extra?: unknown): Registration {
    refuseOptions(extra)
    this.refuseIfEnded()
    return registered(() => this.#shutdown.add('userTasks', () => task()))
  }

  sendToAll(topic: AnyTopic, value: unknown, options: SendToAllOptions = {}): number {
    this.refuseIfEnded()
    options = METHOD_CHECKS.sendToAll(options)
    if (typeof topic === 'string') return this.#messaging.sendToAll(topic, value as Payload, options)
    const type = typeOf(topic)
    return this.#messaging.sendToAll(type.topic, type.input.encode(value), options)
  }

  requestAll<Out>(topic: AnyTopic, value: unknown, options: RequestAllOptions = {}): Answers<Out> {
    this.#requireInCluster()
    return this.#messaging.requestAll(topic, value, options) as Answers<Out>
  }

  router(role?: string | RoleRouterOptions | RouterTarget, options: RouterOptions = {}): Router {
    this.refuseIfEnded()
    if (isServiceTarget(role, () => [this.self, ...this.members]))
      return this.#supervisor.services.create(role, options)
    return this.#messaging.router(role, options)
  }

  setTls(tls: CertificateOptions): void {
    this.#certificates.replace(tls)
  }

  peers(): readonly PeerStatus[] {
    return this.#incarnation.peers()
  }

  queuedBytes(): Readonly<Record<'control' | DataLane | 'system', number>> {
    const control = this.peers().reduce((sum, { outboxBytes }) => sum + outboxBytes, 0)
    return { control, ...this.#incarnation.endpoints.queuedBytes(this.#supervisor.services.endpoint) }
  }

  counters(): Readonly<Record<string, number>> {
    const { joinMs } = this.#incarnation
    return assignCounters(this.#supervisor.counters(), this.#hub.counters(), { joinMs })
  }

  /** Returns the interface through which services use this node. */
  protected runtime(): NodeRuntime {
    const { clock, random, dateMs = Date.now, alarmDateMs } = this.#parts
    return {
      cluster: new SharedStateCluster(this, this.#supervisor),
      shutdown: this.#shutdown,
      reach: this.#messaging,
      meter: this.#messaging.meter,
      routing: this.#messaging.routing,
      flow: this.topics.flow,
      clock,
      random,
      logger: this.#options.logger,
      dateMs,
      alarmDateMs,
      taskFailed: (source, error) => this.#exceptions?.warn(source, error),
      publish: (event) => this.#hub.publish(event),
      sendAtExit: (topic, bytes) => this.#messaging.sendAtExit(topic, bytes),
      formation: formationFacts({
        tracker: () => this.#incarnation.machine.formation,
        submit: (input) => this.#incarnation.submit(input),
        nowMs: () => clock.nowMs(),
      }),
      affiliationOf: (uid) => this.#incarnation.machine.affiliationOf?.(uid) ?? 'forgotten',
      reportedDate: () => this.#incarnation.machine.reportedDate?.(),
      draining: () => this.#incarnation.endpoints.user.draining.signal,
      lendsBytes: this.topics.options.lendBytes,
      setSubscribers: (topic, handler) => this.topics.setSubscribers(topic, handler),
    }
  }

  /** Re-evaluates pending `until` predicates after a change that has no event. */
  protected changed(): void {
    this.#hub.changed()
  }

  protected formerNodeIds(): readonly string[] {
    return []
  }

  /** Called for each incarnation, once its address is known. */
  protected identityRules(_self: UniqueAddress): IdentityRules {
    return {}
  }

  /** Called when membership ends. Subclasses stop all work that requires it. */
  protected stopWork(): void {}

  /** See `SupervisedNode`. */
  protected catchUp(proceed: () => void): void {
    proceed()
  }

  protected leaveDelayMs?(): number

  protected refuseIfEnded(): void {
    this.#supervisor.refuseIfEnded()
  }

  #supervisedNode(topics: TopicTable): SupervisedNode {
    return {
      hub: this.#hub,
      topics,
      beats: this.#heartbeatRecorder,
      certificateNote: (address) => this.#certificates.monitor?.noteFor(address),
      watches: this.#watches,
      takeSetup: () => {
        const setup = this.#isSetUp ? undefined : this.#parts.setup
        this.#isSetUp = true
        return setup && (() => setup(this))
      },
      formerNodeIds: () => this.formerNodeIds(),
      factsOf: (self) => ({ ...this.identityRules(self), metadata: this.#metadata }),
      findSeeds: (self, seeker) =>
        this.#parts.findSeeds?.(
          this,
          self,
          (event) => this.#hub.publish(event),
          // An existing member treats `join` as a request to contact those addresses.
          (seeds, incarnations) => this.#incarnation.submit({ type: 'join', seeds, incarnations }),
          seeker,
        ),
      noted: (event) => {
        this.#messaging.onClusterEvent(event)
        if (event.type === 'terminated') this.#watches.fired(event.node, event.cause)
      },
      catchUp: (proceed) => this.catchUp(proceed),
      finishWork: () => this.#finishWork(),
      outcomeOf: (closed) =>
        closed.reason === 'left' || this.#closeAtMs !== undefined
          ? this.#shutdown.outcomeOf(closed, unanswered(this.#incarnation.endpoints.both))
          : closed,
      stopWork: () => {
        this.#shutdown.cancel()
        this.#finishing = undefined
        this.#messaging.stop()
        this.stopWork()
      },
      moveTo: ({ endpoints, identity, transport }) => {
        this.#messaging.moveTo(endpoints, identity.uid)
        this.#heartbeatRecorder.moveTo(transport)
      },
    }
  }

  #linkTo(to: NodeReference): PeerLink {
    this.#supervisor.refuseIfEnded()
    return this.#messaging.linkTo(to)
  }

  /** Looks up a member, and throws if it is this node. */
  #otherMember(node: NodeReference, instead: string): Member {
    this.refuseIfEnded()
    const member = findMember(this.state.members, node)
    if (member.uid === this.#incarnation.identity.uid)
      throw new InvalidOptionError('node', member.nodeId, `another member: ${instead}`)
    return member
  }

  /** Throws unless this node is currently in a cluster. */
  #requireInCluster(): void {
    this.refuseIfEnded()
    if (!this.#incarnation.isInside) throw outside()
  }

  #leaveAndClose(timeoutMs: number): void {
    // Liveness: an unreachable member blocks the exit. It must not keep this node's locks and vote too.
    const timer = this.#parts.clock.schedule(Math.ceil(timeoutMs / 2), () => {
      if (this.#supervisor.isMember) void this.#finishWork()
    })
    void this.leave({ timeoutMs })
      .catch(() => this.#supervisor.end(this.#whyNotLeft(timeoutMs)))
      .finally(() => timer.cancel())
  }

  #finishWork(): Promise<void> {
    this.#finishing ??= this.#shutdown.run(this.#shutdownTimeMs())
    return this.#finishing
  }

  /** The time for the shutdown sequence. `leave()` never closes the node, so its timeout can only extend it. */
  #shutdownTimeMs(): number {
    const nowMs = this.#parts.clock.nowMs()
    return (this.#closeAtMs ?? Math.max(this.#leaveByMs, nowMs + RUNTIME_LIMITS.shutdownTimeoutMs)) - nowMs
  }

  #whyNotLeft(timeoutMs: number): string {
    const { blockers } = this.state
    const why = blockers.length === 0 ? '' : ` (${blockersText(blockers)})`
    return `it could not leave within ${timeoutMs} ms${why}; the other members will treat it as crashed`
  }

  #leaveItself(timeoutMs: number): Promise<void> {
    // A part of the delay would start no unit.
    const delayMs = this.leaveDelayMs?.() ?? 0
    this.#supervisor.leave(delayMs <= timeoutMs / 2 ? delayMs : 0)
    return this.#awaitOwnRemoval(timeoutMs)
  }

  async #awaitOwnRemoval(timeoutMs: number): Promise<void> {
    const before = this.#supervisor.ending
    const { nodeId } = this.#incarnation.identity
    const closed = await this.#removals.within(this.closed, timeoutMs, nodeId, this.#shutdown)
    if (before !== undefined || closed.reason === 'left') return
    const why = closed.detail === '' ? closed.reason : `${closed.reason}, ${closed.detail}`
    throw new SkeinError('ERR_SKEIN_CLOSED', `node ${nodeId} ended before it had left: ${why}`)
  }
}
