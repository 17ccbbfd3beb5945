/**
 * Finds the link for each send of a client or standalone transport, which has no membership to tell it that a peer
 * is back or replaced. `Redials` decides when to dial.
 *
 * - A send to a disconnected peer waits for a prompt dial, unless the peer has refused this node.
 * - A peer with nothing queued is not redialed.
 * - Messages queued for an address during an outage go to the incarnation that is eventually found there.
 */
import { type Address, addressKey, isDialable, sameAddress, type Uid } from '../../base/address.js'
import type { PeerHello, Transport, TransportEvent } from '../../transport/transport.js'
import { reportedTopic } from '../dispatch/dead-letters.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { PeerLink } from '../peers/peer-link.js'
import {
  isAhead,
  type Mark,
  markOf,
  passOn,
  takeUnsent,
  takeUnsentStreams,
  type Unsent,
} from '../peers/unsent.js'
import type { OpenedStream } from '../streams/stream.js'
import type { Sender } from '../types.js'
import type { FailedDial } from './dial-outcomes.js'
import type { Redials } from './redials.js'

/** What has been queued for a peer while it was disconnected. */
interface Outage {
  /** The outbox position of the first such message. */
  mark: Mark | undefined
  /** The address that those messages name. */
  address: Address
  /** True if one of them names this incarnation, or another address. They must then not move to a successor. */
  isPinned: boolean
}

interface Handover {
  readonly unsent: readonly Unsent[]
  readonly streams?: readonly OpenedStream[]
  readonly successor: () => PeerLink
}

export class OnDemandDialer {
  private readonly outages = new WeakMap<PeerLink, Outage>()
  /** Addresses that turned out to be aliases of this node. */
  private readonly ownAliases = new Set<string>()
  /** Unsent messages in transit between an ended association and its successor. */
  private handover: Handover | undefined

  constructor(
    protected readonly endpoint: MessagingEndpoint,
    private readonly transport: Pick<Transport, 'probe'>,
    protected readonly redials: Redials,
  ) {
    redials.listeners.push((failure, retryInMs) => {
      const link = this.linkAt(failure.address)
      if (link?.association.linked === false) this.onDialFailed(link, failure, retryInMs)
    })
  }

  /** Returns the link to whichever incarnation is at this address, and prepares it for a send. */
  at(address: Address): PeerLink {
    // Finish first, so that a send from a dead-letter listener cannot overtake the messages being moved.
    this.finishHandover()
    const { plane, self } = this.endpoint
    const isOwn = this.ownAliases.size > 0 && this.ownAliases.has(addressKey(address))
    const link = plane.ensureAt(isOwn ? self!.address : address).client
    if (link.association.hasSocket) return link
    const outage = this.prepareForSend(link)
    if (!sameAddress(outage.address, address)) outage.isPinned = true
    return link
  }

  /** Returns the link to one specific incarnation, and prepares it for a send. */
  of({ uid, address, nodeId }: Sender): PeerLink {
    this.finishHandover()
    const link = this.endpoint.plane.ensure(uid, address, nodeId).client
    if (!link.association.hasSocket) this.prepareForSend(link).isPinned = true
    return link
  }

  /** Passes an event of a client's transport to `Redials` and the data plane. */
  receive(event: TransportEvent): void {
    this.redials.onTransportEvent(event)
    this.onTransportEvent(event)
  }

  /** Inspects a transport event and forwards it to the data plane. `Redials` must have seen it. */
  onTransportEvent(event: TransportEvent): void {
    const { plane } = this.endpoint
    switch (event.type) {
      case 'gated':
        return
      case 'linkUp':
      case 'laneOpened':
        this.onIncarnationFound(event.peer.address, event.peer)
        break
      case 'identityChanged':
        this.onIncarnationFound(event.address, event.actual)
        break
      case 'refused':
        if (event.reason === 'sameUid' && event.isUnproven !== true) this.onSelfFound(event.address)
        break
      case 'laneFailed':
        if (event.reason === 'handshake') this.probeIdentity(event.uid)
    }
    plane.onTransportEvent(event)
    if (event.type === 'linkUp')
      this.redials.onLinked(plane.get(event.peer.uid)?.address ?? event.peer.address)
  }

  protected linkAt(address: Address): PeerLink | undefined {
    return this.endpoint.plane.getAt(addressKey(address))?.client
  }

  /** Fails the requests that wait for the peer, and stops dialling it unless messages wait too. */
  protected onDialFailed({ association }: PeerLink, failure: FailedDial, retryInMs: number): void {
    const { plane } = this.endpoint
    // The association ends with the quarantine itself.
    if (failure.kind === 'quarantined') return
    plane.onGated(association, failure, retryInMs)
    if (association.hasSocket || association.ended !== undefined) return
    if (plane.isClosing) plane.end(association, 'closed')
    else if (!association.hasWork) plane.dials.releaseLink(association)
  }

  /** A new call fails at once, because of a recent dial. */
  protected onCallRefused(_link: PeerLink, _failure: FailedDial): void {}

  /** Whether messages wait that are meant for whichever process answers at the address. */
  protected waitsForAnyProcess(link: PeerLink): boolean {
    const outage = this.outages.get(link)
    return outage?.isPinned === false && isAhead(outage.mark, link)
  }

  /** Keeps the queued messages from moving to a successor. */
  protected pin(link: PeerLink): void {
    this.outageOf(link).isPinned = true
  }

  /** Ends the link. The messages that may move go to `successor`, or else to the address that they name. */
  protected handOver(link: PeerLink, successor: () => PeerLink): void {
    const { address, mark, isPinned } = this.outages.get(link) ?? { ...this.outageOf(link), isPinned: true }
    const unsent = isPinned ? [] : takeUnsent(link, mark)
    const isElsewhere = !sameAddress(address, link.association.address)
    const streams = isPinned ? [] : takeUnsentStreams(link)
    if (unsent.length + streams.length > 0)
      this.handover = { unsent, streams, successor: isElsewhere ? () => this.at(address) : successor }
    this.endpoint.plane.end(link.association, 'peerReset', () => this.finishHandover())
  }

  /** Ends the link as unreachable. Its unsent requests wait on a new link to the same peer, each for its own timeout. */
  protected endButKeepRequests(link: PeerLink): void {
    const { association, sender } = link
    const { address, mark, isPinned } = this.outageOf(link)
    const unsent = takeUnsent(link, mark)
    const requests = unsent.filter(({ pending }) => pending !== undefined)
    const successor = () => {
      const next = isPinned && sender.uid !== '' ? this.of(sender) : this.at(address)
      if (!next.association.linked) next.association.dialFault ??= association.dialFault
      return next
    }
    if (requests.length > 0) this.handover = { unsent: requests, successor }
    const lost = unsent.flatMap(({ pending, topic, bytes }) =>
      pending === undefined ? { topic: reportedTopic(topic, bytes), size: bytes.length } : [],
    )
    this.endpoint.plane.end(association, 'unreachable', () => this.finishHandover())
    for (const { topic, size } of lost) link.deadLetters('unreachable').add(topic, size, false)
    link.closeLetters()
  }

  /** If the successor is quarantined, the messages return to the ended link, which reports them as lost. */
  protected successorOf(link: PeerLink, { uid, nodeId }: PeerHello): PeerLink {
    return this.endpoint.plane.ensureIfRoom(uid, link.association.address, nodeId)?.client ?? link
  }

  private outageOf(link: PeerLink): Outage {
    const { address } = link.association
    const outage = this.outages.get(link) ?? { mark: undefined, address, isPinned: false }
    this.outages.set(link, outage)
    return outage
  }

  private prepareForSend(link: PeerLink): Outage {
    const { association } = link
    const outage = this.outageOf(link)
    let isFirst = !association.hasUnacked && link.waitingBytes === 0
    if (!isAhead(outage.mark, link)) {
      outage.mark = markOf(link)
      // Messages before the mark are never moved, so they no longer pin the queue. The large lane has no
      // mark.
      isFirst ||= association.large?.isNeeded !== true
    }
    if (isFirst) {
      outage.address = association.address
      outage.isPinned = false
    }
    const refusal = association.linked ? undefined : this.redials.hurry(association.address)
    // Unless it is refused, a request waits for a new dial instead of failing because of the previous one.
    association.gatedUntilMs = refusal?.untilMs
    if (refusal !== undefined) this.onCallRefused(link, refusal.failure)
    return outage
  }

  /**
   * Probes a peer's identity after a lane handshake fails. After a host reboot the old link still looks open.
   */
  private probeIdentity(uid: Uid): void {
    const address = this.endpoint.plane.get(uid)?.address
    if (address !== undefined && isDialable(address)) this.transport.probe(uid, address)
  }

  private onIncarnationFound(address: Address, peer: PeerHello): void {
    const link = this.linkAt(address)
    if (link?.association.isReplacedBy(peer.uid) === true)
      this.handOver(link, () => this.successorOf(link, peer))
  }

  private onSelfFound(address: Address): void {
    if (this.ownAliases.size >= MESSAGING_LIMITS.ownNamesMax) this.ownAliases.clear()
    this.ownAliases.add(addressKey(address))
    const link = this.linkAt(address)
    if (link?.association.uid === '') this.handOver(link, () => this.at(address))
  }

  private finishHandover(): void {
    const { handover } = this
    if (handover === undefined) return
    this.handover = undefined
    const successor = handover.successor()
    // Start a new outage record: the successor may also be replaced before anything is sent.
    if (!successor.association.hasSocket) this.prepareForSend(successor)
    passOn(handover.unsent, successor)
    if (handover.streams?.length) successor.streams.takeOver(handover.streams)
  }
}
