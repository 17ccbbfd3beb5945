/**
 * Tracks the removal margins: the time for which each downed member may still be running its units. Without
 * leases, only these margins keep a unit from having two owners. The class is pure.
 */
import type { Uid } from '../../../core/model/address.js'
import type { ClusterEvent, Member } from '../../../core/model/model.js'
import { type Site, siteOf } from '../../../core/model/site.js'
import { UNIT_LIMITS } from '../limits.js'
import type { CoordinationView, DownedEntry } from './machine-io.js'
import type { MemberRecord } from './member-record.js'
import type { Candidate, Sited } from './placement.js'

/** How often the clock is read during a removal margin, to detect local pauses. */
const TICK_MS = 1000

/** A removed member that may still run units, because it may not know of its removal. */
export interface DownedMember {
  readonly nodeId: string
  /** Undefined if the report of the removal names no host. */
  readonly host: string | undefined
  /** Undefined if it named no site, or if another member reported the removal. */
  readonly site?: Site | undefined
  readonly untilMs: number
  /** The part of that wait which leases make unnecessary. */
  readonly waivedMs?: number | undefined
  /** The units that it may run. Undefined if they are unknown. */
  readonly units: ReadonlySet<string> | undefined
}

/** Until when the removal margin keeps that member's units from moving. */
function marginEndMs({ untilMs, waivedMs = 0 }: DownedMember): number {
  return untilMs - waivedMs
}

/** What the members have reported to the coordinator. */
type Reports = ReadonlyMap<Uid, MemberRecord>

export class RemovalMargins {
  /** When this process last read the clock. */
  #lastTickMs = Number.NEGATIVE_INFINITY

  constructor(private readonly downed = new Map<Uid, DownedMember>()) {}

  has(uid: Uid): boolean {
    return this.downed.has(uid)
  }

  /** Starts the margin of a removed member. `units` is undefined if its units are unknown. */
  start(
    event: Extract<ClusterEvent, { type: 'memberRemoved' }>,
    units: ReadonlySet<string> | undefined,
    { mode, takeoverDelayMs }: CoordinationView,
    nowMs: number,
  ): void {
    const { uid, nodeId, address } = event.member
    const marginMs = (event.downRemovalMarginMs ?? 0) + UNIT_LIMITS.detectionSkewMs
    // Keep expired entries for another margin, so that late reports do not restart their wait.
    for (const [gone, { untilMs }] of this.downed) if (nowMs > untilMs + marginMs) this.downed.delete(gone)
    const mayStillRun = event.cause === 'downed' || event.downRemovalMarginMs !== undefined
    // A member that left gracefully has stopped its units, unless its shutdown timed out.
    if (!mayStillRun && (units === undefined || units.size === 0)) return
    this.downed.set(uid, {
      nodeId,
      host: address.host,
      site: siteOf(event.member),
      untilMs: nowMs + marginMs,
      waivedMs: mode.protection === 'leases' ? Math.max(0, marginMs - takeoverDelayMs) : 0,
      units,
    })
  }

  /** Without an authority record nothing tracks removed members' leases, so their whole margin applies. */
  applyInFull(): void {
    for (const [uid, removal] of this.downed) this.downed.set(uid, { ...removal, waivedMs: 0 })
  }

  /** Learns of removals that happened before this node joined. */
  merge(reported: readonly DownedEntry[], members: readonly Member[], nowMs: number): void {
    for (const { uid, nodeId, host, forMs } of reported) {
      if (this.downed.has(uid) || members.some((member) => member.uid === uid)) continue
      this.downed.set(uid, { nodeId, host, untilMs: nowMs + forMs, units: undefined })
    }
  }

  /** The margins that have not ended. */
  list(nowMs: number): readonly DownedEntry[] {
    return [...this.downed]
      .filter(([, removal]) => marginEndMs(removal) > nowMs)
      .map(([uid, removal]) => ({
        uid,
        nodeId: removal.nodeId,
        host: removal.host,
        forMs: Math.ceil(marginEndMs(removal) - nowMs),
      }))
  }

  /**
   * Safety: extends the removal margins by the length of a local pause or clock jump. The downed members may
   * not have had that time to stop.
   */
  discountLocalPause(nowMs: number): void {
    const beforeMs = this.#lastTickMs
    this.#lastTickMs = nowMs
    const missedMs = nowMs - beforeMs - TICK_MS
    if (missedMs <= TICK_MS) return
    for (const [uid, removal] of this.downed)
      if (removal.untilMs > beforeMs)
        this.downed.set(uid, { ...removal, untilMs: removal.untilMs + missedMs })
  }

  nextDeadline(): number {
    for (const { untilMs } of this.downed.values())
      if (untilMs > this.#lastTickMs) return this.#lastTickMs + TICK_MS
    return Number.POSITIVE_INFINITY
  }

  /** The removed members that may still be running. */
  mayRun(reports: Reports, nowMs: number): readonly Uid[] {
    return [...this.downed]
      .filter(([uid, removal]) => endedMs(uid, removal, reports) > nowMs)
      .map(([uid]) => uid)
  }

  /**
   * Returns a function that tells when the unit may start on a candidate. A node that restarts with the same
   * nodeId on the same host gets its `home` units at once, because no partition separates the two processes. On
   * another host it could be a duplicate.
   */
  earliestStart(unit: string, reports: Reports, nowMs: number): (candidate: Candidate) => number {
    const margins = [...this.downed]
      .filter(([, removal]) => marginEndMs(removal) > nowMs && removal.units?.has(unit) !== false)
      .map(([uid, removal]) => ({ removal, endMs: endedMs(uid, removal, reports) }))
    return ({ nodeId, host, offer }) => {
      let startMs = nowMs
      for (const { removal, endMs } of margins) {
        const isBack = removal.nodeId === nodeId && (removal.host === undefined || removal.host === host)
        if (offer.placement !== 'home' || !isBack) startMs = Math.max(startMs, endMs)
      }
      return startMs
    }
  }

  /** Where the downed members were that may have run the unit. */
  locationsOf(unit: string): readonly Sited[] {
    const downed = [...this.downed.values()].filter(({ units }) => units?.has(unit) !== false)
    return downed.map(({ host = '', site }) => ({ host, site }))
  }

  /** Counts the removals of each nodeId within a whole margin. The counts hold until `untilMs`. */
  recentCrashes(nowMs: number): { crashCounts: ReadonlyMap<string, number>; untilMs: number } {
    const recent = [...this.downed.values()].filter(({ untilMs }) => untilMs > nowMs)
    const crashCounts = new Map<string, number>()
    for (const { nodeId } of recent) crashCounts.set(nodeId, (crashCounts.get(nodeId) ?? 0) + 1)
    return { crashCounts, untilMs: Math.min(...recent.map(({ untilMs }) => untilMs)) }
  }
}

/**
 * The time from which the process counts as ended: its margin is over, its successor on the same host has
 * reported, or its address has refused connections for `refusedMs`.
 */
function endedMs(uid: Uid, removal: DownedMember, reports: Reports): number {
  let atMs = marginEndMs(removal)
  for (const peer of reports.values()) {
    const isNext = peer.nodeId === removal.nodeId && peer.host === removal.host && peer.uid > uid
    if (isNext && peer.hasAnswered) return Number.NEGATIVE_INFINITY
    const refusedMs = peer.refusals.get(uid)
    if (refusedMs !== undefined) atMs = Math.min(atMs, refusedMs + UNIT_LIMITS.refusedMs)
  }
  return atMs
}
