/** Connects the dialling parts of a standalone transport, and passes each transport event through them in order. */
import { type Address, addressKey, isDialable, type Uid } from '../../base/address.js'
import type { Logger } from '../../base/options/types.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { LaneDialler } from '../../transport/data/data-plane.js'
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
import type { LiveEndpoint } from '../live-endpoint.js'
import { ByNameDialer } from './dial-by-name.js'
import { InboundPeers } from './inbound-peers.js'
import { DIAL_LIMITS } from './limits.js'
import { type Peer, PeerNames } from './peer-names.js'
import { Redials } from './redials.js'

interface DialSettings {
  readonly dial: DialOptions
  readonly listens: boolean
  readonly log: Logger
  random(): number
}

export class StandaloneDials {
  readonly redials: Redials
  readonly dialer: ByNameDialer
  readonly live: LiveEndpoint
  readonly inbound: InboundPeers
  private readonly lanes: DialBack
  private readonly callBacks: CallBacks

  constructor(
    transport: Transport & Pick<LaneDialler, 'noteAwaited'>,
    { dial, listens, log, random }: DialSettings,
    createEndpoint: (dialler: LaneDialler) => LiveEndpoint,
  ) {
    const plane = () => this.live.endpoint.plane
    const names = new PeerNames(plane)
    const redials = new Redials({ plane, links: transport, dial, waitsIfBusy: true, random })
    const endpoint = () => this.live.endpoint
    const inbound = new InboundPeers({ endpoint, transport, redials, dial, random })
    this.redials = redials
    this.inbound = inbound
    this.callBacks = new CallBacks(endpoint, inbound)
    this.lanes = new DialBack({ plane, transport, names, inbound, dial })
    this.live = createEndpoint({
      connect: (address, uid) => {
        if (uid === undefined) this.callBacks.onDial(address)
        redials.links.connect(address, uid)
      },
      disconnect: redials.links.disconnect,
      noteAwaited: (address) => transport.noteAwaited?.(address),
      openLane: (uid, lane, number) => this.lanes.openLane(uid, lane, number),
      seek: (uid) => inbound.search(plane().get(uid)!),
    })
    const { topics } = this.live.endpoint
    plane().keepsLink = (link) => !listens || topics.hasHandlers || link.isWaiting
    this.dialer = new ByNameDialer(this.live.endpoint, transport, redials, names, log)
  }

  /**
   * Passes the event to the data plane, and then to `next`, without the claims of inbound peers. Returns the event for
   * the application, if there is one.
   */
  receive(original: TransportEvent, next: (event: TransportEvent) => void): TransportEvent | undefined {
    if (this.dialer.isPrecautionFailure(original)) {
      // The peer is still connected, so neither the dialer nor the routers may conclude that it was replaced.
      if (original.type === 'laneFailed') this.live.endpoint.plane.onTransportEvent(original)
      return undefined
    }
    const published = this.redials.onTransportEvent(original)
    const event = this.inbound.withoutClaims(original)
    this.lanes.onTransportEvent(event)
    this.dialer.onTransportEvent(event)
    this.inbound.onTransportEvent(original)
    this.dialer.aliases.update()
    this.callBacks.update()
    next(event)
    return published
  }
}

/**
 * Keeps a response behind the calls that its handler has made to the caller's advertised address. Those calls wait for
 * a dial, because only that shows whose address it is. The response would overtake them on the caller's own lane.
 */
class CallBacks {
  /** The callers whose responses have waited. Each waits once, because its claim may lead nowhere. */
  private readonly delayed = new WeakSet<Peer>()
  /** The functions that release held responses, each with the association that waits for the dial. */
  private readonly holds = new Map<() => void, Peer>()

  constructor(
    private readonly endpoint: () => MessagingEndpoint,
    private readonly inbound: InboundPeers,
  ) {}

  /** Calls wait for whichever process answers at the address. */
  onDial(address: Address): void {
    const { plane } = this.endpoint()
    const waiting = plane.getAt(addressKey(address))
    if (waiting === undefined || plane.isClosing) return
    for (const caller of this.inbound.claiming(address))
      if (caller.hasSocket && !this.delayed.has(caller)) this.hold(caller, waiting)
  }

  /** Call it after the dialer has handled a transport event. */
  update(): void {
    for (const [release, { ended, uid, gatedUntilMs }] of this.holds)
      if (ended !== undefined || uid !== '' || gatedUntilMs !== undefined) release()
  }

  private hold(caller: Peer, waiting: Peer): void {
    const { plane, closeWatchers } = this.endpoint()
    const resume = caller.client.inbound.responses.pause()
    const release = () => {
      this.holds.delete(release)
      closeWatchers.delete(release)
      plane.clear(timeout)
      resume()
    }
    const timeout = new Deadline(release)
    this.delayed.add(caller)
    this.holds.set(release, waiting)
    closeWatchers.add(release)
    plane.set(timeout, plane.nowMs() + DIAL_LIMITS.callBackMs)
  }
}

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

/**
 * Opens the lanes of a standalone transport. A lane is dialled at a name of the peer. A peer without a name has
 * dialled this node, so it is asked over the control link to dial the lane too. After a failure, the next of these
 * *routes* gets its turn. Either way the data plane gets one outcome per dial.
 *
 * That control message is one byte: the number of the lane. It may never arrive, because a NAT gateway can forget
 * the link. For liveness, the caller therefore probes its open lanes while a response is late, and dials the large
 * lane as a precaution.
 */
class DialBack {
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
