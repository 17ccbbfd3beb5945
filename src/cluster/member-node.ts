/**
 * A cluster member as the application sees it, like Akka's `Cluster` extension. It implements `Membership`: it checks
 * the arguments, and passes each command to the membership state machine, which gossips it to the other members.
 * `send`, `request` and `handle` are inherited, as are the event listeners.
 *
 * A node runs one incarnation at a time: a uid, with its own transport and state machine. A downed uid can never
 * return, so a rejoin starts a new incarnation. The `Supervisor` does that, and keeps the handlers, watches and
 * routers. The application therefore uses this one object in all of the node's states:
 *
 * - Joining: `join` is pending, until the node is up or weakly up. If it fails, the node closes.
 * - Member: everything works. A graceful exit starts with `leave` or `shutdown`, and ends in Closed.
 * - Rejoining: the node was downed and has the option `rejoin`, or its cluster is merging into another. Until it is
 *   admitted again, calls that need a member throw a retryable `ERR_SKEIN_NOT_MEMBER`.
 * - Closed: final. The node has left, was closed, or was downed without `rejoin`. Commands and calls
 *   throw `ERR_SKEIN_CLOSED`.
 */

import { formatAddress } from '../base/address.js'
import {
  AWAIT_IT,
  isEventArgument,
  listenerMethod,
  notOptions,
  refuseOptions,
} from '../base/options/argument.js'
import { integer } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import type { ClusterState, Member } from '../membership/model/model.js'
import type { Answers, RequestAllOptions } from '../messaging/broadcast/answers.js'
import type { Payload } from '../messaging/bytes.js'
import { callTimeout } from '../messaging/check-options.js'
import type { RouterTarget } from '../messaging/instances/targets.js'
import type { AnyTopic } from '../messaging/messenger.js'
import { INSTANCES } from '../messaging/observed/observed-transport.js'
import { type Registration, registered } from '../messaging/registration.js'
import type { Router } from '../messaging/routing/router.js'
import type { RoleRouterOptions, RouterOptions } from '../messaging/routing/router-options.js'
import type { CertificateOptions, DataLane, PeerStatus } from '../transport/transport.js'
import { serveMemberList } from './client-views.js'
import type { DeathWatchHandle, WatchOptions } from './death-watches.js'
import type { DetectionReport } from './detection/report.js'
import { assignCounters } from './diagnostics/counter-sums.js'
import { type ClusterExplanation, explanationOf } from './diagnostics/explanation.js'
import { type Health, HealthWatch } from './diagnostics/health.js'
import { explainLanes } from './diagnostics/lane-facts.js'
import type { Closed } from './events/events.js'
import { EventHub } from './events/hub.js'
import { leaveChannel } from './events/tracing.js'
import { gossipBroadcast } from './gossip-broadcast.js'
import type { Incarnation, NodeIdentity } from './lifecycle/incarnation.js'
import { type NodeParts, type ServiceHooks, Supervisor } from './lifecycle/supervisor.js'
import { RUNTIME_LIMITS } from './limits.js'
import type { Membership } from './membership.js'
import { findMember, type NodeReference } from './messaging/member-lookup.js'
import { isExternalTarget } from './messaging/service-routers.js'
import { createOperator, createRuntime, type MemberRuntime } from './node-runtime.js'
import type { Operator } from './operator.js'
import { metadata as metadataCheck } from './options/checks.js'
import type { ResolvedOptions } from './options/member-options.js'
import {
  type LeaveOptions,
  METHOD_CHECKS,
  type SendToAllOptions,
  type ShutdownOptions,
} from './options/method-options.js'
import { NodeEvents } from './subscriptions.js'
import { nodeText } from './text/events.js'

const failAfterCheck = integer(1000, 3_600_000)

export class MemberNode extends NodeEvents implements Membership {
  readonly operator: Operator
  /** For the metrics: the servers that this node's routers call outside the cluster. */
  readonly [INSTANCES] = () => this.#supervisor.externalRouters.instances()
  readonly #options: ResolvedOptions
  /** The clock, the first transport and the other injected dependencies. */
  readonly #parts: NodeParts
  readonly #supervisor: Supervisor
  readonly #health: HealthWatch

  constructor(options: ResolvedOptions, identity: NodeIdentity, parts: NodeParts) {
    const hub = new EventHub({ cluster: options.name, ...identity, logger: options.logger }, parts.clock)
    super(hub)
    this.#options = options
    this.#parts = parts
    const supervisor = new Supervisor(options, identity, parts, this, hub)
    this.#supervisor = supervisor
    this.#health = new HealthWatch(hub, () => this.#incarnation.machine.stayingVoters?.())
    this.operator = createOperator(supervisor, options, parts.clock)
    // The inherited calls find their connection here: first for the application's topics, then for the library's own.
    this.setLinkLookup(
      supervisor.topics,
      (to) => {
        supervisor.throwIfClosed()
        return supervisor.messaging.linkTo(to)
      },
      (to, isStream) => {
        supervisor.throwIfClosed()
        return supervisor.messaging.systemLinkTo(to, isStream)
      },
    )
    // Clients, which call members without joining, poll for this list.
    serveMemberList(this)
  }

  /** Connects the services of a subclass, such as sharding and locks. Returns the interface that they use. */
  protected attachServices(hooks: ServiceHooks): MemberRuntime {
    this.#supervisor.hooks = hooks
    return createRuntime(this.#supervisor, this.#parts, this.#options.logger)
  }

  get #incarnation(): Incarnation {
    return this.#supervisor.current
  }

  get #isClosed(): boolean {
    return this.#supervisor.outcome !== undefined
  }

  // Joining and leaving

  /** Resolves once this node is up or weakly up. `fallbackReason` says why the native transport did not load. */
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
    const event = { type: 'transportFallback', from: 'native', to: 'net', reason: fallbackReason } as const
    setImmediate(() => this.#supervisor.hub.publish(event))
  }

  /** Stops waiting for the seeds, and forms a new cluster. Returns false unless the node is looking for one. */
  found(): boolean {
    return this.#incarnation.found()
  }

  /**
   * Starts the graceful exit of this node or of another member, and waits for the removal. A timeout rejects, but
   * closes nothing. It can be passed directly to `process.on`, which calls it with the name of a signal.
   */
  readonly leave = async (first?: NodeReference | LeaveOptions, second: LeaveOptions = {}): Promise<void> => {
    // A name such as 'SIGTERM' means this node, unless a member has that nodeId.
    if (isEventArgument(first) && !this.members.some(({ nodeId }) => nodeId === first)) return this.leave()
    // `null`, `false` or 0 may stand for a member that was not found, so it must not make this node leave.
    if (first === null || !['undefined', 'string', 'object'].includes(typeof first))
      throw notOptions(first, ['timeoutMs'], AWAIT_IT)
    const hasNodeArgument =
      typeof first === 'string' || (first !== undefined && ('uid' in first || 'host' in first))
    const options = METHOD_CHECKS.leave(hasNodeArgument ? second : first)
    const timeoutMs = callTimeout(options.timeoutMs ?? RUNTIME_LIMITS.leaveTimeoutMs, 'timeoutMs')
    const { exit } = this.#supervisor
    if (this.#isClosed && !hasNodeArgument) return exit.awaitOwnRemoval(timeoutMs)
    const member = hasNodeArgument ? this.#findMember(first) : this.self
    const trace = { cluster: this.#options.name, ...this.#incarnation.identity, member }
    return leaveChannel.tracePromise(() => exit.leave(member, timeoutMs, options.timeoutMs != null), trace)
  }

  /** Like `leave`, but a timeout closes the node. It can be passed directly to `process.on`. */
  readonly shutdown = listenerMethod('shutdown', ['timeoutMs'], (options: ShutdownOptions) => {
    const timeoutMs = callTimeout(options.timeoutMs ?? RUNTIME_LIMITS.shutdownTimeoutMs, 'timeoutMs')
    this.#supervisor.exit.shutdown(timeoutMs)
    return this.closed
  })

  /** Closes without leaving, so the other members see a crash. */
  readonly close: () => Promise<void> = listenerMethod('close', [], async () => {
    this.#supervisor.end()
    await this.closed
  })

  async [Symbol.asyncDispose](): Promise<void> {
    await this.shutdown()
  }

  get closed(): Promise<Closed> {
    return this.#supervisor.closed
  }

  /** Adds a task to the graceful exit, like Akka's `CoordinatedShutdown.addTask`. */
  beforeExit(task: () => unknown, extra?: unknown): Registration {
    refuseOptions(extra)
    this.#supervisor.throwIfClosed()
    return registered(() => this.#supervisor.exit.sequence.add('userTasks', () => task()))
  }

  // The view of the cluster

  get self(): Member {
    return this.#incarnation.machine.self()
  }

  get state(): ClusterState {
    return this.#supervisor.state
  }

  get members(): readonly Member[] {
    return this.state.members
  }

  /** Akka's death watch, for a node. */
  watch(node: NodeReference, options: WatchOptions = {}): DeathWatchHandle {
    const member = this.#otherMember(node, 'use `closed` to watch this node')
    options = METHOD_CHECKS.watch(options)
    const { failAfterMs } = options
    if (failAfterMs !== undefined) failAfterCheck(failAfterMs, 'failAfterMs')
    return this.#supervisor.watches.open(member, failAfterMs)
  }

  // Commands to the state machine. They return at once, and events report the results.

  down(node: NodeReference, extra?: unknown): void {
    refuseOptions(extra)
    this.#incarnation.submit({ type: 'down', uid: this.#findMember(node).uid })
  }

  quarantine(node: NodeReference): void {
    const { uid } = this.#otherMember(node, 'use leave() or close() to stop this node')
    this.#incarnation.submit({ type: 'quarantine', uid })
  }

  /** Lets a minority continue without the unreachable members. This cannot be undone. */
  goOnWithout(nodes: readonly NodeReference[]): void {
    this.#supervisor.throwIfClosed()
    checkNamedUnreachable(this.state, nodes)
    this.#incarnation.submit({ type: 'goOnWithout' })
  }

  setMetadata(metadata: Readonly<Record<string, string>>): void {
    this.#supervisor.throwIfClosed()
    this.#supervisor.metadata = metadataCheck(metadata, 'metadata')
    this.#incarnation.submit({ type: 'setMetadata', metadata: this.#supervisor.metadata })
  }

  /** Akka's `prepareForFullClusterShutdown`. */
  prepareShutdown(): void {
    this.#supervisor.throwUnlessInCluster()
    this.#incarnation.submit({ type: 'prepareShutdown' })
  }

  /** Spreads a few bytes with the gossip. Each member emits them as an event. */
  broadcast(name: string, payload: Payload, extra?: unknown): void {
    refuseOptions(extra)
    gossipBroadcast(this.#supervisor, this.#parts.clock, name, payload)
  }

  // Calls to several members

  sendToAll(topic: AnyTopic, value: unknown, options: SendToAllOptions = {}): number {
    this.#supervisor.throwIfClosed()
    return this.#supervisor.messaging.sendToAll(topic, value, METHOD_CHECKS.sendToAll(options))
  }

  requestAll<Out>(topic: AnyTopic, value: unknown, options: RequestAllOptions = {}): Answers<Out> {
    this.#supervisor.throwUnlessInCluster()
    return this.#supervisor.messaging.requestAll(topic, value, options) as Answers<Out>
  }

  /** Creates a client-side load balancer, over the members with a role or over servers outside the cluster. */
  router(target?: string | RoleRouterOptions | RouterTarget, options: RouterOptions = {}): Router {
    this.#supervisor.throwIfClosed()
    if (isExternalTarget(target, () => [this.self, ...this.members]))
      return this.#supervisor.externalRouters.create(target, options)
    return this.#supervisor.messaging.router(target, options)
  }

  // Operations and diagnostics

  setTls(tls: CertificateOptions): void {
    this.#supervisor.certificates.replace(tls)
  }

  health(): Health {
    const { monitor } = this.#supervisor.certificates
    const fault = monitor?.expiry ?? this.#supervisor.hooks?.fault()
    const health = this.#health.of(this.#isClosed ? undefined : this.state, fault)
    return { ...health, ...(monitor && { certificateExpiresAt: monitor.expiresAt }) }
  }

  explain(): ClusterExplanation {
    const facts = this.#incarnation.machine.explain(this.#parts.clock.nowMs())
    const lanes = explainLanes(this.peers())
    return { ...explanationOf(facts), detection: this.detection(), ...(lanes && { lanes }) }
  }

  /** The settings and the measured accuracy of the failure detector. */
  detection(): DetectionReport {
    return this.#incarnation.detection.report()
  }

  peers(): readonly PeerStatus[] {
    return this.#incarnation.peers()
  }

  queuedBytes(): Readonly<Record<'control' | DataLane | 'system', number>> {
    const control = this.peers().reduce((sum, { outboxBytes }) => sum + outboxBytes, 0)
    return { control, ...this.#incarnation.endpoints.queuedBytes(this.#supervisor.externalRouters.endpoint) }
  }

  counters(): Readonly<Record<string, number>> {
    const { joinMs } = this.#incarnation
    return assignCounters(this.#supervisor.counters(), this.#supervisor.hub.counters(), { joinMs })
  }

  toJSON(): Readonly<Record<string, string | number | readonly string[]>> {
    const { address, identity } = this.#incarnation
    const who = { cluster: this.#options.name, ...identity, roles: this.#options.roles }
    if (address === undefined) return { ...who, status: this.#isClosed ? 'closed' : 'joining' }
    const { self, members } = this.state
    const status = this.#isClosed ? 'closed' : self.status
    return { ...who, address: formatAddress(address), status, members: members.length }
  }

  /** Looks up a member by its uid, nodeId or address. */
  #findMember(node: NodeReference): Member {
    this.#supervisor.throwIfClosed()
    return findMember(this.members, node)
  }

  /** Looks up a member, and throws if it is this node. */
  #otherMember(node: NodeReference, instead: string): Member {
    const member = this.#findMember(node)
    if (member.uid === this.#incarnation.identity.uid)
      throw new InvalidOptionError('node', member.nodeId, `another member: ${instead}`)
    return member
  }
}

/**
 * Throws unless `nodes` are exactly the unreachable members. Safety: reachability may have changed since the
 * operator listed them.
 */
function checkNamedUnreachable(
  { members, unreachable }: ClusterState,
  nodes: readonly NodeReference[],
): void {
  const named = new Set(nodes.map((node) => findMember(members, node).uid))
  const missing = new Set(unreachable.map(({ uid }) => uid))
  const changed = members.find(({ uid }) => named.has(uid) !== missing.has(uid))
  if (changed !== undefined)
    throw new InvalidOptionError(
      'nodes',
      [...named],
      `all members that cannot be reached, and no others: ${nodeText(changed)} is ${changed.reachability}. Nothing changed`,
    )
  if (missing.size === 0)
    throw new InvalidOptionError(
      'nodes',
      [],
      'at least one unreachable member, but all are reachable. Nothing changed',
    )
}
