/**
 * Detects members that this node cannot reach although others can, and relays their lanes through a third
 * member.
 *
 * Detection uses missing acknowledgements, because heartbeats come only from monitored members. A lane
 * resumes over its new socket, so messages in flight are neither lost nor duplicated.
 */

import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { memberByUid } from '../../membership/model/member-index.js'
import type { Member } from '../../membership/model/model.js'
import { canServe } from '../../membership/model/serving.js'
import type { RelayMonitor } from '../../transport/data/data-plane-ports.js'
import type { DataLane } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { DISTANCE, type Distance } from '../peers/local-reachability.js'
import type { PeerLink } from '../peers/peer-link.js'
import { RELAY_LIMITS as LIMITS } from './limits.js'
import { REACH, type ReachResult, Relay, type UserLanes } from './relay.js'
import { Route, type SearchOutcome } from './route.js'
import type { RouteLog } from './route-log.js'
import { TunnelSocket } from './tunnel-socket.js'

export interface RelayedPeersPorts {
  members(): readonly Member[]
  random(): number
  readonly log: RouteLog
  /** The distance of a member has changed. */
  changed(): void
}

export class RelayedPeers implements RelayMonitor<PeerLink> {
  private readonly routes = new Map<PeerLink, Route>()
  /** Distances other than `direct`. A `lost` entry outlives its association, until the peer responds. */
  private readonly distances = new Map<Uid, Distance>()
  /**
   * Search thresholds raised after a needless search. They outlive the `Route`, which ends when all is
   * acknowledged.
   */
  private readonly raisedThresholds = new WeakMap<
    PeerLink,
    { readonly ticks: number; readonly untilMs: number }
  >()
  private readonly deadline = new Deadline(() => this.tickAll())
  private readonly lostDeadline = new Deadline(() => this.probeLost())
  private readonly relay: Relay
  /** Searches in progress that query at least one member. */
  private searches = 0

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly ports: RelayedPeersPorts,
    /** Given for the system endpoint. */
    private readonly fallback?: UserLanes,
  ) {
    this.relay = new Relay(endpoint, {
      fallback,
      member: (uid) => this.member(uid),
      isDirect: (uid) => this.distanceOf(uid) === DISTANCE.direct,
      onTunnel: (link) => this.onTunnel(link),
    })
    endpoint.plane.relayMonitor = this
  }

  close(): void {
    this.relay.close()
    this.endpoint.plane.clear(this.lostDeadline)
  }

  get isClear(): boolean {
    return this.distances.size === 0
  }

  distanceOf(uid: Uid): Distance {
    if (this.fallback?.isShared(uid) === true) return DISTANCE.direct
    const distance = this.distances.get(uid) ?? DISTANCE.direct
    if (distance === DISTANCE.lost) this.probe(uid)
    return distance
  }

  /** Clears the state of a member that was removed, or whose system traffic has moved to the user lanes. */
  forget(uid: Uid): void {
    this.setDistance(uid, DISTANCE.direct)
    this.ports.log.forget(this, uid)
  }

  watch(link: PeerLink): void {
    if (link.association.uid !== this.endpoint.self?.uid) this.routeOf(link)
  }

  onOverdue(link: PeerLink, lane: DataLane, silentMs: number): void {
    if (link.association.uid === this.endpoint.self?.uid) return
    this.scheduleTick(LIMITS.tickMs - (silentMs % LIMITS.tickMs))
    this.routeOf(link).onSilent(lane, Math.floor(silentMs / LIMITS.tickMs))
  }

  mayFindRelay(link: PeerLink): boolean {
    if (this.endpoint.plane.isClosing || this.isHopeless(link)) return false
    const { uid } = link.association
    return this.member(uid)?.reachability === 'reachable' && this.candidates(uid).length > 0
  }

  isHopeless(link: PeerLink): boolean {
    return this.routes.get(link)?.isHopeless === true
  }

  isMember({ association }: PeerLink): boolean {
    return this.member(association.uid) !== undefined
  }

  isReachable({ association }: PeerLink): boolean {
    return this.member(association.uid)?.reachability === 'reachable'
  }

  isStalled({ association }: PeerLink): boolean {
    return this.member(association.uid)?.reachability === 'stalled'
  }

  takesOver(link: PeerLink): boolean {
    const hasCalls = link.requests.size > this.relay.probesTo(link) || link.hasOwnStreams
    if (!hasCalls || !this.mayFindRelay(link)) return false
    // Acknowledged calls still need a route for their responses, so trigger a search with a probe.
    const lane = link.lane('ordinary')
    if (!lane.isWanted) lane.probe()
    link.queued(lane)
    return true
  }

  private member(uid: Uid): Member | undefined {
    const member = memberByUid(this.ports.members(), uid)
    return member?.status === 'down' ? undefined : member
  }

  private routeOf(link: PeerLink): Route {
    const known = this.routes.get(link)
    if (known !== undefined) return known
    const route = new Route(link)
    link.association.isWatched = true
    this.routes.set(link, route)
    this.scheduleTick()
    return route
  }

  private searchThreshold(link: PeerLink): number {
    // Local overload may explain the silence, and a search would add load by opening lanes.
    const { plane } = this.endpoint
    if (plane.nowMs() < plane.laggedAtMs + LIMITS.busyTicks * LIMITS.tickMs) return LIMITS.searchTicksBusy
    const grown = this.raisedThresholds.get(link)
    return grown !== undefined && grown.untilMs > this.endpoint.plane.nowMs()
      ? grown.ticks
      : LIMITS.searchTicks
  }

  private scheduleTick(delayMs: number = LIMITS.tickMs): void {
    const { plane } = this.endpoint
    if (this.deadline.index < 0 && !plane.isClosing) plane.set(this.deadline, plane.nowMs() + delayMs)
  }

  private tickAll(): void {
    const { plane } = this.endpoint
    // While this node does not read its sockets, silence says nothing about the peers.
    if (!plane.isClosing && !plane.isHeld) for (const route of [...this.routes.values()]) this.tick(route)
    if (this.routes.size > 0) this.scheduleTick()
  }

  private tick(route: Route): void {
    const { link } = route
    const { association } = link
    if (association.ended !== undefined) return this.end(route)
    if (route.isRelayed) this.maintainTunnels(route)
    route.tick()
    const isHeard = route.silentTicks === 0 && association.hasSocket
    if (isHeard) this.onHeard(route)
    if (route.outcome !== undefined) this.applySearchOutcome(route, route.outcome)
    const maySearch = route.silentTicks > 0 && this.searches < LIMITS.searchesMax
    if (maySearch && route.isDue(this.searchThreshold(link))) void this.search(route)
    if (isHeard || this.distances.get(association.uid) !== DISTANCE.lost)
      this.setDistance(association.uid, route.measure())
    if (route.isSettled) this.end(route)
  }

  private end({ link, stuckTicks }: Route): void {
    const { association } = link
    const { uid, ended } = association
    this.routes.delete(link)
    association.isWatched = false
    association.awaitsRelay = false
    link.isCutOff = false
    // An unanswered probe alone does not mark a peer as lost.
    const wasNeededOrLost = stuckTicks > 0 || this.distances.get(uid) === DISTANCE.lost
    // The cluster state already tracks a member that is unreachable for all, including its recovery.
    const isLost =
      ended === 'unreachable' && wasNeededOrLost && this.member(uid)?.reachability === 'reachable'
    this.setDistance(uid, isLost ? DISTANCE.lost : DISTANCE.direct)
    if (!isLost) this.ports.log.forget(this, uid)
    // Make routers query the distance again, which triggers a new probe.
    if (isLost) this.ports.changed()
  }

  private setDistance(uid: Uid, distance: Distance): void {
    if ((this.distances.get(uid) ?? DISTANCE.direct) === distance) return
    if (distance === DISTANCE.direct) this.distances.delete(uid)
    else this.distances.set(uid, distance)
    if (distance === DISTANCE.lost) this.probeLostLater()
    this.ports.changed()
  }

  private probeLostLater(): void {
    const { plane } = this.endpoint
    if (this.lostDeadline.index < 0 && !plane.isClosing)
      plane.set(this.lostDeadline, plane.nowMs() + LIMITS.lostProbeMs)
  }

  /**
   * Probes lost peers periodically. Otherwise an idle router would misroute its next request after a
   * recovery.
   */
  private probeLost(): void {
    for (const [uid, distance] of this.distances) {
      if (distance !== DISTANCE.lost) continue
      this.probe(uid)
      this.probeLostLater()
    }
  }

  /**
   * Sends a frame that the peer must acknowledge, to detect recovery without risking an application message.
   */
  private probe(uid: Uid): void {
    const { plane } = this.endpoint
    if (this.fallback?.isShared(uid) === true) return this.forget(uid)
    if (plane.isClosing) return
    const member = this.member(uid)
    const link = member && plane.ensureIfRoom(uid, member.address, member.nodeId)?.client
    if (link === undefined) return
    this.watch(link)
    if (link.association.hasWork) return
    const lane = link.lane('ordinary')
    lane.asProbe(() => lane.probe())
    link.queued(lane)
  }

  private onHeard(route: Route): void {
    const { link } = route
    route.isHopeless = false
    route.misses = 0
    link.isCutOff = false
    link.association.awaitsRelay = false
    if (route.vias.length > 0) return
    route.isRelayed = false
    route.relayedTicks = 0
    this.ports.log.direct(this, link.sender)
  }

  /**
   * Closes tunnels whose relay is leaving or whose target is gone, and periodically retries the direct route.
   */
  private maintainTunnels(route: Route): void {
    const { association } = route.link
    const isGone = (this.member(association.uid)?.reachability ?? 'unreachable') === 'unreachable'
    for (const { socket } of route.lanes) {
      if (!(socket instanceof TunnelSocket)) continue
      if (isGone || !canCarry(this.member(socket.via))) socket.abort()
    }
    association.awaitsRelay = !isGone && !route.isHopeless
    route.relayedTicks += 1
    if (route.relayedTicks >= LIMITS.logTicks) this.logRelayed(route)
    if (route.isTimeForDirect()) this.endpoint.plane.dials.dialDirect(association)
  }

  private candidates(to: Uid): Member[] {
    const self = this.endpoint.self?.uid
    const isFit = (member: Member) =>
      member.uid !== self &&
      member.uid !== to &&
      canCarry(member) &&
      this.distanceOf(member.uid) === DISTANCE.direct
    return this.ports.members().filter(isFit)
  }

  /**
   * Picks random relay candidates, to spread the load. The relays of silent lanes have failed, and are excluded.
   */
  private pickCandidates(route: Route): Member[] {
    const vias = route.silentLanes.map(({ socket }) => socket?.via)
    const all = this.candidates(route.link.association.uid).filter(({ uid }) => !vias.includes(uid))
    // Prefer members that are already connected, if there are enough of them.
    const connected = all.filter(({ uid }) => this.endpoint.plane.get(uid)?.hasSocket === true)
    const connectedMin = all.length > LIMITS.manyCandidates ? 1 : 2 * LIMITS.askedMax
    const pool = route.misses === 0 && connected.length >= connectedMin ? connected : all
    const picked: Member[] = []
    while (picked.length < LIMITS.askedMax && pool.length > 0)
      picked.push(...pool.splice(Math.floor(this.ports.random() * pool.length), 1))
    return picked
  }

  private async search(route: Route): Promise<void> {
    const { uid } = route.link.association
    const asked = this.member(uid)?.reachability === 'reachable' ? this.pickCandidates(route) : []
    let best: ReachResult = REACH.no
    route.onSearch()
    const cost = Math.min(1, asked.length)
    this.searches += cost
    const answers = asked.map(async (via) => {
      const result = await this.relay.ask(via, uid)
      if (result === REACH.carries) return via
      if (result === REACH.reaches) best = result
      throw result
    })
    const via = await Promise.any(answers).catch(() => undefined)
    route.isSearching = false
    this.searches -= cost
    if (this.routes.get(route.link) !== route || this.endpoint.plane.isClosing) return
    // The search may have waited for the peer's event loop, or for a slow link. The direct answer gets as long.
    const ticks = LIMITS.graceTicks + route.searchTicks
    route.outcome = { result: via === undefined ? best : REACH.carries, via, ticks }
    this.applySearchOutcome(route, route.outcome)
  }

  /**
   * Acts on a finished search. If the peer has responded meanwhile, the search was needless. Otherwise the
   * silent lanes move to the relay, or the search counts as a miss. Each tick calls this again while the
   * outcome is held back.
   */
  private applySearchOutcome(route: Route, outcome: SearchOutcome): void {
    const { link } = route
    if (route.isHeardSinceSearch) {
      route.outcome = undefined
      const ticks = Math.min(LIMITS.searchTicksMax, 2 * this.searchThreshold(link))
      if (!route.isRelayed)
        this.raisedThresholds.set(link, { ticks, untilMs: this.endpoint.plane.nowMs() + LIMITS.slowKeptMs })
      return
    }
    const mayStillRespond = !route.isKnownCut
    if (outcome.result !== REACH.no && mayStillRespond && outcome.ticks-- > 0) return
    route.outcome = undefined
    const { via } = outcome
    const peer = this.member(link.association.uid)
    if (peer && via && route.silentLanes.every(({ name }) => this.relay.open(peer, name, via))) return
    const isCutOff =
      outcome.result === REACH.reaches && (route.isGated || route.silentTicks >= LIMITS.cutOffTicks)
    // The user lanes may still have a route, so the system traffic moves there.
    if (isCutOff && this.fallback !== undefined) return this.fallback.detour(link.association.uid)
    route.misses += 1
    route.cooldownTicks = LIMITS.graceTicks
    if (route.isRelayed && peer?.reachability === 'reachable' && route.misses < LIMITS.missesMax) return
    route.isHopeless = true
    route.cooldownTicks = LIMITS.againTicks
    if (isCutOff) this.cutOff(route)
    if (route.isGated) link.onUnreachable()
  }

  private cutOff({ link }: Route): void {
    link.onCutOff()
    this.ports.log.cutOff(this, link.sender, this.hasLagged)
  }

  private onTunnel(link: PeerLink): void {
    this.routeOf(link).onTunnel()
    link.isCutOff = false
  }

  /** Whether this node's event loop has lagged so recently that this may explain a peer's silence. */
  private get hasLagged(): boolean {
    const { plane } = this.endpoint
    return plane.nowMs() < plane.laggedAtMs + LIMITS.searchTicksBusy * LIMITS.tickMs
  }

  private logRelayed(route: Route): void {
    const via = route.vias.map((uid) => this.member(uid)?.nodeId)[0]
    if (via !== undefined) this.ports.log.relayed(this, route.link.sender, via, this.hasLagged)
  }
}

function canCarry(member: Member | undefined): boolean {
  return member !== undefined && canServe(member)
}
