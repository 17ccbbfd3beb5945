/**
 * The peers that dial a standalone transport. Such a peer is known by its uid. The address that it advertises is only
 * a *claim*: on this host, that address may lead nowhere, or to another process. A claim has three uses:
 *
 * - `context.from` shows it. With TLS, the transport has replaced a claim that the certificate lacks. That very
 *   object leads back to the peer while they are connected, but an equal address does not.
 * - If calls wait for a peer that has no name and no link, a probe looks for it there.
 * - If another process has that name, it may have been replaced, so this node dials the name soon.
 */
import {
  type Address,
  addressKey,
  isDialable,
  placeholderAddress,
  placeholderUid,
  sameAddress,
  type Uid,
} from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { DialOptions, PeerHello, Transport, TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { DIAL_LIMITS } from './limits.js'
import type { Peer } from './peer-names.js'
import { RedialSchedule } from './redial-schedule.js'
import type { Redials } from './redials.js'

type EventOf<T> = Extract<TransportEvent, { type: T }>

/** What the handshakes of a linked peer have shown. */
interface Shown {
  claim?: Address
  /** The name of this node's latest dial, and what `context.from` may show for it. */
  dialled?: { readonly name: Address; readonly certified: Address }
}

/** The probes for a peer without a name and a link. */
interface Search {
  readonly schedule: RedialSchedule
  readonly timer: Deadline
  notBeforeMs: number
  isProbing: boolean
}

interface InboundPorts {
  endpoint(): MessagingEndpoint
  readonly transport: Pick<Transport, 'probe'>
  readonly redials: Redials
  readonly dial: DialOptions
  random(): number
}

export class InboundPeers {
  private readonly linked = new Map<Uid, Shown>()
  /** The peer behind each claim that `context.from` shows. */
  private readonly claimants = new WeakMap<Address, Uid>()
  private readonly searches = new WeakMap<Peer, Search>()

  constructor(private readonly ports: InboundPorts) {}

  /** Returns the event with a placeholder for any claim, so that the layers above take no claim for a name. */
  withoutClaims(event: TransportEvent): TransportEvent {
    if (event.type === 'quarantinedBy') {
      const claim = this.linked.get(event.uid)?.claim
      const isClaim = claim !== undefined && sameAddress(claim, event.address)
      return isClaim ? { ...event, address: placeholderAddress(event.uid) } : event
    }
    if ((event.type !== 'linkUp' && event.type !== 'laneOpened') || !isInbound(event)) return event
    const { peer } = event
    if (placeholderUid(peer.address) === peer.uid) return event
    return { ...event, peer: { ...peer, address: placeholderAddress(peer.uid) } }
  }

  /** Takes the original event, after the data plane has handled it. */
  onTransportEvent(event: TransportEvent): void {
    switch (event.type) {
      case 'linkUp':
        return this.onLinkUp(event)
      case 'linkDown':
        return this.onLinkDown(event.uid)
      case 'laneOpened':
        return this.onLaneOpened(event)
      case 'identityChanged':
        return this.onOtherProcess(event.expected)
      case 'probed':
        return this.onProbed(event)
    }
  }

  /** Returns the claim of the peer, if it is worth a dial. */
  claimOf({ advertised }: Peer): Address | undefined {
    if (advertised === undefined || !isDialable(advertised)) return undefined
    return sameAddress(advertised, this.ports.endpoint().self!.address) ? undefined : advertised
  }

  /** Returns the linked peers that advertise the address. */
  claiming(address: Address): Peer[] {
    const { plane } = this.ports.endpoint()
    const peers: Peer[] = []
    for (const [uid, { claim }] of this.linked) {
      const peer = claim !== undefined && sameAddress(claim, address) ? plane.get(uid) : undefined
      if (peer !== undefined) peers.push(peer)
    }
    return peers
  }

  /** Returns the connected peer whose `context.from.address` this object is. */
  claimantOf(address: Address): Peer | undefined {
    const uid = this.claimants.get(address)
    if (uid === undefined) return undefined
    const { plane } = this.ports.endpoint()
    const peer = plane.get(uid)
    // Earlier calls may wait for a dial to the address, and must not be overtaken.
    return peer?.hasSocket === true && plane.getAt(addressKey(address))?.uid !== '' ? peer : undefined
  }

  /** Calls wait for a peer that has neither a name nor a link. */
  search(peer: Peer): void {
    if (this.claimOf(peer) === undefined) return
    const search = this.searchOf(peer)
    search.schedule.hurry(this.ports.endpoint().plane.nowMs())
    this.planProbe(search)
  }

  private onLinkUp(event: EventOf<'linkUp'>): void {
    const { peer, certifiedHost } = event
    const shown = this.linked.get(peer.uid) ?? {}
    this.linked.set(peer.uid, shown)
    const known = this.ports.endpoint().plane.get(peer.uid)
    if (known !== undefined) this.searches.get(known)?.schedule.reset()
    if (event.isInbound !== true) {
      const certified =
        certifiedHost === undefined ? peer.address : placeholderAddress(peer.uid, certifiedHost)
      shown.dialled = { name: peer.address, certified }
      return
    }
    shown.claim = peer.address
    if (known !== undefined) known.advertised = peer.address
    if (isDialable(peer.address)) this.checkName(peer)
  }

  /** After a host reboot, the link to the former process still looks open. */
  private checkName({ uid, address }: PeerHello): void {
    const { plane, self } = this.ports.endpoint()
    const holder = plane.getAt(addressKey(address))
    if (holder?.linked !== true) this.ports.redials.hurry(address)
    else if (holder.uid < uid && holder.uid !== self!.uid) this.ports.transport.probe(holder.uid, address)
  }

  private onLinkDown(uid: Uid): void {
    this.linked.delete(uid)
    const { plane } = this.ports.endpoint()
    const peer = plane.get(uid)
    if (peer?.hasLinkFailed === true && !isDialable(peer.address) && this.claimOf(peer) !== undefined)
      this.searchOf(peer).notBeforeMs = plane.nowMs() + DIAL_LIMITS.returnMs
  }

  /** Every message follows this event, so it settles `context.from`. */
  private onLaneOpened(event: EventOf<'laneOpened'>): void {
    const peer = this.ports.endpoint().plane.get(event.peer.uid)
    if (peer === undefined) return
    const shown = this.linked.get(peer.uid)
    const claim = isInbound(event) ? event.peer.address : shown?.claim
    if (claim !== undefined) peer.advertised = claim
    peer.remoteHost ??= event.socket.isUnix ? 'localhost' : event.socket.ends?.()?.remote.host
    if (peer.fromAddress !== undefined) return
    const { name, certified } = shown?.dialled ?? {}
    if (claim === undefined || (name !== undefined && certified === name))
      peer.fromAddress = certified ?? placeholderAddress(peer.uid)
    else {
      peer.fromAddress = { ...claim }
      this.claimants.set(peer.fromAddress, peer.uid)
    }
  }

  /** A peer whose link has failed may yet return, because its claim may never have led to it. */
  private onOtherProcess(expected: Uid): void {
    const { plane } = this.ports.endpoint()
    const peer = plane.get(expected)
    if (peer === undefined || isDialable(peer.address) || peer.linked || peer.hasSocket) return
    if (!peer.hasLinkFailed) plane.end(peer, 'peerReset')
  }

  private onProbed({ uid, outcome }: EventOf<'probed'>): void {
    const { plane } = this.ports.endpoint()
    const peer = plane.get(uid)
    const search = peer && this.searches.get(peer)
    if (peer === undefined || search?.isProbing !== true) return
    search.isProbing = false
    if (peer.linked) return
    search.schedule.onFailure({ address: peer.address, reason: 'unreachable', kind: 'absent' }, plane.nowMs())
    if (outcome === 'gone' && !peer.hasSocket) {
      if (plane.isClosing) return plane.end(peer, 'closed')
      peer.client.onUnreachable()
    }
    this.planProbe(search)
  }

  private planProbe({ schedule, timer, notBeforeMs, isProbing }: Search): void {
    const { plane } = this.ports.endpoint()
    if (!isProbing) plane.set(timer, Math.max(plane.nowMs(), schedule.dueMs, notBeforeMs))
  }

  private probe(peer: Peer, search: Search): void {
    const claim = this.claimOf(peer)
    if (claim === undefined || peer.ended !== undefined || peer.linked || !peer.hasWork) return
    search.isProbing = true
    this.ports.transport.probe(peer.uid, claim)
  }

  private searchOf(peer: Peer): Search {
    const search: Search = this.searches.get(peer) ?? {
      schedule: new RedialSchedule(this.ports.dial, this.ports.random),
      timer: new Deadline(() => this.probe(peer, search)),
      notBeforeMs: 0,
      isProbing: false,
    }
    this.searches.set(peer, search)
    return search
  }
}

function isInbound(event: EventOf<'linkUp' | 'laneOpened'>): boolean {
  return event.type === 'linkUp' ? event.isInbound === true : event.dialler === event.peer.uid
}
