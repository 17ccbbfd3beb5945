/**
 * The relay protocol: queries about whether a member reaches a peer, and the streams that tunnel a lane
 * through it. A node plays all three roles here: opener, relay and target. `RelayedPeers` decides when to
 * query and to tunnel.
 */
import { isUid, type Uid } from '../../base/address.js'
import { isSkeinError } from '../../base/errors.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { Member } from '../../membership/model/model.js'
import { isDataLane } from '../../transport/data/association.js'
import type { DataLane } from '../../transport/transport.js'
import { RELAY_TOPIC } from '../dispatch/topics.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { PeerLink } from '../peers/peer-link.js'
import type { MessageContext } from '../types.js'
import { RELAY_LIMITS } from './limits.js'
import { TunnelSocket } from './tunnel-socket.js'

/** A request carries the uid of the target. A stream names both ends of the tunnel in its headers. */
const TOPIC = RELAY_TOPIC

/**
 * An unanswered query stays pending, even after `ask` has stopped waiting. A request timeout would queue a
 * `cancel`, which counts as application traffic.
 */
const NO_TIMEOUT = { timeoutMs: MESSAGING_LIMITS.timeoutMsMax }

/**
 * Query results. `reaches` means that the target responds, but a node on the path does not relay. `carries`
 * means that the queried member can tunnel a lane to the target.
 */
export const REACH = { no: 0, reaches: 1, carries: 2 } as const
export type ReachResult = (typeof REACH)[keyof typeof REACH]

/** The system endpoint's way to peers whose system traffic uses the user lanes. `Endpoints` implements it. */
export interface UserLanes {
  readonly user: MessagingEndpoint
  isShared(uid: Uid): boolean
  detour(uid: Uid): void
}

export interface RelayPorts {
  readonly fallback: UserLanes | undefined
  member(uid: Uid): Member | undefined
  /** True if this node knows of no problem with its direct route to the member. */
  isDirect(uid: Uid): boolean
  /** A lane to this peer now uses a tunnel. */
  onTunnel(link: PeerLink): void
}

export class Relay {
  /** The pending probe of each target, shared by all queries about it. */
  private readonly pendingProbes = new Map<PeerLink, Promise<ReachResult>>()
  private readonly unregister: readonly (() => void)[]

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly ports: RelayPorts,
  ) {
    this.unregister = [
      endpoint.relayTopics.handle(TOPIC, async (bytes) =>
        Uint8Array.of(await this.answerQuery(Buffer.from(bytes).toString())),
      ),
      endpoint.relayTopics.handleStream(
        TOPIC,
        (incoming, context) => this.acceptTunnel(incoming, context) ?? Promise.resolve(),
      ),
    ]
  }

  /** Removes the handlers, because the topic table outlives this incarnation. */
  close(): void {
    for (const unregister of this.unregister) unregister()
  }

  /** Counts this relay's own probes among the pending requests to a peer. */
  probesTo(link: PeerLink): number {
    return this.pendingProbes.has(link) ? 1 : 0
  }

  /** Asks `via` whether it reaches `to`. A failed request counts as `no`. */
  async ask(via: Member, to: Uid): Promise<ReachResult> {
    const { plane } = this.endpoint
    try {
      const link = this.linkTo(via)
      // Send it as a probe. Otherwise, in a slow cluster, each query would trigger a search with more
      // queries.
      const asked = link.lane('ordinary').asProbe(() => link.request(TOPIC, to, NO_TIMEOUT))
      const [result] = await new Promise<Uint8Array>((resolve, reject) => {
        const timeout = new Deadline(reject as () => void)
        plane.set(timeout, plane.nowMs() + RELAY_LIMITS.askTimeoutMs)
        void asked.then(resolve, reject).finally(() => plane.clear(timeout))
      })
      if (result === REACH.carries && this.endpoint.options.relay && !this.isShared(via.uid)) return result
      return result === REACH.carries || result === REACH.reaches ? REACH.reaches : REACH.no
    } catch {
      return REACH.no
    }
  }

  /** Tunnels a lane to `peer` through `via`. Returns false if the stream cannot be opened. */
  open(peer: Member, name: DataLane, via: Member): boolean {
    const { plane, self } = this.endpoint
    if (this.isShared(via.uid) || this.isShared(peer.uid)) return false
    const socket = new TunnelSocket(via.uid)
    try {
      const dial = plane.dials.takeDial(this.linkTo(peer).lane(name))
      const headers = { from: self!.uid, to: peer.uid, lane: name, dial: String(dial) }
      socket.readFrom(this.linkTo(via).stream(TOPIC, socket.outgoing(), { headers }))
      this.attachToLane(peer, name, dial, self!.uid, socket)
      return true
    } catch (error) {
      if (!isSkeinError(error)) throw error
      return false
    }
  }

  private linkTo({ uid, address, nodeId }: Member): PeerLink {
    const { plane } = this.isShared(uid) ? this.ports.fallback!.user : this.endpoint
    return plane.ensure(uid, address, nodeId).client
  }

  /** Whether this is the system relay, and has no lane to the member. It can query it, but not tunnel to it. */
  private isShared(uid: Uid): boolean {
    return this.ports.fallback?.isShared(uid) === true
  }

  private async answerQuery(uid: Uid): Promise<ReachResult> {
    const { self, options, isLeaving } = this.endpoint
    if (uid === self?.uid) return options.relay ? REACH.carries : REACH.reaches
    const member = this.ports.member(uid)
    if (member?.reachability !== 'reachable' || !this.ports.isDirect(uid)) return REACH.no
    const result = await this.probe(member).catch(() => REACH.no)
    if (isLeaving) return REACH.no
    return result === REACH.carries && (!options.relay || this.isShared(uid)) ? REACH.reaches : result
  }

  private async probe(member: Member): Promise<ReachResult> {
    const link = this.linkTo(member)
    const known = this.pendingProbes.get(link)
    if (known !== undefined) return known
    const probe = link
      .lane('ordinary')
      .asProbe(() => link.request(TOPIC, member.uid, NO_TIMEOUT))
      .then(
        ([result]) => (result === REACH.carries ? result : REACH.reaches),
        (error) => (error?.code === 'ERR_SKEIN_NO_HANDLER' ? REACH.reaches : REACH.no),
      )
      .finally(() => this.pendingProbes.delete(link))
    this.pendingProbes.set(link, probe)
    return probe
  }

  /**
   * Accepts a tunnel as its target or relay. Returns undefined to refuse it; the opener then searches again.
   */
  private acceptTunnel(incoming: AsyncIterable<Uint8Array>, context: MessageContext) {
    const { from = '', to = '', lane, dial } = context.headers
    const { self, options } = this.endpoint
    const [opener, target] = [this.ports.member(from), this.ports.member(to)]
    const isValidDialNumber = /^[1-9]\d{0,9}$/.test(dial ?? '') && Number(dial) <= 0xffff_ffff
    if (!options.relay || !isDataLane(lane) || !isValidDialNumber || !isUid(from) || from === self?.uid)
      return undefined
    if (opener === undefined || target === undefined || !this.ports.member(context.from.uid)) return undefined
    if (this.isShared(to)) return undefined
    if (to !== self?.uid) return from === context.from.uid ? this.carry(incoming, target, context) : undefined
    const socket = new TunnelSocket(context.from.uid)
    socket.readFrom(incoming)
    this.attachToLane(opener, lane, Number(dial), from, socket)
    return socket.outgoing()
  }

  private async *carry(
    incoming: AsyncIterable<Uint8Array>,
    target: Member,
    { headers, signal }: MessageContext,
  ) {
    this.endpoint.counters.lanesCarried += 1
    try {
      yield* this.linkTo(target).stream(TOPIC, incoming, { headers, signal })
    } catch (error) {
      // A broken tunnel is not a handler failure. Both of its ends notice and recover.
      if (!isSkeinError(error)) throw error
    }
  }

  private attachToLane(
    member: Member,
    lane: DataLane,
    dial: number,
    dialler: Uid,
    socket: TunnelSocket,
  ): void {
    const { plane, counters } = this.endpoint
    const { uid, nodeId, address } = member
    const peer = { uid, nodeId, address, bind: address }
    plane.onTransportEvent({ type: 'laneOpened', peer, lane, dial, dialler, socket })
    const association = plane.get(uid)
    if (association?.laneOf(lane)?.socket !== socket) return
    counters.lanesRelayed += 1
    this.ports.onTunnel(association.client)
  }
}
