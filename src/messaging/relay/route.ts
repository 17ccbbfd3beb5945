/**
 * Tracks the route to one peer while it connects, owes an overdue ack or is relayed. `RelayedPeers` calls `tick`
 * every `tickMs`, and asks when to search for a relay and how routers should rate the peer. Times are counted
 * in ticks.
 */
import type { Uid } from '../../base/address.js'
import type { Member } from '../../membership/model/model.js'
import type { Lane } from '../../transport/data/lane.js'
import type { DataLane } from '../../transport/transport.js'
import type { Topic } from '../dispatch/topics.js'
import { DISTANCE, type Distance } from '../peers/local-reachability.js'
import type { PeerLink } from '../peers/peer-link.js'
import { RELAY_LIMITS as LIMITS } from './limits.js'
import type { ReachResult } from './relay.js'

/** The result of a relay search, and the ticks for which it is still held back. */
export interface SearchOutcome {
  readonly result: ReachResult
  readonly via: Member | undefined
  ticks: number
}

export class Route {
  /** Ticks of silence on the lane that has been silent longest. */
  silentTicks = 0
  /** The part of `silentTicks` during which application traffic, not only probes, was waiting. */
  stuckTicks = 0
  isSearching = false
  outcome: SearchOutcome | undefined
  /** True if a search has failed and the peer has been silent since. */
  isHopeless = false
  /** Failed searches since the peer last responded. */
  misses = 0
  /** Ticks until the next search may start. */
  cooldownTicks = 0
  /** True from the first tunnel until all lanes are direct again. */
  isRelayed = false
  relayedTicks = 0
  private readonly arrivals = [0, 0]
  private readonly silentTicksByLane = [0, 0]
  private switchesWithoutProgress = 0
  /** The value of `silentTicks` when the last search started, or 0 if that silence has ended. */
  private searchedAt = 0
  private ackedAtLastTick = 0
  private ticksUntilDirectDial: number = LIMITS.directTicks
  private directDialBackoffTicks: number = LIMITS.directTicks

  constructor(readonly link: PeerLink) {
    for (const lane of this.lanes) this.arrivals[indexOf(lane)] = lane.arrivals
  }

  get lanes(): Lane<Topic>[] {
    return this.link.association.lanes()
  }

  /** The members that currently relay a lane to this peer. */
  get vias(): Uid[] {
    return this.lanes.flatMap(({ socket }) => socket?.via ?? [])
  }

  /** True if dials fail and no lane is open. */
  get isGated(): boolean {
    const { gatedUntilMs, hasSocket } = this.link.association
    return gatedUntilMs !== undefined && !hasSocket
  }

  /**
   * True if application traffic is stuck. Probes alone must not trigger early searches, which would cascade.
   */
  get isWanted(): boolean {
    return this.lanes.some((lane) => lane.isWanted && this.silentTicksByLane[indexOf(lane)]! > 0)
  }

  /** The lanes that are needed but make no progress. */
  get silentLanes(): Lane<Topic>[] {
    return this.lanes.filter((lane) => this.silentTicksByLane[indexOf(lane)]! > 0 && lane.isNeeded)
  }

  /** True if a silent lane has no socket and no dial is likely to succeed, so waiting is pointless. */
  get isKnownCut(): boolean {
    return (this.isRelayed || this.isGated) && this.silentLanes.some(({ socket }) => socket === undefined)
  }

  /** Whether a search should start. `threshold` is the base number of silent ticks. */
  isDue(threshold: number): boolean {
    if (this.isSearching || this.outcome !== undefined || this.cooldownTicks > 0) return false
    if (!this.isWanted || this.isOpening) return this.searchTicks >= this.probeThreshold
    if (this.isKnownCut) return true
    return this.silentTicks >= Math.min(LIMITS.switchTicksMax, threshold * 2 ** this.switchesWithoutProgress)
  }

  /**
   * True if the lane that has been silent longest is still opening, and no dial has failed. That takes more round
   * trips than a search, so a slow link would always lose the race.
   */
  private get isOpening(): boolean {
    const { gatedUntilMs, failures } = this.link.association
    const hasFailed = failures > 0 || gatedUntilMs !== undefined || this.isRelayed
    const isLongest = (lane: Lane<Topic>) => this.silentTicksByLane[indexOf(lane)] === this.silentTicks
    return !hasFailed && !this.lanes.some((lane) => lane.isOpen && isLongest(lane))
  }

  /**
   * The search threshold for probes. The first search must start before `unreachableTimeoutMs` ends the
   * association.
   */
  private get probeThreshold(): number {
    const halfTicks = this.link.endpoint.options.unreachableTimeoutMs / LIMITS.tickMs / 2
    const first = Math.max(LIMITS.searchTicks, Math.min(LIMITS.probeTicks, halfTicks))
    return Math.min(LIMITS.probeTicksMax, Math.max(first, this.searchedAt))
  }

  /** Counts the silence of a lane from before it was tracked. */
  onSilent(name: DataLane, ticks: number): void {
    const index = indexOf({ name })
    this.silentTicksByLane[index] = Math.max(this.silentTicksByLane[index]!, ticks)
    if (this.isWanted) this.stuckTicks = Math.max(this.stuckTicks, ticks)
  }

  /** A search takes two round trips, so a peer on an equally slow link responds first, however slow that is. */
  get isHeardSinceSearch(): boolean {
    return this.searchedAt === 0
  }

  /** For how long the last search has run. */
  get searchTicks(): number {
    return this.silentTicks - this.searchedAt
  }

  onSearch(): void {
    this.isSearching = true
    this.searchedAt = this.silentTicks
  }

  /** True if the route needs no more tracking: all is acknowledged, with no search or tunnel. */
  get isSettled(): boolean {
    const isAckPending = this.lanes.some((lane) => awaitsAck(lane))
    return !isAckPending && !this.isSearching && this.vias.length === 0
  }

  tick(): void {
    let acked = 0
    for (const lane of this.lanes) {
      const index = indexOf(lane)
      const isHeard = lane.arrivals !== this.arrivals[index]
      this.arrivals[index] = lane.arrivals
      this.silentTicksByLane[index] = isHeard || !awaitsAck(lane) ? 0 : this.silentTicksByLane[index]! + 1
      acked += lane.outbox.ackedPosition
    }
    const before = this.silentTicks
    this.silentTicks = Math.max(this.silentTicksByLane[0]!, this.silentTicksByLane[1]!)
    this.stuckTicks = this.isWanted ? Math.min(this.silentTicks, this.stuckTicks + 1) : 0
    if (this.silentTicks <= before) this.searchedAt = 0
    if (acked !== this.ackedAtLastTick) this.switchesWithoutProgress = 0
    this.ackedAtLastTick = acked
    if (this.cooldownTicks > 0) this.cooldownTicks -= 1
  }

  /** Restarts the silence counters for the new socket. */
  onTunnel(): void {
    this.isRelayed = true
    this.switchesWithoutProgress += 1
    this.silentTicksByLane.fill(0)
    this.cooldownTicks = LIMITS.graceTicks
  }

  /** Counts down to the next direct dial. Call it once per tick while the peer is relayed. */
  isTimeForDirect(): boolean {
    this.ticksUntilDirectDial -= 1
    if (this.ticksUntilDirectDial > 0) return false
    this.directDialBackoffTicks = Math.min(LIMITS.directTicksMax, 2 * this.directDialBackoffTicks)
    this.ticksUntilDirectDial = this.directDialBackoffTicks
    return true
  }

  measure(): Distance {
    const isLost =
      this.link.isCutOff || this.stuckTicks >= LIMITS.lostTicks || (this.isHopeless && this.isGated)
    if (isLost) return DISTANCE.lost
    if (this.silentTicks >= LIMITS.silentTicks) return DISTANCE.silent
    return this.isRelayed ? DISTANCE.relayed : DISTANCE.direct
  }
}

function indexOf({ name }: { name: DataLane }): number {
  return name === 'ordinary' ? 0 : 1
}

function awaitsAck(lane: Lane<Topic>): boolean {
  return lane.outbox.awaitsAck || (lane.held > 0 && !lane.isOpen)
}
