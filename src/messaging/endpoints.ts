/**
 * The two endpoints of a member or client. `user` carries the application's messages, and `system` carries
 * skein's own traffic. They share handlers and control links, but no queue or socket, and system traffic does
 * not wait in the backlog.
 *
 * The control link's handshake tells whether a peer has system lanes. Until then, system traffic is queued as
 * if it had. If it has none, that traffic moves to the user lanes before any of it is sent.
 */
import type { Uid } from '../base/address.js'
import type { LaneDialler } from '../transport/data/data-plane.js'
import { withLanes } from '../transport/data/lane-status.js'
import type { DataLane, PeerHello, PeerStatus, Transport, TransportEvent } from '../transport/transport.js'
import type { TopicTable } from './dispatch/topics.js'
import type { MessagingEndpoint, MessagingEvent } from './endpoint.js'
import { type EndpointEnvironment, LiveEndpoint } from './live-endpoint.js'
import type { ResolvedMessagingOptions } from './options.js'
import type { PeerLink } from './peers/peer-link.js'
import { markOf, passOn, takeUnsent } from './peers/unsent.js'
import type { Sender } from './types.js'
import { warmUpIfUnused } from './warm-up.js'

export interface EndpointsPorts extends EndpointEnvironment {
  readonly transport: Pick<Transport, 'openLane'> & Pick<LaneDialler, 'noteAwaited'>
  /** Returns a new, independent claim on the transport's control links. */
  links(isSystem: boolean): Pick<Transport, 'connect' | 'disconnect'>
  emit(event: MessagingEvent): void
}

type Deliver = (endpoint: MessagingEndpoint, event: TransportEvent) => void

const SYSTEM_LANES = { ordinary: 'system', large: 'systemLarge' } as const
const toPlane: Deliver = ({ plane }, event) => plane.onTransportEvent(event)

export class Endpoints {
  readonly user: MessagingEndpoint
  readonly system: MessagingEndpoint
  readonly both: readonly MessagingEndpoint[]
  private readonly live: readonly LiveEndpoint[]
  /**
   * Peers whose system traffic uses the user lanes:
   * - `standalone`: the linked peer is a standalone transport, which has no system lanes.
   * - `detoured`: the direct route has failed, and no member can relay a system lane.
   */
  private readonly sharing = new Map<Uid, 'standalone' | 'detoured'>()

  constructor(
    options: ResolvedMessagingOptions,
    private readonly ports: EndpointsPorts,
    topics?: TopicTable,
  ) {
    const { transport, emit } = ports
    const dialler = (isSystem: boolean): LaneDialler => ({
      ...ports.links(isSystem),
      noteAwaited: (address) => transport.noteAwaited?.(address),
      openLane: (uid, lane, dial) => transport.openLane(uid, isSystem ? SYSTEM_LANES[lane] : lane, dial),
    })
    const user = new LiveEndpoint(options, ports, dialler(false), emit, topics)
    this.user = user.endpoint
    const system = new LiveEndpoint(options, ports, dialler(true), emit, this.user.topics, true)
    this.system = system.endpoint
    this.live = [user, system]
    this.both = [this.user, this.system]
  }

  introduce(self: PeerHello): void {
    for (const live of this.live) live.introduce(self)
  }

  /** Whether system traffic to this peer uses the user lanes. */
  isShared(uid: Uid): boolean {
    return this.sharing.has(uid)
  }

  /**
   * Returns the endpoint for system traffic to a peer. A stream cannot move once it is open, so it uses a
   * system lane only if the peer is known to have one.
   */
  forSystem({ uid, address, nodeId }: Sender, isStream = false): MessagingEndpoint {
    if (this.isShared(uid)) return this.user
    if (!isStream) return this.system
    const { linked, hasSocket } = this.system.plane.ensure(uid, address, nodeId)
    return linked || hasSocket ? this.system : this.user
  }

  /** Moves a peer's system traffic to the user lanes, until a direct connection opens again. */
  detour(uid: Uid): void {
    this.moveToUserLanes(uid, 'detoured')
  }

  /** Clears the state of a removed member. */
  forget(uid: Uid): void {
    this.sharing.delete(uid)
  }

  /** Passes an event to the endpoints that it concerns. */
  onTransportEvent(event: TransportEvent, deliver = toPlane): void {
    switch (event.type) {
      case 'laneOpened':
      case 'laneFailed': {
        if (event.type === 'laneOpened' && this.sharing.get(event.peer.uid) === 'detoured')
          this.forget(event.peer.uid)
        if (event.type === 'laneOpened' && event.lane === 'ordinary')
          warmUpIfUnused(this.user, event.peer, this.ports)
        if (event.lane === 'ordinary' || event.lane === 'large') return deliver(this.user, event)
        return deliver(this.system, { ...event, lane: event.lane === 'system' ? 'ordinary' : 'large' })
      }
      case 'linkUp':
        deliver(this.user, event)
        if (event.hasSystemLanes !== true) return this.moveToUserLanes(event.peer.uid, 'standalone')
        this.forget(event.peer.uid)
        return deliver(this.system, event)
      case 'linkDown':
        if (this.sharing.get(event.uid) === 'standalone') this.forget(event.uid)
    }
    for (const endpoint of this.both) deliver(endpoint, event)
  }

  /** Returns the monotonic counters, summed over both endpoints. */
  allCounters(): Record<string, number> {
    // Speed: without a prototype this is a hash table from the start, and spreading so many keys is slow.
    const sums: Record<string, number> = Object.create(null)
    for (const { counters, plane } of this.both)
      for (const part of [counters, plane.counters])
        for (const [name, count] of Object.entries(part)) sums[name] = (sums[name] ?? 0) + count
    // These two are the application's. Lease grants would make an idle node look busy.
    const { messagesIn, messagesOut } = this.user.counters
    return Object.assign(sums, { messagesIn, messagesOut })
  }

  /** Returns the unsent and unacknowledged bytes, summed over all peers, also those of `other`. */
  queuedBytes(other?: MessagingEndpoint): Record<DataLane | 'system', number> {
    const [user, system, more] = [this.user.queuedBytes(), this.system.queuedBytes(), other?.queuedBytes()]
    return {
      ordinary: user.ordinary + (more?.ordinary ?? 0),
      large: user.large + (more?.large ?? 0),
      system: system.ordinary + system.large,
    }
  }

  withLanes(peers: readonly PeerStatus[]): readonly PeerStatus[] {
    return withLanes(peers, this.user.plane, this.system.plane)
  }

  async close(...how: Parameters<MessagingEndpoint['close']>): Promise<void> {
    await Promise.all(this.both.map((endpoint) => endpoint.close(...how)))
  }

  private moveToUserLanes(uid: Uid, why: 'standalone' | 'detoured'): void {
    if (this.sharing.get(uid) !== 'standalone') this.sharing.set(uid, why)
    const association = this.system.plane.get(uid)
    if (association === undefined) return
    // Move first: ending the association may release the last claim on the control link.
    if (association.hasWork) this.moveUnsent(association.client)
    this.system.plane.end(association, 'unreachable')
  }

  /** Moves the queue if none of it was sent. Otherwise its requests fail, and the services repeat them. */
  private moveUnsent(link: PeerLink): void {
    const { uid, address, nodeId } = link.sender
    const successor = this.user.plane.ensureIfRoom(uid, address, nodeId)?.client
    if (successor !== undefined) passOn(takeUnsent(link, { ...markOf(link), position: 0 }), successor)
  }
}
