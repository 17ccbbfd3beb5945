/** A client's transport, and its connections to members. Each is dialled by the first call that needs it. */

import { type Address, formatAddress, type Uid } from '../../base/address.js'
import type { ShellClock } from '../../base/time/clock.js'
import { Deadline } from '../../base/time/deadlines.js'
import { nextTick } from '../../base/time/unfaked.js'
import { NodeCertificates, warnOfCertificate } from '../../cluster/diagnostics/node-certificates.js'
import { type LinkLayer, LinkRefs } from '../../cluster/lifecycle/link-refs.js'
import type { NodeSources } from '../../cluster/lifecycle/sources.js'
import { OnDemandDialer } from '../../messaging/dialing/dial-on-demand.js'
import { Redials } from '../../messaging/dialing/redials.js'
import { isSystemTopic } from '../../messaging/dispatch/topics.js'
import type { MessagingEndpoint, MessagingEvent } from '../../messaging/endpoint.js'
import { Endpoints } from '../../messaging/endpoints.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import type { RequestOptions, Sender } from '../../messaging/messaging.js'
import type { PeerLink } from '../../messaging/peers/peer-link.js'
import { ownRequests } from '../../messaging/shutdown/own-calls.js'
import type { TlsOptions, Transport, TransportEvent } from '../../transport/transport.js'
import type { TransportPlan } from '../create-transport.js'
import { isInUse } from './pause-recovery.js'

/** The clocks and the randomness of a client. */
export interface ClientEnvironment extends NodeSources {
  readonly clock: ShellClock
}

export interface ClientConfig extends ClientEnvironment, TransportPlan {
  /** It has not been started. */
  readonly transport: Transport
  /** The addresses at which the search for a contact begins. */
  readonly contacts: readonly Address[]
  readonly zone: string | undefined
  /** The advertised host. */
  readonly host: string
  readonly tls: TlsOptions | undefined
}

export class MemberConnections {
  readonly certificates: NodeCertificates
  readonly endpoints: Endpoints
  readonly contacts: ContactLinks
  /** Finds or dials the connection for the application's calls. */
  readonly dialer: OnDemandDialer
  /** The peers that have a control link. */
  readonly connected = new Map<Uid, Sender>()
  readonly #systemDialer: OnDemandDialer
  /** The number of pending polls on each link. */
  readonly #polls = new WeakMap<PeerLink, number>()
  readonly #config: ClientConfig
  #binding: Promise<Address> | undefined

  constructor(config: ClientConfig, emit: (event: MessagingEvent) => void) {
    const { transport, contacts, messaging, dial, clock, random } = config
    this.#config = config
    this.contacts = new ContactLinks(transport, contacts)
    const redialsOf = (side: 'user' | 'system') => {
      const plane = () => this.endpoints[side].plane
      return new Redials({ plane, links: this.contacts.layer(), dial, waitsIfBusy: false, random })
    }
    const [user, system] = [redialsOf('user'), redialsOf('system')]
    const links = (isSystem: boolean) => (isSystem ? system : user).links
    this.endpoints = new Endpoints(messaging, { clock, random, defer: nextTick, transport, links, emit })
    this.dialer = new OnDemandDialer(this.endpoints.user, transport, user)
    this.#systemDialer = new OnDemandDialer(this.endpoints.system, transport, system)
    this.certificates = new NodeCertificates(config.tls, {
      host: config.host,
      clock,
      publish: (event) => warnOfCertificate(config.log, event),
      transport: () => transport,
      endpoints: () => this.endpoints.both,
    })
    for (const one of this.endpoints.both)
      one.certificateNote = (peer) => this.certificates.monitor?.noteFor(peer)
  }

  /** True while a call of the application waits for a member or for its response. */
  get hasPendingCalls(): boolean {
    const { user } = this.endpoints
    return user.heldCalls.size > 0 || ownRequests(user).some(({ topic }) => !isSystemTopic(topic))
  }

  /** Resolves with the bound address, for `start`. `onEvent` must pass each event to `receive`. */
  listen(onEvent: (event: TransportEvent) => void): Promise<Address> {
    this.#binding = this.#config.transport.start((batch) => {
      for (const event of batch) onEvent(event)
    })
    return this.#binding
  }

  start(address: Address): void {
    const { uid, nodeId } = this.#config.settings.identity
    this.endpoints.introduce({ uid, nodeId, address, bind: address })
    this.certificates.monitor?.start()
  }

  async close(): Promise<void> {
    const { clock, transport } = this.#config
    this.certificates.monitor?.stop()
    await this.#binding?.catch(() => {})
    await this.endpoints.close(
      (delayMs, task) => clock.schedule(delayMs, task),
      MESSAGING_LIMITS.closeTimeoutMs,
    )
    await transport.close()
  }

  /** Finds or dials the connection for skein's own traffic. */
  systemLinkTo(member: Sender, isStream = false): PeerLink {
    return this.#dialerOf(this.endpoints.forSystem(member, isStream)).of(member)
  }

  /** Sends a request that does not keep its connection from counting as idle. */
  async poll(to: Sender, topic: string, version: string, options: RequestOptions): Promise<Uint8Array> {
    const link = this.systemLinkTo(to)
    this.#polls.set(link, (this.#polls.get(link) ?? 0) + 1)
    try {
      return await link.request(topic, version, options)
    } finally {
      this.#polls.set(link, this.#polls.get(link)! - 1)
    }
  }

  receive(event: TransportEvent): void {
    this.endpoints.onTransportEvent(event, (endpoint, own) => this.#dialerOf(endpoint).receive(own))
    if (event.type === 'badInput') this.certificates.monitor?.noteRejection(event)
    else if (event.type === 'identityChanged') this.contacts.onReplaced(event.address)
    else if (event.type === 'linkDown') this.connected.delete(event.uid)
    else if (event.type === 'linkUp') this.connected.set(event.peer.uid, event.peer)
  }

  /** Call it after a process pause of `pauseMs`. */
  dropIdle(pauseMs: number): void {
    for (const { plane } of this.endpoints.both)
      for (const { client: link } of [...plane.associations()])
        if (!isInUse(link, this.#polls.get(link) ?? 0, pauseMs)) plane.end(link.association, 'unreachable')
    for (const { plane } of this.endpoints.both) plane.dormant.clear()
  }

  /**
   * Ends the association with a removed member after a grace period, since its last responses may still
   * arrive. The uid is not banned: a new contact may simply not know the member yet.
   */
  dropLater(uid: Uid, isListedAgain: () => boolean): void {
    for (const { plane } of this.endpoints.both) {
      const association = plane.get(uid)
      if (association === undefined) continue
      const end = () => isListedAgain() || plane.end(association, 'left')
      plane.set(new Deadline(end), plane.nowMs() + MESSAGING_LIMITS.farewellMs)
    }
  }

  #dialerOf({ isSystem }: MessagingEndpoint): OnDemandDialer {
    return isSystem ? this.#systemDialer : this.dialer
  }
}

/**
 * Dials a client's control links. A call names the incarnation that it expects, and the transport refuses any
 * other. While the client searches for a contact, its member list may be out of date. A contact address then
 * accepts any incarnation, and so does the address of a member that has been replaced.
 */
class ContactLinks {
  readonly #contacts: readonly Address[]
  readonly #refs: LinkRefs
  readonly #forSearch: LinkLayer
  /** The addresses that the search dials. Empty between searches. */
  readonly #searched = new Map<string, Address>()

  constructor(transport: LinkLayer, contacts: readonly Address[]) {
    this.#contacts = contacts
    this.#refs = new LinkRefs({
      connect: (address, uid) =>
        transport.connect(address, this.#searched.has(formatAddress(address)) ? undefined : uid),
      disconnect: (address) => transport.disconnect(address),
    })
    this.#forSearch = this.#refs.layer()
  }

  /** Returns a new, independent claim on the links. */
  layer(): LinkLayer {
    return this.#refs.layer()
  }

  startSearch(): void {
    for (const address of this.#contacts) this.#dial(address)
  }

  endSearch(): void {
    for (const address of this.#searched.values()) this.#forSearch.disconnect(address)
    this.#searched.clear()
  }

  /** Another incarnation than the expected one has answered at this address. */
  onReplaced(address: Address): void {
    if (this.#searched.size > 0) this.#dial(address)
  }

  #dial(address: Address): void {
    this.#searched.set(formatAddress(address), address)
    this.#forSearch.connect(address)
  }
}
