/**
 * Implements `ClusterClient`: a process that calls the members of a cluster without joining it. It works like a gRPC
 * channel. The `MemberListPoller` is the name resolver: it long-polls one member, the contact, for the member list.
 * `MemberConnections` are the subchannels, and routers are the load balancers. The client's states:
 *
 * - Starting: `start` is pending, until the first member list arrives.
 * - Connected: `contact` keeps the list current.
 * - Without a contact: calls use the last known list, while the poller looks for another contact.
 * - Recovering: the process was paused, as a serverless function is, so its connections and its list may be stale.
 *   The client drops idle connections and fetches the list again. Meanwhile, `PauseRecovery` retries a request once
 *   if it fails before a handler can have run.
 * - Closed: final, from the call of `close` on. New calls throw `ERR_SKEIN_CLOSED`.
 */

import type { Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { listenerMethod } from '../../base/options/argument.js'
import { DefaultLogger } from '../../base/options/default-logger.js'
import { refuseUnknownEvent } from '../../base/options/spelling.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import { sleep } from '../../base/time/delays.js'
import { findMember, type NodeReference } from '../../cluster/messaging/member-lookup.js'
import { until, type WaitOptions } from '../../cluster/waits.js'
import type { Member } from '../../membership/model/model.js'
import { isInService } from '../../membership/model/serving.js'
import { BaseNode } from '../../messaging/base-node.js'
import { AllMembers } from '../../messaging/broadcast/all-members.js'
import type { Answers, RequestAllOptions } from '../../messaging/broadcast/answers.js'
import { warnOfDeadLetter } from '../../messaging/dead-letter-warnings.js'
import { type AnyListener, Listeners } from '../../messaging/events/listeners.js'
import { PendingWaits } from '../../messaging/events/pending-waits.js'
import { ExceptionWarnings } from '../../messaging/exception-warnings.js'
import { peerText } from '../../messaging/failures.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import { logEvent } from '../../messaging/log/log-event.js'
import type { Peer, RequestOptions, Sender } from '../../messaging/messaging.js'
import type { AnyTopic } from '../../messaging/messenger.js'
import { UNMEASURED } from '../../messaging/metering/call-meter.js'
import type { PeerLink } from '../../messaging/peers/peer-link.js'
import { StallReach } from '../../messaging/peers/stalled-lanes.js'
import type { ListenOptions, Registration } from '../../messaging/registration.js'
import { type RouterPorts, routerPorts } from '../../messaging/routing/ports.js'
import type { RoutedState } from '../../messaging/routing/routees.js'
import { createRouter, type Router } from '../../messaging/routing/router.js'
import {
  type RoleRouterOptions,
  type RouterOptions,
  resolveRouterOptions,
} from '../../messaging/routing/router-options.js'
import { SHUTDOWN_LIMITS } from '../../messaging/shutdown/limits.js'
import { deliverQueued } from '../../messaging/shutdown/own-calls.js'
import type { ClientEvent, ClusterClient } from '../../operate/client/client.js'
import { OBSERVED_CLIENT, type ObservedClient } from '../../operate/client/observed-client.js'
import type { ShardedProxy, ShardedProxyOptions } from '../../services/units/sharding/proxy.js'
import type {
  CertificateOptions,
  PeerStatus,
  TransportEvent,
  TransportIdentity,
} from '../../transport/transport.js'
import { CLIENT_LIMITS } from './limits.js'
import { type ClientConfig, MemberConnections } from './member-connections.js'
import { MemberListPoller } from './member-list-poller.js'
import { PauseRecovery } from './pause-recovery.js'
import { ShardRouter } from './shard-router.js'

const EVENT_TYPES: readonly ClientEvent['type'][] = [
  'membersChanged',
  'contactChanged',
  'deadLetter',
  'handlerFailed',
  'laneRejected',
  'laneStalled',
  'laneRecovered',
]

export class LiveClient extends BaseNode<NodeReference, ClientEvent> implements ClusterClient {
  readonly #config: ClientConfig
  readonly #identity: TransportIdentity
  readonly #poller: MemberListPoller
  readonly #connections: MemberConnections
  /** The state that all routers share. */
  readonly #routing: RouterPorts
  /** Implements `requestAll`. */
  readonly #scatterGather: AllMembers
  readonly #recovery: PauseRecovery
  readonly #listeners: Listeners<ClientEvent>
  /** The promises of `until`. Unlike those of `once`, they reject as soon as the client starts to close. */
  readonly #listWaits: PendingWaits
  readonly #exceptions: ExceptionWarnings
  readonly #predicateChecks = new Set<() => void>()
  /** One for each sharded name, like an Akka `ShardRegion` in proxy mode. */
  readonly #shardRouters = new Map<string, ShardRouter>()
  /** The member list that routers choose from. */
  #state: RoutedState
  #reportedContact: Uid | undefined
  /** Defined once `close` has been called. */
  #closing: Promise<void> | undefined

  constructor(config: ClientConfig) {
    const { clock, random } = config
    const { identity } = config.settings
    const listeners = new Listeners<ClientEvent>(EVENT_TYPES, clock)
    super('ClusterClient', listeners)
    this.#listeners = listeners
    this.#listWaits = new PendingWaits(clock)
    this.#config = config
    this.#identity = identity
    this.#exceptions = new ExceptionWarnings(identity.nodeId)
    this.#state = { self: { uid: identity.uid, zone: config.zone }, members: [] }
    const connections = new MemberConnections(config, (event) => this.#publish(event))
    this.#connections = connections
    this.#poller = this.#createPoller()
    // A user's request can detect the pause. The new polling loop must not inherit its async context.
    this.#recovery = new PauseRecovery(clock, config.dateMs, config.messaging.requestTimeoutMs, (pauseMs) =>
      inCleanContext(() => {
        connections.dropIdle(pauseMs)
        this.#poller.refresh()
      }),
    )
    const endpoint = connections.endpoints.user
    const linkTo = (member: Sender) => {
      this.#beforeCall()
      return connections.dialer.of(member)
    }
    this.#routing = routerPorts({
      endpoint: () => endpoint,
      linkTo,
      awaitLeave: (...wait) => this.#awaitLeave(...wait),
      isSettled: () => this.#closing === undefined,
      state: () => this.#state,
      random,
      reach: new StallReach(endpoint.plane.health),
    })
    const state = () => ({ members: this.members, quarantined: [] })
    this.#scatterGather = new AllMembers({ endpoint, state, linkTo }, false)
    // The inherited `send`, `request` and `stream` find their connection here. The second lookup is for the library's own topics.
    this.setLinkLookup(
      endpoint.topics,
      (to) => linkTo(findMember(this.members, to)),
      (to, isStream) => {
        const member = findMember(this.members, to)
        this.#beforeCall()
        return connections.systemLinkTo(member, isStream)
      },
    )
  }

  // Starting and closing

  /** Resolves once the members are known. Until then, `note` receives the transport's events. */
  async start(note: (event: TransportEvent) => void): Promise<void> {
    const address = await this.#connections.listen((event) => {
      if (this.members.length === 0) note(event)
      this.#connections.receive(event)
      if (event.type === 'linkUp') this.#poller.consider(event.peer)
    })
    if (this.#closing !== undefined) return
    this.#connections.start(address)
    this.#recovery.start()
    this.#poller.search()
    await this.until((members) => members.length > 0)
  }

  /** Flushes the queued messages, and fails the pending requests. */
  readonly close: () => Promise<void> = listenerMethod('close', [], () => {
    this.#closing ??= this.#shutDown()
    return this.#closing
  })

  /** Lets the calls in progress finish, within the default time of a shutdown. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { clock } = this.#config
    const untilMs = clock.nowMs() + SHUTDOWN_LIMITS.timeoutMs
    const isOver = () => this.#closing !== undefined || clock.nowMs() >= untilMs
    const isBusy = () =>
      this.#connections.hasPendingCalls ||
      [...this.#shardRouters.values()].some((router) => router.hasWaiting)
    while (!isOver() && isBusy()) await sleep(clock, MESSAGING_LIMITS.drainPollMs)
    await deliverQueued(this.#connections.endpoints.user, clock, isOver)
    await this.close()
  }

  async #shutDown(): Promise<void> {
    for (const router of this.#shardRouters.values()) router.close()
    this.#poller.stop()
    this.#recovery.stop()
    for (const check of [...this.#predicateChecks]) check()
    this.#listWaits.end('closed')
    await this.#connections.close()
    this.#listeners.waits.end('closed')
  }

  #throwIfClosed(): void {
    if (this.#closing !== undefined)
      throw new SkeinError('ERR_SKEIN_CLOSED', 'this client is closed; nothing was done')
  }

  // The member list

  get members(): readonly Member[] {
    return this.#state.members
  }

  get contact(): Member | undefined {
    const { contact } = this.#poller
    return contact && this.members.find(({ uid }) => uid === contact.uid)
  }

  /** Why the member list could not be fetched. */
  get fault(): string | undefined {
    return this.#poller.fault
  }

  until(
    predicate: (members: readonly Member[]) => unknown,
    options: WaitOptions = {},
  ): Promise<readonly Member[]> {
    const onChange = (check: () => void) => {
      this.#predicateChecks.add(check)
      return () => void this.#predicateChecks.delete(check)
    }
    return until(this.#listWaits, () => this.members, onChange, predicate, options)
  }

  #createPoller(): MemberListPoller {
    const connections = this.#connections
    return new MemberListPoller({
      clock: this.#config.clock,
      random: this.#config.random,
      request: (...poll) => {
        this.#beforeCall()
        return connections.poll(...poll)
      },
      dialContacts: (isWanted) =>
        isWanted ? connections.contacts.startSearch() : connections.contacts.endSearch(),
      linked: () => [...connections.connected.values()],
      changed: () => this.#onListOrContactChanged(),
    })
  }

  #onListOrContactChanged(): void {
    const { members } = this.#poller.view
    const before = this.members
    if (members !== before) {
      this.#state = { ...this.#state, members }
      this.#routing.pools.onMembersChanged()
      const uids = new Set(members.map(({ uid }) => uid))
      const gone = before.filter(({ uid }) => !uids.has(uid))
      this.#scatterGather.onUnreachable(members.filter(({ reachability }) => reachability === 'unreachable'))
      for (const { uid } of gone)
        this.#connections.dropLater(uid, () => this.members.some((one) => one.uid === uid))
      this.#publish({ type: 'membersChanged', members })
    }
    const { contact } = this
    if (contact !== undefined) this.#recovery.finish()
    if (contact?.uid !== this.#reportedContact) {
      this.#reportedContact = contact?.uid
      const { log } = this.#config
      if (contact !== undefined)
        log.info(this.toJSON(), `receiving the member list from ${peerText(contact)}`)
      else log.warn(this.toJSON(), `cannot update the member list (${this.fault}); using the last known one`)
      this.#publish({ type: 'contactChanged', contact })
    }
    for (const check of [...this.#predicateChecks]) check()
  }

  // Calls

  /**
   * Every request to a named member passes through this method. The override adds the retry after a pause.
   * Metrics are recorded around the method, so both attempts count as one call.
   */
  override [UNMEASURED]<Out>(
    to: NodeReference,
    topic: AnyTopic,
    value?: unknown,
    options?: RequestOptions,
  ): Promise<Out> {
    return this.#recovery.request(
      (...call) => super[UNMEASURED](to, ...call),
      topic,
      value,
      options,
    ) as Promise<Out>
  }

  override peer(to: NodeReference, extra?: unknown): Peer {
    return this.#recovery.protect(super.peer(to, extra))
  }

  router(role?: string | RoleRouterOptions, options: RouterOptions = {}): Router {
    this.#throwIfClosed()
    return this.#recovery.protect(createRouter(resolveRouterOptions(role, options), this.#routing))
  }

  requestAll<Out>(topic: AnyTopic, value: unknown, options: RequestAllOptions = {}): Answers<Out> {
    this.#throwIfClosed()
    return this.#scatterGather.ask(topic, value, options) as Answers<Out>
  }

  shardedProxy(name: string, options: ShardedProxyOptions = {}): Promise<ShardedProxy> {
    const { clock, log } = this.#config
    const router =
      this.#shardRouters.get(name) ??
      new ShardRouter(name, this, clock, log, (letter) => this.#publish(letter))
    this.#shardRouters.set(name, router)
    return router.openProxy(options, () => this.#throwIfClosed())
  }

  /** A link without a socket must be looked up again, because the lookup triggers a dial. */
  protected override isCurrent(link: PeerLink): boolean {
    this.#recovery.check()
    return super.isCurrent(link) && link.association.hasSocket
  }

  #beforeCall(): void {
    this.#throwIfClosed()
    this.#recovery.check()
  }

  /** A leaving member refuses calls before the list shows it. A router with no other member waits for the list. */
  #awaitLeave({ uid }: Member, withinMs: number, signal: AbortSignal | undefined): Promise<unknown> {
    const hasLeft = () => !this.members.some((member) => member.uid === uid && isInService(member))
    const timeoutMs = Math.max(1, Math.floor(Math.min(withinMs, CLIENT_LIMITS.silentMs)))
    // After a timeout, an abort or a close, the router reports the refusal.
    return this.until(hasLeft, { timeoutMs, signal: signal ?? undefined }).catch(() => {})
  }

  // Events and diagnostics

  /** Unlike a member's `on`, it returns the registration even without options. */
  override on<Result = Registration>(
    type: ClientEvent['type'],
    listener: AnyListener,
    options?: ListenOptions,
  ): Result {
    refuseUnknownEvent(type, EVENT_TYPES)
    return this.#listeners.on(type, listener, options) as Result
  }

  peers(): readonly PeerStatus[] {
    if (this.#closing !== undefined) return []
    return this.#connections.endpoints.withLanes(this.#config.transport.peers())
  }

  counters(): Readonly<Record<string, number>> {
    return { ...this.#config.transport.counters(), ...this.#connections.endpoints.allCounters() }
  }

  setTls(tls: CertificateOptions): void {
    this.#connections.certificates.replace(tls)
  }

  /** For the metrics. */
  get [OBSERVED_CLIENT](): ObservedClient {
    const { cluster: name, nodeId } = this.#identity
    return {
      name,
      nodeId,
      isReady: () => this.#closing === undefined && this.contact !== undefined,
      calls: () => ({ types: this.topics.meter.counts(), avoided: this.#routing.pools.avoided() }),
      measureCalls: () => this.topics.meter.start(this.#config.clock),
    }
  }

  toJSON(): Readonly<Record<string, string | number | undefined>> {
    return { ...this.#identity, contact: this.contact?.nodeId, members: this.members.length }
  }

  /** Without a logger or a listener, a failed handler or a dead letter becomes a process warning. */
  #publish(event: ClientEvent): void {
    const { log } = this.#config
    logEvent(log, this.#identity.nodeId, event)
    if (!this.#listeners.has(event.type) && log instanceof DefaultLogger) {
      this.#exceptions.onEvent(event)
      if (event.type === 'deadLetter') warnOfDeadLetter(log, this.#identity.nodeId, event)
    }
    this.#listeners.emit(event)
  }
}
