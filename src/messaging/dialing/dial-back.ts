/**
 * Opens the lanes of a standalone transport. A lane is dialled at a name of the peer. A peer without a name has
 * dialled this node, so it is asked over the control link to dial the lane too. After a failure, the next of these
 * *routes* gets its turn. Either way the data plane gets one outcome per dial.
 *
 * That control message is one byte: the number of the lane. It may never arrive, because a NAT gateway can forget
 * the link. For liveness, the caller therefore probes its open lanes while a response is late, and dials the large
 * lane as a precaution.
 */
import { type Address, isDialable, type Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import type {
  DataLane,
  DialOptions,
  PeerHello,
  Transport,
  TransportEvent,
} from '../../transport/transport.js'
import { Lane } from '../../wire/data-frame.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { InboundPeers } from './inbound-peers.js'
import type { Peer, PeerNames } from './peer-names.js'

const LANES: readonly DataLane[] = ['ordinary', 'large']

type Route = Address | 'ask'

interface Link {
  /** The peer as this node has dialled it. */
  dialled?: PeerHello
  /** False for a member, which ignores a request to dial. Its advertised address is tried first. */
  dialsBack: boolean
  /** The failed lane dials, which select the route. */
  failures: number
}

interface DialBackPorts {
  plane(): MessagingEndpoint['plane']
  readonly transport: Pick<Transport, 'openLane' | 'send'>
  readonly names: PeerNames
  readonly inbound: InboundPeers
  readonly dial: DialOptions
}

export class DialBack {
  /** The timeout of the latest request to each peer. */
  private readonly timeouts = new WeakMap<Peer, Deadline>()
  private readonly links = new Map<Uid, Link>()
  /** The linked peers that this node has dialled. */
  private readonly callees = new Set<Uid>()
  private readonly tick = new Deadline(() => this.probeForLateResponses())

  constructor(private readonly ports: DialBackPorts) {}

  openLane(uid: Uid, lane: DataLane, dial: number): void {
    const { transport } = this.ports
    const plane = this.ports.plane()
    const peer = plane.get(uid)!
    const route = this.routeTo(peer)
    const timeout = this.timeouts.get(peer) ?? new Deadline(() => this.onTimeout(peer))
    plane.clear(timeout)
    if (route !== 'ask') return transport.openLane(uid, lane, dial, route)
    // The timeout also covers a message that the link refuses or loses.
    transport.send(uid, Uint8Array.of(Lane[lane]))
    this.timeouts.set(peer, timeout)
    plane.set(timeout, plane.nowMs() + this.ports.dial.connectTimeoutMs)
  }

  /** Must be called before the data plane gets the event. */
  onTransportEvent(event: TransportEvent): void {
    switch (event.type) {
      case 'linkUp':
        return this.onLinkUp(event)
      case 'linkDown':
        this.links.delete(event.uid)
        this.callees.delete(event.uid)
        return
      case 'laneFailed':
        return this.tryNextRoute(event.uid)
      case 'message':
        if (event.bytes.length === 1) this.onByte(event.uid, event.bytes[0])
    }
  }

  private routeTo(peer: Peer): Route {
    const link = this.links.get(peer.uid)
    const routes: Route[] = this.ports.names.of(peer)
    const claim = this.ports.inbound.claimOf(peer)
    if (claim !== undefined)
      routes.push(...(link?.dialsBack ? ['ask' as const, claim] : [claim, 'ask' as const]))
    else if (routes.length === 0 || peer.advertised !== undefined) routes.push('ask')
    return routes[(link?.failures ?? 0) % routes.length]!
  }

  private tryNextRoute(uid: Uid): void {
    const link = this.links.get(uid)
    if (link !== undefined) link.failures += 1
  }

  private onLinkUp({ peer, isInbound, hasSystemLanes }: Extract<TransportEvent, { type: 'linkUp' }>): void {
    const link: Link = { ...this.links.get(peer.uid), dialsBack: hasSystemLanes !== true, failures: 0 }
    this.links.set(peer.uid, link)
    if (isInbound === true) return
    link.dialled = peer
    this.callees.add(peer.uid)
    this.scheduleTick()
  }

  private onByte(uid: Uid, byte: number | undefined): void {
    const link = this.links.get(uid)
    if (link === undefined) return
    const lane = LANES.find((name) => Lane[name] === byte)
    if (lane !== undefined) this.open(uid, link, lane)
  }

  private onTimeout(peer: Peer): void {
    if (peer.opening === undefined || peer.ended !== undefined) return
    this.tryNextRoute(peer.uid)
    this.ports.plane().dials.onFailed(peer, peer.opening.name, { reason: 'timeout' })
  }

  /** Dials a lane. If it has a socket, the peer has lost that one or suspects it, so it is replaced. */
  private open(uid: Uid, { dialled }: Link, name: DataLane): void {
    const plane = this.ports.plane()
    if (plane.isClosing) return
    const peer =
      dialled === undefined ? plane.get(uid) : plane.ensureIfRoom(uid, dialled.address, dialled.nodeId)
    if (peer === undefined || !isDialable(peer.address)) return
    const lane = plane.lane(peer, name)
    if (peer.opening === lane) return
    if (lane.socket !== undefined) return plane.dials.redial(peer, [lane])
    this.probe(peer, name)
  }

  /** The data plane opens a lane, and replaces a dead socket, for as long as a frame awaits its ack. */
  private probe(peer: Peer, name: DataLane): void {
    const plane = this.ports.plane()
    const lane = plane.lane(peer, name)
    if (lane.outbox.awaitsAck) return
    lane.probe()
    plane.queued(peer, lane)
  }

  private probeForLateResponses(): void {
    const plane = this.ports.plane()
    if (plane.isClosing) return
    const sinceMs = plane.nowMs() - DATA_LIMITS.healthTickMs
    for (const uid of this.callees) {
      const peer = plane.get(uid)
      if (peer?.client.requests.hasWaitedSince(sinceMs) !== true) continue
      this.probe(peer, 'ordinary')
      const large = plane.lane(peer, 'large')
      if (large.socket !== undefined) this.probe(peer, 'large')
      else if (!large.isNeeded) plane.dials.dial(peer, large)
    }
    this.scheduleTick()
  }

  private scheduleTick(): void {
    const plane = this.ports.plane()
    if (this.callees.size > 0 && this.tick.index < 0)
      plane.set(this.tick, plane.nowMs() + DATA_LIMITS.healthTickMs)
  }
}
