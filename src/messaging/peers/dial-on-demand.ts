/**
 * The peers of a transport without membership. Nobody watches them, and nobody says when one is back or has been replaced. So whoever has
 * something for a peer that was out of reach dials it now, and does not wait out a back-off; a peer for which nothing waits is not dialled
 * at all; and what was sent to an address while nobody could be reached there goes to whoever is found there in the end.
 */
import { type Address, addressKey, parseAddress, type Uid } from '../../core/model/address.js'
import { Deadline } from '../../time/deadlines.js'
import type { DialOptions, PeerHello, Transport, TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { Sender } from '../messaging.js'
import type { PeerLink } from './peer-link.js'
import { isAhead, type Mark, markOf, passOn, takeUnsent, type Unsent } from './unsent.js'

/** Of a peer that has been without a socket. */
interface Outage {
  /** Where that begins which was queued meanwhile. */
  mark: Mark | undefined
  /** Some of it is meant for this incarnation, and for no other. */
  isPersonal: boolean
  failedAtMs: number
  /** Somebody is there and will not have us: asking more often would only fill its log. */
  isRefusing: boolean
  /** The dial that is about to be told as failed has been refused, or has found a successor. */
  answer: 'refusal' | 'successor' | undefined
  readonly redial: Deadline
}

export class Callees {
  private readonly outages = new WeakMap<PeerLink, Outage>()
  /** Under which this node has dialled itself. */
  private readonly ownNames = new Set<string>()
  /** Between the end of one association and the beginning of the next. */
  private estate: { readonly unsent: readonly Unsent[]; readonly heir: () => PeerLink } | undefined

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly transport: Pick<Transport, 'probe'>,
    private readonly dial: DialOptions,
  ) {}

  /** Whoever lives at an address; something is about to be sent there. */
  at(address: Address): PeerLink {
    // A listener of dead letters does not overtake what is being passed on.
    this.settleEstate()
    const { plane, self } = this.endpoint
    const isOwn = this.ownNames.size > 0 && this.ownNames.has(addressKey(address))
    const link = plane.ensureAt(isOwn ? self!.address : address).client
    if (!link.association.hasSocket) this.onWanted(link)
    return link
  }

  /** This incarnation; something is about to be sent to it. */
  of({ uid, address, nodeId }: Sender): PeerLink {
    this.settleEstate()
    const link = this.endpoint.plane.ensure(uid, address, nodeId).client
    if (!link.association.hasSocket) this.onWanted(link).isPersonal = true
    return link
  }

  /** Every event of the transport, on its way to the data plane. */
  onTransportEvent(event: TransportEvent): void {
    switch (event.type) {
      case 'gated':
        return this.onGated(event)
      case 'linkUp':
      case 'laneOpened':
        this.onFound(event.peer.address, event.peer)
        break
      case 'identityChanged':
        this.onFound(event.address, event.actual)
        this.noteAnswer(event.address, 'successor')
        break
      case 'refused':
        if (event.reason === 'sameUid' && event.isUnproven !== true) this.onSelfFound(event.address)
        else if (!PASSING_REFUSALS.has(event.reason)) this.noteAnswer(event.address, 'refusal')
        break
      case 'badInput':
        this.noteAnswer(parseAddress(event.remote), 'refusal')
        break
      case 'laneFailed':
        if (event.reason === 'handshake') this.askWhoIsThere(event.uid)
    }
    this.endpoint.plane.onTransportEvent(event)
  }

  private linkAt(address: Address): PeerLink | undefined {
    return this.endpoint.plane.getAt(addressKey(address))?.client
  }

  private outageOf(link: PeerLink): Outage {
    const outage = this.outages.get(link) ?? {
      mark: undefined,
      isPersonal: false,
      failedAtMs: Number.NEGATIVE_INFINITY,
      isRefusing: false,
      answer: undefined,
      redial: new Deadline(() => this.redial(link)),
    }
    this.outages.set(link, outage)
    return outage
  }

  private onWanted(link: PeerLink): Outage {
    const { plane } = this.endpoint
    const { association } = link
    const outage = this.outageOf(link)
    if (!isAhead(outage.mark, link)) {
      outage.mark = markOf(link)
      // Nothing before the mark is passed on. The large lane has no mark.
      if (association.large?.isNeeded !== true) outage.isPersonal = false
    }
    if (!association.hasUnacked && link.waitingBytes === 0) outage.isPersonal = false
    const { gatedUntilMs } = association
    if (gatedUntilMs === undefined || (outage.isRefusing && plane.nowMs() < gatedUntilMs)) return outage
    // A request waits for the outcome of a dial, instead of being refused for that of an old one.
    association.gatedUntilMs = undefined
    if (association.wanted && !outage.isRefusing)
      plane.set(outage.redial, outage.failedAtMs + this.dial.backoffMinMs)
    return outage
  }

  /** A wish that is new waits for no back-off. */
  private redial({ association }: PeerLink): void {
    const { plane } = this.endpoint
    if (association.linked || association.ended !== undefined) return
    plane.giveUpLink(association)
    for (const lane of association.lanes()) if (lane.isNeeded) plane.queued(association, lane)
  }

  private noteAnswer(address: Address | undefined, answer: Outage['answer']): void {
    const link = address === undefined ? undefined : this.linkAt(address)
    if (link !== undefined && !link.association.linked) this.outageOf(link).answer = answer
  }

  private onGated(event: Extract<TransportEvent, { type: 'gated' }>): void {
    const { plane } = this.endpoint
    const link = this.linkAt(event.address)
    if (link === undefined || link.association.linked) return
    const outage = this.outageOf(link)
    const answer = event.reason === 'handshake' ? outage.answer : undefined
    outage.answer = undefined
    // That dial was for the one before.
    if (answer === 'successor') return
    outage.isRefusing = answer === 'refusal'
    outage.failedAtMs = plane.nowMs()
    plane.onTransportEvent(event)
    const { association } = link
    if (association.hasSocket || association.ended !== undefined) return
    if (plane.isClosing) return plane.end(association, 'closed')
    const { backoffWatchedMaxMs } = this.dial
    if (!association.hasWork) plane.giveUpLink(association)
    else if (event.retryInMs > backoffWatchedMaxMs && !outage.isRefusing)
      plane.set(outage.redial, outage.failedAtMs + backoffWatchedMaxMs)
  }

  /** A host that has started anew has said nothing on the old link, which seems to stand. A lane that fails beside it is the first sign. */
  private askWhoIsThere(uid: Uid): void {
    const association = this.endpoint.plane.get(uid)
    if (association !== undefined) this.transport.probe(uid, association.address)
  }

  private onFound(address: Address, peer: PeerHello): void {
    const { plane } = this.endpoint
    const link = this.linkAt(address)
    if (link?.association.isReplacedBy(peer.uid) !== true) return
    // Where the successor is quarantined it all comes back to the link that has ended, which tells of each as lost.
    this.handOver(link, () => plane.ensureIfRoom(peer.uid, address, peer.nodeId)?.client ?? link)
  }

  private onSelfFound(address: Address): void {
    if (this.ownNames.size >= MESSAGING_LIMITS.ownNamesMax) this.ownNames.clear()
    this.ownNames.add(addressKey(address))
    const link = this.linkAt(address)
    if (link?.association.uid === '') this.handOver(link, () => this.at(address))
  }

  private handOver(link: PeerLink, heir: () => PeerLink): void {
    const outage = this.outages.get(link)
    const unsent = outage === undefined || outage.isPersonal ? [] : takeUnsent(link, outage.mark)
    if (unsent.length > 0) this.estate = { unsent, heir }
    this.endpoint.plane.end(link.association, 'peerReset', () => this.settleEstate())
  }

  private settleEstate(): void {
    const { estate } = this
    if (estate === undefined) return
    this.estate = undefined
    const heir = estate.heir()
    // It may be replaced in its turn before anything has left.
    if (!heir.association.hasSocket) this.onWanted(heir)
    passOn(estate.unsent, heir)
  }
}

/** Of a peer that ends, or has too much to do for a moment. */
const PASSING_REFUSALS: ReadonlySet<string> = new Set(['shuttingDown', 'busy'])
