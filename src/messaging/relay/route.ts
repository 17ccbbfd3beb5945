/** What is known of the way to one peer, for as long as it owes a word or is reached by way of another member. Times are counted in looks. */
import type { Uid } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'
import type { Lane } from '../../transport/data/lane.js'
import type { Topic } from '../dispatch/topics.js'
import { DISTANCE, type Distance } from '../peers/local-reachability.js'
import type { PeerLink } from '../peers/peer-link.js'
import { DETOUR_LIMITS as LIMITS } from './limits.js'
import type { Word } from './relay.js'

/** What a search has come to, and the silence that it was about. */
export interface Finding {
  readonly word: Word
  readonly via: Member | undefined
  looks: number
}

export class Way {
  /** Looks since the lane that is silent for longest had a word. */
  quiet = 0
  /** Those of them in which more than probes waited. */
  waited = 0
  isSearching = false
  finding: Finding | undefined
  /** A search has been in vain, and the peer was not heard since. */
  isHopeless = false
  /** Searches in vain since then. */
  misses = 0
  /** Looks until the next search may begin. */
  rest = 0
  /** It has had a tunnel, and no direct socket since. */
  isAround = false
  aroundLooks = 0
  /** What the log has said of it last. */
  told: 'relayed' | 'cutOff' | undefined
  private readonly arrivals = [0, 0]
  private readonly quiets = [0, 0]
  private switches = 0
  /** How long it was silent when the last search began. */
  private searchedAt = 0
  private ackedAtSwitch = 0
  private directIn: number = LIMITS.directLooks
  private directEvery: number = LIMITS.directLooks
  private readonly wasLinked: boolean

  constructor(readonly link: PeerLink) {
    this.wasLinked = link.association.linked
    for (const lane of this.lanes) this.arrivals[indexOf(lane)] = lane.arrivals
  }

  get lanes(): Lane<Topic>[] {
    return this.link.association.lanes()
  }

  /** Members that carry a lane of it. */
  get vias(): Uid[] {
    return this.lanes.flatMap(({ socket }) => socket?.via ?? [])
  }

  /** Dials fail, and no lane is open. */
  get isGated(): boolean {
    const { gatedUntilMs, hasSocket } = this.link.association
    return gatedUntilMs !== undefined && !hasSocket
  }

  /** Probes alone are no reason to ask others soon, who would probe and ask in their turn. */
  get isWanted(): boolean {
    return this.lanes.some((lane) => lane.isWanted && this.quiets[indexOf(lane)]! > 0)
  }

  /** Lanes that get nowhere as they are. */
  get silentLanes(): Lane<Topic>[] {
    return this.lanes.filter((lane) => this.quiets[indexOf(lane)]! > 0 && lane.isNeeded)
  }

  /** There is no socket on which it might yet speak, and no dial to hope for. */
  get isKnownCut(): boolean {
    return (this.isAround || this.isGated) && this.silentLanes.some(({ socket }) => socket === undefined)
  }

  /** Whether a search is to begin. `patience`: after how many looks of silence. */
  isDue(patience: number): boolean {
    if (this.isSearching || this.finding !== undefined || this.rest > 0) return false
    if (!this.isWanted || this.isOpening) return this.quiet - this.searchedAt >= this.probePatience
    if (this.isKnownCut) return true
    return this.quiet >= Math.min(LIMITS.switchLooksMax, patience * 2 ** this.switches)
  }

  /** Its handshake has just come through, so the link is whole. A first lane takes several turns of both loops, which is long where they are busy. */
  private get isOpening(): boolean {
    const { linked, hasSocket, failures } = this.link.association
    return !this.wasLinked && linked && !hasSocket && failures === 0 && !this.isAround
  }

  /** A first search has to come before the association is given up. */
  private get probePatience(): number {
    const halfLooks = this.link.endpoint.options.unreachableTimeoutMs / LIMITS.lookMs / 2
    const first = Math.max(LIMITS.searchLooks, Math.min(LIMITS.probeLooks, halfLooks))
    return Math.min(LIMITS.probeLooksMax, Math.max(first, this.searchedAt))
  }

  onSearch(): void {
    this.isSearching = true
    this.searchedAt = this.quiet
  }

  /** Nothing is owed, and nothing to be told of it. */
  get isSettled(): boolean {
    const isOwed = this.lanes.some((lane) => owesWord(lane))
    return !isOwed && !this.isSearching && this.vias.length === 0
  }

  look(): void {
    let acked = 0
    for (const lane of this.lanes) {
      const index = indexOf(lane)
      const isHeard = lane.arrivals !== this.arrivals[index]
      this.arrivals[index] = lane.arrivals
      this.quiets[index] = isHeard || !owesWord(lane) ? 0 : this.quiets[index]! + 1
      acked += lane.outbox.ackedPosition
    }
    this.quiet = Math.max(this.quiets[0]!, this.quiets[1]!)
    this.waited = this.isWanted ? Math.min(this.quiet, this.waited + 1) : 0
    this.searchedAt = Math.min(this.searchedAt, this.quiet)
    if (acked !== this.ackedAtSwitch) this.switches = 0
    this.ackedAtSwitch = acked
    if (this.rest > 0) this.rest -= 1
  }

  /** The new socket gets its own time. */
  onTunnel(): void {
    this.isAround = true
    this.switches += 1
    this.quiets.fill(0)
    this.rest = LIMITS.graceLooks
  }

  /** Called once a look while it is relayed. */
  isTimeForDirect(): boolean {
    this.directIn -= 1
    if (this.directIn > 0) return false
    this.directEvery = Math.min(LIMITS.directLooksMax, 2 * this.directEvery)
    this.directIn = this.directEvery
    return true
  }

  measure(): Distance {
    const isLost = this.link.isCutOff || this.waited >= LIMITS.lostLooks || (this.isHopeless && this.isGated)
    if (isLost) return DISTANCE.lost
    if (this.quiet >= LIMITS.silentLooks) return DISTANCE.silent
    return this.isAround ? DISTANCE.relayed : DISTANCE.direct
  }
}

function indexOf({ name }: Lane<Topic>): number {
  return name === 'ordinary' ? 0 : 1
}

function owesWord(lane: Lane<Topic>): boolean {
  return lane.outbox.unackedBytes > 0 || (lane.held > 0 && !lane.isOpen)
}
