/**
 * The dial policy of a standalone transport. An address is a name for whichever process answers there, whatever
 * that process advertises. These rules add to those of `OnDemandDialer`:
 *
 * - Several names of one process share its association, which is dialled at the name that connected last. If
 *   another process answers there, the association returns to the name before it.
 * - A process that answers a dial replaces the one that the name led to before. A precautionary dial replaces
 *   none, because that one may be finishing its calls during a deployment.
 * - If two lanes in a row reach another process than their link, a balancer spreads the connections.
 * - A failed dial leaves its cause on the association, for the errors of its calls.
 * - A slow handshake fails no request.
 */

import { type Address, addressKey, formatAddress, parseAddress } from '../../core/model/address.js'
import { needsAction } from '../../options/default-logger.js'
import type { Logger } from '../../options/types.js'
import type { DialFault } from '../../transport/data/association.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import type { DialOptions, PeerHello, Transport, TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { PeerLink } from '../peers/peer-link.js'
import { faultOf, HUNG_UP, MOVED, type Rejection, SLOW, SPREAD } from './dial-faults.js'
import { OnDemandDialer } from './dial-on-demand.js'

type EventOf<T> = Extract<TransportEvent, { type: T }>

export class ByNameDialer extends OnDemandDialer {
  /** The addresses whose latest lane reached another process than its link. */
  private readonly missed = new Set<string>()
  /** The link whose next `gated` event has been explained by the event before it. */
  private explained: PeerLink | undefined
  /** The name that a link had before its current one. */
  private readonly formerNames = new WeakMap<PeerLink, Address>()

  constructor(
    endpoint: MessagingEndpoint,
    transport: Pick<Transport, 'probe'>,
    dial: DialOptions,
    private readonly log: Logger,
  ) {
    super(endpoint, transport, dial)
  }

  /** Whether the event is a failure of a lane dial that nothing waits for, beside an open lane. */
  isPrecautionFailure(event: TransportEvent): boolean {
    if (event.type !== 'identityChanged' && event.type !== 'laneFailed') return false
    const association = this.endpoint.plane.get(event.type === 'laneFailed' ? event.uid : event.expected)
    const lane = association?.opening
    if (lane === undefined || lane.isNeeded || lane.socket !== undefined) return false
    return association!.linked && association!.hasSocket
  }

  override onTransportEvent(event: TransportEvent): void {
    switch (event.type) {
      case 'linkUp':
        return this.onLinkUp(event)
      case 'laneOpened':
        this.missed.delete(addressKey(event.peer.address))
        break
      case 'identityChanged':
        return this.onIdentityChanged(event)
      case 'refused':
      case 'badInput':
        super.onTransportEvent(event)
        return this.onRejection(event)
      case 'gated':
        if (event.isAccepted === true) return this.onSlowHandshake(event)
        this.explain(event)
    }
    super.onTransportEvent(event)
  }

  private onLinkUp(event: EventOf<'linkUp'>): void {
    const { plane } = this.endpoint
    const { peer } = event
    const link = this.linkAt(peer.address)
    const known = link?.association.uid === '' ? plane.get(peer.uid) : undefined
    if (known !== undefined) {
      this.formerNames.set(known.client, known.address)
      this.outageOf(known.client).isPinned = true
      plane.rename(known, link!.association)
    } else if (link?.association.linked === false && ![peer.uid, ''].includes(link.association.uid))
      this.handOver(link, () => this.successorOf(link, peer))
    super.onTransportEvent(event)
    if (known === undefined) return
    if (link!.association.large !== undefined) known.client.streams.takeOver(link!.streams)
    this.handOver(link!, () => known.client)
  }

  private onIdentityChanged(event: EventOf<'identityChanged'>): void {
    const { address, expected, actual } = event
    const link = this.linkAt(address)
    if (link?.association.uid !== expected) return super.onTransportEvent(event)
    if (this.returnToFormerName(link)) return
    if (!link.association.linked) {
      // The next dial accepts any process, because a name with several DNS records may lead to a third.
      this.handOver(link, () => this.at(address))
      return this.recordHandshakeResult(address, 'successor')
    }
    const name = addressKey(address)
    const successor = () => this.successorOf(link, actual)
    if (this.missed.delete(name)) return this.giveUp(link, SPREAD, successor, this.dial.backoffWatchedMaxMs)
    if (this.missed.size >= TRANSPORT_LIMITS.wantedPeersMax) this.missed.clear()
    this.missed.add(name)
    link.association.dialFault = MOVED
    this.handOver(link, successor)
    // The successor takes the name even without messages, because the former link may stay up.
    successor()
  }

  /** The process still holds its link, so the calls under its other name must not fail or move. */
  private returnToFormerName(link: PeerLink): boolean {
    const { plane } = this.endpoint
    const former = this.formerNames.get(link)
    this.formerNames.delete(link)
    if (former === undefined || !link.association.linked || this.linkAt(former) !== undefined) return false
    this.outageOf(link).isPinned = true
    plane.move(link.association, former)
    return true
  }

  /** If the successor is quarantined, the messages return to the ended link, which reports them as lost. */
  private successorOf(link: PeerLink, { uid, nodeId }: PeerHello): PeerLink {
    return this.endpoint.plane.ensureIfRoom(uid, link.association.address, nodeId)?.client ?? link
  }

  private onRejection(event: Rejection): void {
    const address = event.type === 'refused' ? event.address : parseAddress(event.remote)
    const link = address === undefined ? undefined : this.linkAt(address)
    const fault = faultOf(event)
    if (link === undefined || (link.association.hasSocket && fault.kind !== 'lasting')) return
    const { association } = link
    // Only a probe was rejected, such as one that checks a router's server name.
    if (association.linked && association.opening === undefined) return
    if (event.reason === 'quarantined') {
      // No `gated` event follows. An association that knows the incarnation ends with the quarantine itself.
      if (association.uid === '')
        this.giveUp(link, fault, () => this.at(association.address), this.dial.backoffMinMs)
      return
    }
    this.explained = link
    if (fault.kind === 'lasting' && association.dialFault?.text !== fault.text)
      this.warn(association.address, fault)
    association.dialFault = fault
    // Calls on an open lane can still succeed.
    if (fault.kind !== 'lasting' || association.hasSocket) return
    link.onUnreachable()
    if (association.large !== undefined) link.streams.onUnreachable()
  }

  private explain({ address, reason }: EventOf<'gated'>): void {
    const link = this.linkAt(address)
    const isExplained = link === this.explained
    this.explained = undefined
    if (link === undefined || link.association.linked) return
    if (reason === 'handshake' && (isExplained || this.outageOf(link).handshakeResult === 'successor')) return
    this.missed.delete(addressKey(address))
    link.association.dialFault = reason === 'handshake' ? HUNG_UP : undefined
  }

  private onSlowHandshake({ address, retryInMs }: EventOf<'gated'>): void {
    const { plane } = this.endpoint
    const link = this.linkAt(address)
    if (link === undefined || link.association.linked || link.association.hasSocket) return
    const { association } = link
    if (plane.isClosing) return plane.end(association, 'closed')
    // Only the requests that wait now extend the deadline, so that later ones cannot postpone it for ever.
    if (association.dialFault !== SLOW && association.hasUnreachableDeadline) {
      const { unreachableDeadline } = association
      plane.set(unreachableDeadline, Math.max(unreachableDeadline.atMs, link.requests.lastDeadlineMs))
    }
    association.dialFault = SLOW
    association.gatedUntilMs = undefined
    const outage = this.outageOf(link)
    outage.refusesHandshake = false
    const { backoffWatchedMaxMs } = this.dial
    if (!association.hasWork && !link.isWaiting) plane.dials.releaseLink(association)
    else if (association.hasWork && retryInMs > backoffWatchedMaxMs)
      plane.set(outage.redial, plane.nowMs() + backoffWatchedMaxMs)
  }

  /** Fails everything that waits for the address, and refuses requests to it for `holdMs`. */
  private giveUp(link: PeerLink, fault: DialFault, next: () => PeerLink, holdMs: number): void {
    const { plane } = this.endpoint
    this.warn(link.association.address, fault)
    link.association.dialFault = fault
    plane.end(link.association, 'unreachable')
    const holder = next()
    // The process may work under another name.
    if (holder.association.linked || holder.association.hasSocket) return
    holder.association.dialFault = fault
    holder.association.gatedUntilMs = plane.nowMs() + holdMs
    this.outageOf(holder).refusesHandshake = true
  }

  /** The sender of a one-way message gets no error, so the log names the cause too. */
  private warn(address: Address, { kind, text }: DialFault): void {
    const log = kind === 'lasting' ? needsAction(this.log, 'SKEIN_HANDSHAKE_REFUSED', text) : this.log
    log.warn({ nodeId: this.endpoint.self?.nodeId }, `cannot connect to ${formatAddress(address)}: ${text}`)
  }
}
