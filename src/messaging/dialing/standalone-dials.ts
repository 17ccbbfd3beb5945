/** Connects the dialling parts of a standalone transport, and passes each transport event through them in order. */

import { type Address, addressKey } from '../../base/address.js'
import type { Logger } from '../../base/options/types.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { LaneDialler } from '../../transport/data/data-plane.js'
import type { DialOptions, Transport, TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { LiveEndpoint } from '../live-endpoint.js'
import { DialBack } from './dial-back.js'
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
