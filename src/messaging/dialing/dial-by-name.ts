/**
 * The naming rules of a standalone transport. An address is a name for whichever process answers this node's dial
 * there, whatever that or any other process advertises. These rules add to those of `OnDemandDialer`:
 *
 * - Several names of one process share its association, which is dialled at the name that connected last. If that
 *   dial fails, or finds another process, the other names get their turn.
 * - A process that answers a dial replaces the one that the name led to before. A precautionary dial replaces
 *   none, because that one may be finishing its calls during a deployment.
 * - A process that has also dialled this node only loses its name if their link is fresh. A balancer has chosen it
 *   for that link, and its own calls must continue.
 * - If two lanes in a row reach another process than their link, a balancer spreads the connections.
 * - A failed dial leaves its cause on the association, for the errors of its calls.
 * - A slow or busy listener fails no unsent request. Such a request neither extends nor uses up the
 *   `unreachableTimeoutMs` of other calls: when that has passed, it moves to a new link.
 */

import {
  type Address,
  addressKey,
  formatAddress,
  isDialable,
  placeholderAddress,
  placeholderUid,
  sameAddress,
  type Uid,
} from '../../base/address.js'
import { needsAction } from '../../base/options/default-logger.js'
import type { Logger } from '../../base/options/types.js'
import type { DialFault } from '../../transport/data/association.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import type { PeerHello, Transport, TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { PeerLink } from '../peers/peer-link.js'
import { hasOnlyUnsentRequests, takeUnsentStreams } from '../peers/unsent.js'
import type { Sender } from '../types.js'
import { AliasHold } from './alias-hold.js'
import { faultOf, MOVED, type Rejection, SPREAD, TOO_MANY_PEERS } from './dial-faults.js'
import { OnDemandDialer } from './dial-on-demand.js'
import { type FailedDial, rejectedAddress } from './dial-outcomes.js'
import { DIAL_LIMITS } from './limits.js'
import type { Peer, PeerNames } from './peer-names.js'
import type { Redials } from './redials.js'

type EventOf<T> = Extract<TransportEvent, { type: T }>

export class ByNameDialer extends OnDemandDialer {
  /** The addresses whose latest lane reached another process than its link. */
  private readonly missed = new Set<string>()
  /** When this node last completed a link to each linked process. */
  private readonly linkedAtMs = new Map<Uid, number>()
  private hasWarnedOfLimit = false
  readonly aliases = new AliasHold(this.endpoint)

  constructor(
    endpoint: MessagingEndpoint,
    transport: Pick<Transport, 'probe'>,
    redials: Redials,
    private readonly names: PeerNames,
    private readonly log: Logger,
  ) {
    super(endpoint, transport, redials)
    endpoint.plane.expire = (association) => {
      if (association.dialFault?.kind === 'slow') this.endButKeepRequests(association.client)
      else endpoint.plane.end(association, 'unreachable')
    }
  }

  override at(address: Address): PeerLink {
    const uid = placeholderUid(address)
    if (uid !== undefined) return this.toSender({ uid, address, nodeId: '' })
    const link = super.at(address)
    this.aliases.onCall(link)
    return link
  }

  protected override handOver(link: PeerLink, successor: () => PeerLink): void {
    if (link.association.uid !== '') super.handOver(link, successor)
    else this.aliases.move(link, () => super.handOver(link, successor), successor)
  }

  /** Returns the link to a `context.from`. Its address is only a claim, so it binds no name. */
  toSender({ uid, address, nodeId }: Sender): PeerLink {
    const link = this.of({ uid, nodeId, address: placeholderAddress(uid) })
    if (!isDialable(link.association.address)) link.association.advertised ??= address
    return link
  }

  /** Frees the name for another process. The former one keeps its open lanes, but may never get another. */
  displace(uid: Uid, address: Address): void {
    const { plane } = this.endpoint
    const association = plane.get(uid)
    plane.unbind(address)
    if (association === undefined || this.names.unbind(association, address)) return
    this.names.unbindAll(association)
    this.pin(association.client)
    association.isDisplaced = true
  }

  /** Whether the event is a failure of a lane dial that nothing waits for, beside an open lane. */
  isPrecautionFailure(event: TransportEvent): boolean {
    if (event.type !== 'identityChanged' && event.type !== 'laneFailed') return false
    const association = this.endpoint.plane.get(event.type === 'laneFailed' ? event.uid : event.expected)
    const lane = association?.opening
    if (lane === undefined || lane.isNeeded || lane.socket !== undefined) return false
    return association!.linked && association!.hasSocket
  }

  /** An inbound connection must have a placeholder address here. See `InboundPeers.withoutClaims`. */
  override onTransportEvent(event: TransportEvent): void {
    switch (event.type) {
      case 'linkUp':
        return event.isInbound === true ? this.onInboundLink(event) : this.onOwnLink(event)
      case 'linkDown':
        this.linkedAtMs.delete(event.uid)
        break
      case 'laneOpened':
        this.missed.delete(addressKey(event.peer.address))
        break
      case 'identityChanged':
        return this.onIdentityChanged(event)
      case 'badInput':
        this.onLaneRejected(event)
    }
    super.onTransportEvent(event)
  }

  protected override onDialFailed(link: PeerLink, failure: FailedDial, retryInMs: number): void {
    const { association } = link
    const { kind, fault } = failure
    this.missed.delete(addressKey(failure.address))
    if (association.hasWork) this.endpoint.plane.dials.startUnreachableDeadline(association)
    if (association.wanted && this.names.tryNext(association)) return
    if (kind === 'slow') return this.waitForListener(link, fault)
    // An association that knows the incarnation ends with the quarantine itself.
    if (kind === 'quarantined' && association.uid !== '') return
    // Calls on an open lane can still succeed, so only a lasting fault is worth a report.
    if (!association.hasSocket || fault?.kind === 'lasting') this.setFault(link, fault)
    if (kind === 'quarantined') return this.endpoint.plane.end(association, 'unreachable')
    super.onDialFailed(link, failure, retryInMs)
  }

  protected override onCallRefused({ association }: PeerLink, { fault }: FailedDial): void {
    association.dialFault = fault
  }

  /** A name ends with the connections to its process, and the process cannot renew it by dialling. */
  private onInboundLink(event: EventOf<'linkUp'>): void {
    const known = this.endpoint.plane.get(event.peer.uid)
    if (
      known !== undefined &&
      !known.linked &&
      !known.hasSocket &&
      !known.wanted &&
      isDialable(known.address)
    )
      this.names.unbindAll(known)
    super.onTransportEvent(event)
  }

  private onOwnLink(event: EventOf<'linkUp'>): void {
    const { peer } = event
    this.linkedAtMs.set(peer.uid, this.endpoint.plane.nowMs())
    const link = this.linkAt(peer.address)
    if (link?.association.linked === false && ![peer.uid, ''].includes(link.association.uid))
      if (!this.leaveName(link, peer.address)) this.handOver(link, () => this.successorOf(link, peer))
    const known = this.endpoint.plane.get(peer.uid)
    const waiting = link?.association.uid === '' && known !== undefined ? link : undefined
    if (known !== undefined) this.names.bind(known, peer.address)
    super.onTransportEvent(event)
    if (waiting === undefined) return
    // The calls that waited for this name join those to the other names of the process.
    this.pin(known!.client)
    if (waiting.association.large !== undefined) known!.client.streams.takeOver(takeUnsentStreams(waiting))
    this.handOver(waiting, () => known!.client)
  }

  private onIdentityChanged({ address, expected, actual }: EventOf<'identityChanged'>): void {
    const link = this.endpoint.plane.get(expected)?.client
    if (link === undefined || this.leaveName(link, address)) return
    // The next dial accepts any process, because a name with several DNS records may lead to a third.
    if (!link.association.linked) return this.handOver(link, () => this.at(address))
    const name = addressKey(address)
    const isSpread = this.missed.delete(name)
    if (isSpread) {
      this.setFault(link, SPREAD)
      this.endpoint.plane.end(link.association, 'unreachable')
      this.redials.fail({ address, reason: 'handshake', kind: 'spread', fault: SPREAD })
    } else {
      if (this.missed.size >= TRANSPORT_LIMITS.wantedPeersMax) this.missed.clear()
      this.missed.add(name)
      link.association.dialFault = MOVED
      this.handOver(link, () => this.successorOf(link, actual))
    }
    // The successor takes the name even without messages, because the former link may stay up.
    this.successorOf(link, actual)
  }

  /**
   * Another process has answered at the address. Returns true if the link continues without that name, so that its
   * calls neither fail nor move.
   */
  private leaveName(link: PeerLink, address: Address): boolean {
    const { association } = link
    const isCurrent = sameAddress(association.address, address)
    if (isCurrent && !association.linked && this.waitsForAnyProcess(link)) return false
    if (!this.names.unbind(association, address)) {
      if (!this.isCallerBehindBalancer(association)) return false
      this.names.unbindAll(association)
    }
    if (isCurrent) this.pin(link)
    return true
  }

  private isCallerBehindBalancer({ uid, address, advertised }: Peer): boolean {
    if (advertised === undefined || sameAddress(advertised, address)) return false
    const linkedAtMs = this.linkedAtMs.get(uid) ?? Number.NEGATIVE_INFINITY
    return this.endpoint.plane.nowMs() < linkedAtMs + DIAL_LIMITS.freshLinkMs
  }

  protected override successorOf(link: PeerLink, peer: PeerHello): PeerLink {
    const successor = super.successorOf(link, peer)
    if (successor !== link) this.names.bind(successor.association, link.association.address)
    return successor
  }

  private onLaneRejected(event: Rejection): void {
    const address = rejectedAddress(event)
    const link = address && this.linkAt(address)
    // Without a lane dial, only a probe was rejected, such as one that checks a router's server name.
    if (link?.association.linked !== true || link.association.opening === undefined) return
    const { association } = link
    const fault = faultOf(event)
    if (event.reason === 'quarantined' || (association.hasSocket && fault.kind !== 'lasting')) return
    this.setFault(link, fault)
    // Calls can still succeed on an open lane, or under another name.
    if (fault.kind !== 'lasting' || association.hasSocket || this.names.of(association).length > 1) return
    link.onUnreachable()
  }

  private waitForListener(link: PeerLink, fault: DialFault | undefined): void {
    const { plane } = this.endpoint
    const { association } = link
    if (association.hasSocket) return
    if (plane.isClosing) return plane.end(association, 'closed')
    // The next call starts the deadline again.
    if (hasOnlyUnsentRequests(link)) plane.clear(association.unreachableDeadline)
    association.dialFault = fault
    association.gatedUntilMs = undefined
    if (!association.hasWork && !link.isWaiting) plane.dials.releaseLink(association)
  }

  /** The sender of a one-way message gets no error, so the log names a new cause too. */
  private setFault({ association }: PeerLink, fault: DialFault | undefined): void {
    const isNew = association.dialFault?.text !== fault?.text
    association.dialFault = fault
    const isLimit = fault === TOO_MANY_PEERS
    if (isLimit ? this.hasWarnedOfLimit : fault?.kind !== 'lasting' || !isNew) return
    this.hasWarnedOfLimit ||= isLimit
    needsAction(this.log, isLimit ? 'SKEIN_SHORTAGE' : 'SKEIN_HANDSHAKE_REFUSED', fault!.text).warn(
      { nodeId: this.endpoint.self?.nodeId },
      `cannot connect to ${formatAddress(association.address)}: ${fault!.text}`,
    )
  }
}
