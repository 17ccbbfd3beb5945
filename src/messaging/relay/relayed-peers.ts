/**
 * Detects members that this node cannot reach although others can, and relays their lanes through a third
 * member.
 *
 * Detection uses missing acknowledgements, because heartbeats come only from monitored members. A lane
 * resumes over its new socket, so messages in flight are neither lost nor duplicated.
 */
import type { Uid } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'
import type { Logger } from '../../options/types.js'
import { Deadline } from '../../time/deadlines.js'
import type { WayKeeper } from '../../transport/data/data-plane-ports.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { peerText } from '../failures.js'
import { DISTANCE, type Distance } from '../peers/local-reachability.js'
import type { PeerLink } from '../peers/peer-link.js'
import { DETOUR_LIMITS as LIMITS } from './limits.js'
import { Relay, WORD, type Word } from './relay.js'
import { type Finding, Way } from './route.js'
import { TunnelSocket } from './tunnel-socket.js'

export interface DetourPorts {
  members(): readonly Member[]
  random(): number
  readonly logger: Logger
  /** The distance of a member has changed. */
  changed(): void
}

const ADVICE = 'Check the network between the two: routes, firewalls, network policies'

export class Detours implements WayKeeper<PeerLink> {
  private readonly ways = new Map<PeerLink, Way>()
  /** Distances other than `direct`. A `lost` entry outlives its association, until the peer responds. */
  private readonly distances = new Map<Uid, Distance>()
  /**
   * Search thresholds raised after a needless search. They outlive the `Route`, which ends when all is
   * acknowledged.
   */
  private readonly patience = new WeakMap<PeerLink, { readonly looks: number; readonly untilMs: number }>()
  /** Lost peers that have been logged. Each probe can create a new `Route`, which must not log them again. */
  private readonly toldLost = new Set<Uid>()
  private readonly deadline = new Deadline(() => this.lookAtAll())
  private readonly lostDeadline = new Deadline(() => this.probeLost())
  private readonly relay: Relay
  /**
   * Cumulative event loop lag at the last tick, and the remaining ticks for which this process counts as
   * busy.
   */
  private lateMs = 0
  private busyLooks = 0
  /** Searches in progress that query at least one member. */
  private searches = 0

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly ports: DetourPorts,
  ) {
    this.relay = new Relay(endpoint, {
      member: (uid) => this.member(uid),
      isDirect: (uid) => this.distanceOf(uid) === DISTANCE.direct,
      onTunnel: (link) => this.onTunnel(link),
    })
    endpoint.plane.keeper = this
  }

  close(): void {
    this.relay.close()
    this.endpoint.plane.clear(this.lostDeadline)
  }

  get isClear(): boolean {
    return this.distances.size === 0
  }

  distanceOf(uid: Uid): Distance {
    const distance = this.distances.get(uid) ?? DISTANCE.direct
    if (distance === DISTANCE.lost) this.probe(uid)
    return distance
  }

  /** Clears the state of a removed member. */
  forget(uid: Uid): void {
    this.note(uid, DISTANCE.direct)
  }

  watch(link: PeerLink): void {
    if (link.association.uid !== this.endpoint.self?.uid) this.wayOf(link)
  }

  mayFindWay(link: PeerLink): boolean {
    if (this.endpoint.plane.isClosing || this.isHopeless(link)) return false
    const { uid } = link.association
    return this.member(uid)?.reachability === 'reachable' && this.candidates(uid).length > 0
  }

  isHopeless(link: PeerLink): boolean {
    return this.ways.get(link)?.isHopeless === true
  }

  takesOver(link: PeerLink): boolean {
    if (link.requests.size <= this.relay.callsTo(link) || !this.mayFindWay(link)) return false
    // Acknowledged requests still need a route for their responses, so trigger a search with a probe.
    const lane = link.lane('ordinary')
    if (!lane.isWanted) lane.probe()
    link.queued(lane)
    return true
  }

  private member(uid: Uid): Member | undefined {
    return this.ports.members().find((member) => member.uid === uid && member.status !== 'down')
  }

  private wayOf(link: PeerLink): Way {
    const known = this.ways.get(link)
    if (known !== undefined) return known
    const way = new Way(link)
    if (this.toldLost.has(link.association.uid)) way.told = 'cutOff'
    link.association.isWatched = true
    this.ways.set(link, way)
    this.lookLater()
    return way
  }

  private patienceWith(link: PeerLink): number {
    // Local overload may explain the silence, and a search would add load by opening lanes.
    if (this.busyLooks > 0) return LIMITS.searchLooksBusy
    const grown = this.patience.get(link)
    return grown !== undefined && grown.untilMs > this.endpoint.plane.nowMs()
      ? grown.looks
      : LIMITS.searchLooks
  }

  private lookLater(): void {
    const { plane } = this.endpoint
    if (this.deadline.index < 0 && !plane.isClosing) plane.set(this.deadline, plane.nowMs() + LIMITS.lookMs)
  }

  private lookAtAll(): void {
    const { plane } = this.endpoint
    this.busyLooks = plane.lateMs > this.lateMs ? LIMITS.busyLooks : Math.max(0, this.busyLooks - 1)
    this.lateMs = plane.lateMs
    // While this node does not read its sockets, silence says nothing about the peers.
    if (!plane.isClosing && !plane.isHeld) for (const way of [...this.ways.values()]) this.look(way)
    if (this.ways.size > 0) this.lookLater()
  }

  private look(way: Way): void {
    const { link } = way
    const { association } = link
    if (association.ended !== undefined) return this.end(way)
    if (way.isAround) this.tendTunnels(way)
    way.look()
    const isHeard = way.quiet === 0 && association.hasSocket
    if (isHeard) this.onHeard(way)
    if (way.finding !== undefined) this.conclude(way, way.finding)
    const maySearch = way.quiet > 0 && this.searches < LIMITS.searchesMax
    if (maySearch && way.isDue(this.patienceWith(link))) void this.search(way)
    if (isHeard || this.distances.get(association.uid) !== DISTANCE.lost)
      this.note(association.uid, way.measure())
    if (way.isSettled) this.end(way)
  }

  private end({ link, waited }: Way): void {
    const { association } = link
    const { uid, ended } = association
    this.ways.delete(link)
    association.isWatched = false
    association.isBetweenWays = false
    link.isCutOff = false
    // An unanswered probe alone does not mark a peer as lost.
    const isMissed = waited > 0 || this.distances.get(uid) === DISTANCE.lost
    // The cluster state already tracks a member that is unreachable for all, including its recovery.
    const isLost = ended === 'unreachable' && isMissed && this.member(uid)?.reachability === 'reachable'
    this.note(uid, isLost ? DISTANCE.lost : DISTANCE.direct)
    // Make routers query the distance again, which triggers a new probe.
    if (isLost) this.ports.changed()
  }

  private note(uid: Uid, distance: Distance): void {
    if ((this.distances.get(uid) ?? DISTANCE.direct) === distance) return
    if (distance === DISTANCE.direct) this.distances.delete(uid)
    else this.distances.set(uid, distance)
    if (distance === DISTANCE.lost) this.probeLostLater()
    else this.toldLost.delete(uid)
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
    if (plane.isClosing || plane.get(uid)?.hasWork === true) return
    const member = this.member(uid)
    const link = member && plane.ensureIfRoom(uid, member.address, member.nodeId)?.client
    if (link === undefined) return
    const lane = link.lane('ordinary')
    lane.asProbe(() => lane.probe())
    link.queued(lane)
  }

  private onHeard(way: Way): void {
    const { link } = way
    way.isHopeless = false
    way.misses = 0
    link.isCutOff = false
    link.association.isBetweenWays = false
    if (way.vias.length > 0) return
    way.isAround = false
    way.aroundLooks = 0
    if (way.told !== undefined)
      this.ports.logger.info({ peer: link.sender }, `${peerText(link.sender)} is reached directly again`)
    way.told = undefined
  }

  /**
   * Closes tunnels whose relay is leaving or whose target is gone, and periodically retries the direct route.
   */
  private tendTunnels(way: Way): void {
    const { association } = way.link
    const isGone = (this.member(association.uid)?.reachability ?? 'unreachable') === 'unreachable'
    for (const { socket } of way.lanes) {
      if (!(socket instanceof TunnelSocket)) continue
      if (isGone || !canCarry(this.member(socket.via))) socket.breakOff()
    }
    association.isBetweenWays = !isGone && !way.isHopeless
    way.aroundLooks += 1
    if (way.aroundLooks >= LIMITS.toldLooks && way.told !== 'relayed') this.tellRelayed(way)
    if (way.isTimeForDirect()) this.endpoint.plane.dialBeside(association)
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
   * Picks random relay candidates, to spread the load. The current relays have just failed and are excluded.
   */
  private draw(way: Way): Member[] {
    const { vias } = way
    const all = this.candidates(way.link.association.uid).filter(({ uid }) => !vias.includes(uid))
    // Prefer members that are already connected, if there are enough of them.
    const open = all.filter(({ uid }) => this.endpoint.plane.get(uid)?.hasSocket === true)
    const rest = way.misses === 0 && open.length >= 2 * LIMITS.askedMax ? open : all
    const drawn: Member[] = []
    while (drawn.length < LIMITS.askedMax && rest.length > 0)
      drawn.push(...rest.splice(Math.floor(this.ports.random() * rest.length), 1))
    return drawn
  }

  private async search(way: Way): Promise<void> {
    const { uid } = way.link.association
    const asked = this.member(uid)?.reachability === 'reachable' ? this.draw(way) : []
    let best: Word = WORD.no
    way.onSearch()
    const cost = Math.min(1, asked.length)
    this.searches += cost
    const answers = asked.map(async (via) => {
      const word = await this.relay.ask(via, uid)
      if (word === WORD.carries) return via
      if (word === WORD.reaches) best = word
      throw word
    })
    const via = await Promise.any(answers).catch(() => undefined)
    way.isSearching = false
    this.searches -= cost
    if (this.ways.get(way.link) !== way || this.endpoint.plane.isClosing) return
    way.finding = { word: via === undefined ? best : WORD.carries, via, looks: 0 }
    this.conclude(way, way.finding)
  }

  private conclude(way: Way, finding: Finding): void {
    const { link } = way
    if (way.quiet === 0) {
      way.finding = undefined
      const looks = Math.min(LIMITS.searchLooksMax, 2 * this.patienceWith(link))
      if (!way.isAround)
        this.patience.set(link, { looks, untilMs: this.endpoint.plane.nowMs() + LIMITS.slowKeptMs })
      return
    }
    const mayYetSpeak = !way.isKnownCut
    if (finding.word !== WORD.no && mayYetSpeak && finding.looks++ < LIMITS.graceLooks) return
    way.finding = undefined
    const { via } = finding
    const peer = this.member(link.association.uid)
    if (peer && via && way.silentLanes.every(({ name }) => this.relay.open(peer, name, via))) return
    way.misses += 1
    way.rest = LIMITS.graceLooks
    if (way.isAround && peer?.reachability === 'reachable' && way.misses < LIMITS.missesMax) return
    way.isHopeless = true
    way.rest = LIMITS.againLooks
    if (finding.word === WORD.reaches && (way.isGated || way.quiet >= LIMITS.cutOffLooks)) this.cutOff(way)
    if (way.isGated) link.onUnreachable()
  }

  private cutOff(way: Way): void {
    const { link } = way
    link.onCutOff()
    if (way.told === 'cutOff') return
    way.told = 'cutOff'
    this.toldLost.add(link.association.uid)
    this.ports.logger.warn(
      { peer: link.sender },
      `${peerText(link.sender)} answers other members, but not this node, and none can pass messages on (an earlier release, or messaging.relay is off). Requests to it are refused, and routers pass it over. ${ADVICE}`,
    )
  }

  private onTunnel(link: PeerLink): void {
    this.wayOf(link).onTunnel()
    link.isCutOff = false
  }

  private tellRelayed(way: Way): void {
    const via = way.vias.map((uid) => this.member(uid)?.nodeId)[0]
    if (via === undefined) return
    way.told = 'relayed'
    const peer = way.link.sender
    this.ports.logger.warn(
      { peer, via },
      `${peerText(peer)} and this node do not reach each other, though ${via} reaches both. Messages go by way of another member until they do, and routers prefer others. ${ADVICE}`,
    )
  }
}

function canCarry(member: Member | undefined): boolean {
  return member?.reachability === 'reachable' && (member.status === 'up' || member.status === 'weaklyUp')
}
