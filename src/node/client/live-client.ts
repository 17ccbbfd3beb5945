/** Implements `ClusterClient`: messaging to the members that a `Follower` reports. */

import { type InspectOptions, inspect } from 'node:util'
import type { Address, Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { listenerMethod, refuseOptions } from '../../base/options/argument.js'
import { abortSignal } from '../../base/options/checks.js'
import { DefaultLogger } from '../../base/options/default-logger.js'
import { synchronous } from '../../base/options/predicate.js'
import { Reader } from '../../base/options/reader.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { refuseUnknownEvent } from '../../base/options/spelling.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import type { ShellClock } from '../../base/time/clock.js'
import { Deadline } from '../../base/time/deadlines.js'
import { sleep } from '../../base/time/delays.js'
import { nextTick } from '../../base/time/unfaked.js'
import { NodeCertificates, warnOfCertificate } from '../../cluster/diagnostics/node-certificates.js'
import type { NodeSources } from '../../cluster/lifecycle/sources.js'
import { findMember, type NodeReference } from '../../cluster/messaging/member-lookup.js'
import type { WaitOptions } from '../../cluster/waits.js'
import type { Member } from '../../membership/model/model.js'
import { isInService } from '../../membership/model/serving.js'
import { AllMembers } from '../../messaging/broadcast/all-members.js'
import type { Answers, RequestAllOptions } from '../../messaging/broadcast/answers.js'
import { callTimeout } from '../../messaging/check-options.js'
import { warnOfDeadLetter } from '../../messaging/dead-letter-warnings.js'
import { OnDemandDialer } from '../../messaging/dialing/dial-on-demand.js'
import { Redials } from '../../messaging/dialing/redials.js'
import { isSystemTopic } from '../../messaging/dispatch/topics.js'
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import { Endpoints } from '../../messaging/endpoints.js'
import { type AnyListener, Listeners } from '../../messaging/events/listeners.js'
import { PendingWaits } from '../../messaging/events/pending-waits.js'
import { ExceptionWarnings } from '../../messaging/exception-warnings.js'
import { peerText } from '../../messaging/failures.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import { logEvent } from '../../messaging/log/log-event.js'
import type { Peer, RequestOptions, Sender } from '../../messaging/messaging.js'
import { type AnyTopic, Messenger } from '../../messaging/messenger.js'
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
import { deliverQueued, ownRequests } from '../../messaging/shutdown/own-calls.js'
import type { ClientEvent, ClusterClient } from '../../operate/client/client.js'
import { OBSERVED_CLIENT, type ObservedClient } from '../../operate/client/observed-client.js'
import {
  openProxy,
  type ShardedProxy,
  type ShardedProxyOptions,
} from '../../services/units/sharding/proxy.js'
import type {
  CertificateOptions,
  PeerStatus,
  TlsOptions,
  Transport,
  TransportEvent,
  TransportIdentity,
} from '../../transport/transport.js'
import type { TransportPlan } from '../create-transport.js'
import { CLIENT_LIMITS } from './limits.js'
import { ContactLinks } from './member-connections.js'
import { Follower } from './member-list-poller.js'
import { isInUse, PauseRecovery } from './pause-recovery.js'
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

/** The clocks and the randomness of a client. */
export interface ClientEnvironment extends NodeSources {
  readonly clock: ShellClock
}

interface ClientSettings extends ClientEnvironment {
  readonly zone: string | undefined
  /** The advertised host. */
  readonly host: string
  readonly tls: TlsOptions | undefined
}

interface ClientParts extends TransportPlan {
  /** It has not been started. */
  readonly transport: Transport
  readonly identity: TransportIdentity
}

export class LiveClient extends Messenger<NodeReference> implements ClusterClient {
  readonly #parts: ClientParts
  readonly #environment: ClientEnvironment
  readonly #endpoints: Endpoints
  readonly #callees: OnDemandDialer
  readonly #systemCallees: OnDemandDialer
  readonly #allMembers: AllMembers
  readonly #routing: RouterPorts
  readonly #links: ContactLinks
  readonly #follower: Follower
  readonly #recovery: PauseRecovery
  readonly #certificates: NodeCertificates
  /** The number of the follower's pending requests on each link. */
  readonly #polls = new WeakMap<PeerLink, number>()
  readonly #linked = new Map<Uid, Sender>()
  readonly #listeners = new Listeners<ClientEvent>(EVENT_TYPES)
  readonly #waits: PendingWaits
  readonly #exceptions: ExceptionWarnings
  /** Wake the pending `until` calls when the members change or the client closes. */
  readonly #looks = new Set<() => void>()
  readonly #shardRouters = new Map<string, ShardRouter>()
  #state: RoutedState
  /** The contact that was last reported to listeners. */
  #contact: Uid | undefined
  #starting: Promise<unknown> | undefined
  #closing: Promise<void> | undefined

  constructor(parts: ClientParts, contacts: readonly Address[], settings: ClientSettings) {
    super()
    const { zone, host, tls, clock, random } = settings
    const { transport, messaging, dial, identity } = parts
    this.#links = new ContactLinks(transport, contacts)
    const environment = { clock, random, defer: nextTick }
    this.#environment = settings
    this.#parts = parts
    this.#waits = new PendingWaits(clock)
    this.#exceptions = new ExceptionWarnings(identity.nodeId)
    this.#state = { self: { uid: identity.uid, zone }, members: [] }
    const redialsOf = (side: 'user' | 'system') => {
      const plane = () => this.#endpoints[side].plane
      return new Redials({ plane, links: this.#links.layer(), dial, waitsIfBusy: false, random })
    }
    const redials = { user: redialsOf('user'), system: redialsOf('system') }
    this.#endpoints = new Endpoints(messaging, {
      ...environment,
      transport,
      links: (isSystem) => redials[isSystem ? 'system' : 'user'].links,
      emit: (event) => this.#publish(event),
    })
    for (const one of this.#endpoints.both)
      one.certificateNote = (peer) => this.#certificates.monitor?.noteFor(peer)
    const endpoint = this.#endpoints.user
    this.#callees = new OnDemandDialer(endpoint, transport, redials.user)
    this.#systemCallees = new OnDemandDialer(this.#endpoints.system, transport, redials.system)
    const linkTo = (member: Sender) => this.#linkTo(member)
    this.#routing = routerPorts({
      endpoint: () => endpoint,
      linkTo,
      awaitLeave: (...wait) => this.#awaitLeave(...wait),
      isSettled: () => this.#closing === undefined,
      state: () => this.#state,
      random: environment.random,
      reach: new StallReach(endpoint.plane.health),
    })
    this.#allMembers = new AllMembers(
      { endpoint, state: () => ({ members: this.members, quarantined: [] }), linkTo },
      false,
    )
    this.#follower = new Follower({
      ...environment,
      request: (...poll) => this.#poll(...poll),
      dialContacts: (isWanted) => (isWanted ? this.#links.startSearch() : this.#links.endSearch()),
      linked: () => [...this.#linked.values()],
      changed: () => this.#onChange(),
    })
    // A user's request can detect the pause. The new polling loop must not inherit its async context.
    this.#recovery = new PauseRecovery(clock, settings.dateMs, messaging.requestTimeoutMs, (ms) =>
      inCleanContext(() => this.#onPause(ms)),
    )
    this.#certificates = new NodeCertificates(tls, {
      host,
      clock,
      publish: (event) => warnOfCertificate(parts.log, event),
      transport: () => transport,
      endpoints: () => this.#endpoints.both,
    })
    this.serve(
      endpoint.topics,
      (to) => linkTo(findMember(this.members, to)),
      (to, isStream) => this.#systemLinkTo(findMember(this.members, to), isStream),
    )
  }

  get [OBSERVED_CLIENT](): ObservedClient {
    const { cluster: name, nodeId } = this.#parts.identity
    return {
      name,
      nodeId,
      isReady: () => this.#closing === undefined && this.contact !== undefined,
      calls: () => ({ types: this.topics.meter.counts(), avoided: this.#routing.pools.avoided() }),
      measureCalls: () => this.topics.meter.start(this.#environment.clock),
    }
  }

  get members(): readonly Member[] {
    return this.#state.members
  }

  get contact(): Member | undefined {
    const { contact } = this.#follower
    return contact && this.members.find(({ uid }) => uid === contact.uid)
  }

  /** Why the member list could not be fetched. */
  get fault(): string | undefined {
    return this.#follower.fault
  }

  /** Resolves once the members are known. Until then, `note` receives the transport's events. */
  async start(note: (event: TransportEvent) => void): Promise<void> {
    const starting = this.#parts.transport.start((batch) => {
      for (const event of batch) {
        if (this.members.length === 0) note(event)
        this.#receive(event)
      }
    })
    this.#starting = starting
    const address = await starting
    if (this.#closing !== undefined) return
    const { uid, nodeId } = this.#parts.identity
    this.#endpoints.introduce({ uid, nodeId, address, bind: address })
    this.#recovery.start()
    this.#certificates.monitor?.start()
    this.#follower.search()
    await this.until((members) => members.length > 0)
  }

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
    this.#refuseIfClosed()
    return this.#recovery.protect(createRouter(resolveRouterOptions(role, options), this.#routing))
  }

  requestAll<Out>(topic: AnyTopic, value: unknown, options: RequestAllOptions = {}): Answers<Out> {
    this.#refuseIfClosed()
    return this.#allMembers.ask(topic, value, options) as Answers<Out>
  }

  shardedProxy(name: string, options: ShardedProxyOptions = {}): Promise<ShardedProxy> {
    const router =
      this.#shardRouters.get(name) ??
      new ShardRouter(name, this, this.#environment.clock, this.#parts.log, (letter) => this.#publish(letter))
    this.#shardRouters.set(name, router)
    const hostedShards = () => {
      this.#refuseIfClosed()
      return router.hostedShards()
    }
    return openProxy(name, options, {
      post: router.post,
      clock: this.#environment.clock,
      hostedShards,
      hindrance: router.hindrance,
    })
  }

  async until(
    holds: (members: readonly Member[]) => unknown,
    options: WaitOptions = {},
  ): Promise<readonly Member[]> {
    holds = synchronous(holds, 'predicate')
    const reader = new Reader(options, '', ['timeoutMs', 'signal'], new Map())
    const timeoutMs = reader.optional('timeoutMs', callTimeout, undefined)
    const signal = reader.optional('signal', abortSignal, undefined)
    let isLate = false
    let wake = () => {}
    const look = () => wake()
    const onTime = () => {
      isLate = true
      wake()
    }
    const timer = timeoutMs === undefined ? undefined : this.#environment.clock.schedule(timeoutMs, onTime)
    this.#looks.add(look)
    whenAborted(signal, look)
    try {
      for (;;) {
        if (signal?.aborted === true)
          throw new SkeinError(
            'ERR_SKEIN_ABORTED',
            'the wait of until() was aborted by its signal; the client is still open',
          )
        if (holds(this.members)) return this.members
        this.#refuseIfClosed()
        if (isLate)
          throw new SkeinError(
            'ERR_SKEIN_TIMEOUT',
            `the condition of until() was not met within ${timeoutMs} ms; the client is still open`,
            { retryable: true },
          )
        await new Promise<void>((resolve) => {
          wake = resolve
        })
      }
    } finally {
      timer?.cancel()
      this.#looks.delete(look)
      forgetAbort(signal, look)
    }
  }

  on(type: string, listener: AnyListener, options?: ListenOptions): Registration {
    refuseUnknownEvent(type, EVENT_TYPES)
    return this.#listeners.on(type, listener, options)
  }

  once(type: string, options?: WaitOptions): Promise<never>
  once(type: string, listener: AnyListener): this
  once(type: string, second: AnyListener | WaitOptions = {}, extra?: unknown): this | Promise<never> {
    if (typeof second !== 'function') return this.#listeners.next(type, second, this.#waits)
    refuseOptions(extra)
    this.#listeners.once(type, second)
    return this
  }

  off(type: string, listener: AnyListener): this {
    this.#listeners.off(type, listener)
    return this
  }

  peers(): readonly PeerStatus[] {
    return this.#closing === undefined ? this.#endpoints.withLanes(this.#parts.transport.peers()) : []
  }

  counters(): Readonly<Record<string, number>> {
    return { ...this.#parts.transport.counters(), ...this.#endpoints.allCounters() }
  }

  setTls(tls: CertificateOptions): void {
    this.#certificates.replace(tls)
  }

  readonly close: () => Promise<void> = listenerMethod('close', [], () => {
    this.#closing ??= this.#shutDown()
    return this.#closing
  })

  /** Lets the calls in progress finish, within the default time of a shutdown. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { clock } = this.#environment
    const { user } = this.#endpoints
    const untilMs = clock.nowMs() + SHUTDOWN_LIMITS.timeoutMs
    const isOver = () => this.#closing !== undefined || clock.nowMs() >= untilMs
    const isBusy = () =>
      user.heldCalls.size > 0 ||
      ownRequests(user).some(({ topic }) => !isSystemTopic(topic)) ||
      [...this.#shardRouters.values()].some(({ post }) => post.hasWaiting)
    while (!isOver() && isBusy()) await sleep(clock, MESSAGING_LIMITS.drainPollMs)
    await deliverQueued(user, clock, isOver)
    await this.close()
  }

  /** Identifies the client in logs, without internal state or secrets. */
  toJSON(): Readonly<Record<string, string | number | undefined>> {
    return { ...this.#parts.identity, contact: this.contact?.nodeId, members: this.members.length }
  }

  [inspect.custom](_depth: number, options: InspectOptions): string {
    return `ClusterClient ${inspect(this.toJSON(), options)}`
  }

  /** A link without a socket must be looked up again, because the lookup triggers a dial. */
  protected override isCurrent(link: PeerLink): boolean {
    this.#recovery.check()
    return super.isCurrent(link) && link.association.hasSocket
  }

  async #poll(to: Sender, topic: string, version: string, options: RequestOptions): Promise<Uint8Array> {
    const link = this.#systemLinkTo(to)
    this.#polls.set(link, (this.#polls.get(link) ?? 0) + 1)
    try {
      return await link.request(topic, version, options)
    } finally {
      this.#polls.set(link, this.#polls.get(link)! - 1)
    }
  }

  #awaitLeave({ uid }: Member, withinMs: number, signal: AbortSignal | undefined): Promise<unknown> {
    const hasLeft = () => !this.members.some((member) => member.uid === uid && isInService(member))
    const timeoutMs = Math.max(1, Math.floor(Math.min(withinMs, CLIENT_LIMITS.silentMs)))
    // After a timeout, an abort or a close, the router reports the refusal.
    return this.until(hasLeft, { timeoutMs, signal: signal ?? undefined }).catch(() => {})
  }

  #onPause(pauseMs: number): void {
    for (const { plane } of this.#endpoints.both)
      for (const { client: link } of [...plane.associations()])
        if (!isInUse(link, this.#polls.get(link) ?? 0, pauseMs)) plane.end(link.association, 'unreachable')
    for (const { plane } of this.#endpoints.both) plane.dormant.clear()
    this.#follower.refresh()
  }

  #linkTo(member: Sender): PeerLink {
    this.#refuseIfClosed()
    this.#recovery.check()
    return this.#callees.of(member)
  }

  #systemLinkTo(member: Sender, isStream = false): PeerLink {
    this.#refuseIfClosed()
    this.#recovery.check()
    return this.#calleesOf(this.#endpoints.forSystem(member, isStream)).of(member)
  }

  #calleesOf({ isSystem }: MessagingEndpoint): OnDemandDialer {
    return isSystem ? this.#systemCallees : this.#callees
  }

  #refuseIfClosed(): void {
    if (this.#closing !== undefined)
      throw new SkeinError('ERR_SKEIN_CLOSED', 'this client is closed; nothing was done')
  }

  #receive(event: TransportEvent): void {
    this.#endpoints.onTransportEvent(event, (endpoint, own) => this.#calleesOf(endpoint).receive(own))
    if (event.type === 'badInput') this.#certificates.monitor?.noteRejection(event)
    if (event.type === 'identityChanged') this.#links.onReplaced(event.address)
    if (event.type === 'linkDown') this.#linked.delete(event.uid)
    if (event.type !== 'linkUp') return
    this.#linked.set(event.peer.uid, event.peer)
    this.#follower.consider(event.peer)
  }

  #onChange(): void {
    const { members } = this.#follower.view
    const before = this.members
    if (members !== before) {
      this.#state = { ...this.#state, members }
      this.#routing.pools.onMembersChanged()
      const uids = new Set(members.map(({ uid }) => uid))
      const gone = before.filter(({ uid }) => !uids.has(uid))
      this.#allMembers.onUnreachable(members.filter(({ reachability }) => reachability === 'unreachable'))
      for (const { uid } of gone) for (const endpoint of this.#endpoints.both) this.#endLater(endpoint, uid)
      this.#publish({ type: 'membersChanged', members })
    }
    const { contact } = this
    if (contact !== undefined) this.#recovery.finish()
    if (contact?.uid !== this.#contact) {
      this.#contact = contact?.uid
      const { log } = this.#parts
      if (contact !== undefined)
        log.info(this.toJSON(), `receiving the member list from ${peerText(contact)}`)
      else log.warn(this.toJSON(), `cannot update the member list (${this.fault}); using the last known one`)
      this.#publish({ type: 'contactChanged', contact })
    }
    for (const look of [...this.#looks]) look()
  }

  /**
   * Ends the association with a removed member after a grace period, since its last responses may still
   * arrive. The uid is not banned: a new contact may simply not know the member yet.
   */
  #endLater({ plane }: MessagingEndpoint, uid: Uid): void {
    const association = plane.get(uid)
    if (association === undefined) return
    const end = () => this.members.some((member) => member.uid === uid) || plane.end(association, 'left')
    plane.set(new Deadline(end), plane.nowMs() + MESSAGING_LIMITS.farewellMs)
  }

  /** Calls all listeners, even if one throws. */
  #publish(event: ClientEvent): void {
    const { log, identity } = this.#parts
    logEvent(log, identity.nodeId, event)
    if (!this.#listeners.has(event.type) && log instanceof DefaultLogger) {
      this.#exceptions.onEvent(event)
      if (event.type === 'deadLetter') warnOfDeadLetter(log, identity.nodeId, event)
    }
    this.#listeners.emit(event)
  }

  async #shutDown(): Promise<void> {
    for (const router of this.#shardRouters.values()) router.close()
    this.#follower.stop()
    this.#recovery.stop()
    this.#certificates.monitor?.stop()
    for (const look of [...this.#looks]) look()
    await this.#starting?.catch(() => {})
    await this.#endpoints.close(
      (delayMs, task) => this.#environment.clock.schedule(delayMs, task),
      MESSAGING_LIMITS.closeTimeoutMs,
    )
    await this.#parts.transport.close()
    this.#waits.end('closed')
  }
}
