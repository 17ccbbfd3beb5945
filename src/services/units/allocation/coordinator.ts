/**
 * The coordinator assigns units to members (rule A6 in docs/guarantees.md).
 *
 * Safety: it assigns a unit only if no node can hold it. Every member must first report its units, and
 * promise to ignore earlier terms. An unreachable member keeps its units. A downed member keeps them until
 * its lease and any removal margin have expired.
 */

import type { Uid } from '../../../core/model/address.js'
import type { ClusterState, Member, MemberStatus } from '../../../core/model/model.js'
import { type Site, siteOf } from '../../../core/model/site.js'
import { WORK_LIMITS } from '../limits.js'
import { GIFTS_MAX, type TermStart } from './fencing-token.js'
import { isSameTerm, type Term, type WorkEffect, type WorkMessage } from './machine-io.js'
import { KnownMember } from './member-record.js'
import { LOCK_TABLE_UNIT, type Offer, unitsOf } from './offer.js'
import { type Candidate, placeOf, type Sited, successorOf } from './placement.js'
import { Shares } from './shard-allocation.js'

/** Members with these statuses may hold units. */
const HOLDS: ReadonlySet<MemberStatus> = new Set(['up', 'leaving', 'exiting', 'down'])

/** A removed member that may still run units, because it may not know of its removal. */
export interface Mourning {
  readonly nodeId: string
  /** Undefined if the removal was reported by a 0.1.0 member. */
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
export function marginEndMs({ untilMs, waivedMs = 0 }: Mourning): number {
  return untilMs - waivedMs
}

export class Keeper {
  readonly #self: Uid
  readonly #emit: (effect: WorkEffect) => void
  readonly #mourning: ReadonlyMap<Uid, Mourning>
  #term: Term | undefined
  #peers = new Map<Uid, KnownMember>()
  /** When each silent member was last asked. It is per member, so that a join does not re-ask them all. */
  readonly #askedMs = new WeakMap<KnownMember, number>()
  /** When the set of members last changed. */
  #changedMs = Number.NEGATIVE_INFINITY
  /** Since when each unit has been free. */
  readonly #freeSince = new Map<string, number>()
  /** The last location in this term of each unit with `home` placement. */
  readonly #lastSeen = new Map<string, Sited>()
  /** How often each unit was assigned in this term. */
  readonly #gifts = new Map<string, number>()
  /** The member that is releasing shards for rebalancing, and how long the others wait for it. */
  #giving: { readonly peer: KnownMember; readonly untilMs: number } | undefined
  /** All incarnations that may hold a lease. Undefined: leases do not apply. */
  #leaseHolders: ReadonlySet<Uid> | undefined
  #giftsBefore = 0
  #isSpent = false
  #deadlineMs = Number.POSITIVE_INFINITY

  constructor(self: Uid, emit: (effect: WorkEffect) => void, mourning: ReadonlyMap<Uid, Mourning>) {
    this.#self = self
    this.#emit = emit
    this.#mourning = mourning
  }

  get term(): Term | undefined {
    return this.#term
  }

  /** True if a unit has used up its assignment numbers, so that a new term is needed. */
  get isSpent(): boolean {
    return this.#isSpent
  }

  /** The units that a member may hold. Undefined until it has reported. */
  unitsOf(uid: Uid): ReadonlySet<string> | undefined {
    const peer = this.#peers.get(uid)
    return peer?.hasAnswered === true ? new Set(peer.claims) : undefined
  }

  /** Lease holders and removed members that may still run. Undefined until all members have reported. */
  mayRunOn(nowMs: number): readonly Uid[] | undefined {
    if (this.#term === undefined || [...this.#peers.values()].some(({ hasAnswered }) => !hasAnswered))
      return undefined
    const withinMargin = [...this.#mourning]
      .filter(([uid, mourning]) => Math.min(marginEndMs(mourning), this.#endedMs(uid, mourning)) > nowMs)
      .map(([uid]) => uid)
    return [...withinMargin, ...(this.#leaseHolders ?? [])]
  }

  begin({ number, gifts }: TermStart): void {
    this.#term = { number, keeper: this.#self }
    this.#giftsBefore = gifts
    this.#peers = new Map()
    this.#freeSince.clear()
    this.#lastSeen.clear()
    this.#gifts.clear()
    this.#isSpent = false
  }

  end(): void {
    this.#term = undefined
    this.#peers = new Map()
    this.#deadlineMs = Number.POSITIVE_INFINITY
  }

  hear(from: Uid, report: Extract<WorkMessage, { readonly type: 'report' }>, nowMs: number): void {
    const term = this.#term
    const peer = this.#peers.get(from)
    if (term === undefined || peer === undefined) return
    if (isSameTerm(report.term, term)) peer.hear(report, nowMs)
    // The member ignored the request because it did not know yet that it is up. Ask again now.
    else if (!peer.hasAnswered && report.term.number < term.number) this.#askedMs.delete(peer)
  }

  settle({ members }: ClusterState, nowMs: number, leaseHolders?: ReadonlySet<Uid>): void {
    const term = this.#term
    if (term === undefined) return
    this.#leaseHolders = leaseHolders
    this.#deadlineMs = Number.POSITIVE_INFINITY
    const living = new Map(members.filter(({ status }) => HOLDS.has(status)).map((m) => [m.uid, m]))
    this.#meet(living, nowMs)
    const silent = [...this.#peers.values()].filter(({ hasAnswered }) => !hasAnswered)
    this.#ask(term, silent, nowMs)
    // Wait for this node's own report, which a slow disk can delay: other offers are compared with its own.
    if (!silent.some(({ uid }) => uid === this.#self)) this.#allocate(living, silent.length === 0, nowMs)
    for (const peer of this.#peers.values()) {
      const message = peer.orders(term, nowMs, WORK_LIMITS.repeatMs)
      if (message !== undefined) this.#emit({ type: 'send', to: peer.uid, message })
      this.#wakeAt(peer.dueMs(WORK_LIMITS.repeatMs))
    }
  }

  nextDeadline(): number {
    return this.#deadlineMs
  }

  #wakeAt(atMs: number): void {
    this.#deadlineMs = Math.min(this.#deadlineMs, atMs)
  }

  #meet(living: ReadonlyMap<Uid, Member>, nowMs: number): void {
    const gone = [...this.#peers.keys()].filter((uid) => !living.has(uid) && !this.#leaseHolders?.has(uid))
    for (const uid of gone) this.#peers.delete(uid)
    if (gone.length > 0) this.#changedMs = nowMs
    for (const { uid, nodeId, address } of living.values()) {
      if (this.#peers.has(uid)) continue
      this.#peers.set(uid, new KnownMember(uid, nodeId, address.host))
      this.#changedMs = nowMs
    }
    // Safety (A6): a holder that is no member keeps its units. If it has not reported, it may have any unit.
    for (const uid of this.#leaseHolders ?? [])
      if (!this.#peers.has(uid)) this.#peers.set(uid, new KnownMember(uid, ''))
  }

  #ask(term: Term, silent: readonly KnownMember[], nowMs: number): void {
    for (const peer of silent) {
      let dueMs = (this.#askedMs.get(peer) ?? Number.NEGATIVE_INFINITY) + WORK_LIMITS.repeatMs
      if (nowMs >= dueMs) {
        this.#askedMs.set(peer, nowMs)
        this.#emit({ type: 'send', to: peer.uid, message: { type: 'ask', term } })
        dueMs = nowMs + WORK_LIMITS.repeatMs
      }
      this.#wakeAt(dueMs)
    }
  }

  #allocate(living: ReadonlyMap<Uid, Member>, hasHeardAll: boolean, nowMs: number): void {
    const holders = this.#holders()
    for (const candidates of this.#candidates(living).values()) {
      const { offer } = candidates[0] as Candidate
      const units = unitsOf(offer)
      const steady = this.#steady(candidates, nowMs)
      const staying = new Set(candidates.map(({ uid }) => uid))
      const letsGo = (uid: Uid) => !staying.has(uid) && living.get(uid)?.reachability === 'reachable'
      const shares = offer.placement === 'spread' ? sharesOf(units, holders, steady, letsGo) : undefined
      let moving = units.filter((unit) => isMoving(unit, holders.get(unit))).length
      const movingMax = Math.max(1, Math.ceil(units.length / WORK_LIMITS.movingShare))
      for (const unit of units) {
        const held = holders.get(unit)
        if (held === undefined) {
          if (hasHeardAll) this.#give(unit, steady, shares, nowMs)
          continue
        }
        this.#freeSince.delete(unit)
        const holder = living.get((held[0] as KnownMember).uid)
        if (offer.placement === 'home' && holder !== undefined) this.#see(unit, holder)
        if (moving < movingMax && this.#move(unit, held, candidates, steady, living)) moving += 1
      }
      if (shares !== undefined) this.#evenOut(units, shares, movingMax - moving, nowMs)
    }
  }

  #see(unit: string, holder: Member): void {
    this.#lastSeen.set(unit, { host: holder.address.host, site: siteOf(holder) })
  }

  /**
   * Where the unit may have run last. A new coordinator does not know, so it considers all downed members.
   */
  #lostWith(unit: string): readonly Sited[] {
    const seen = this.#lastSeen.get(unit)
    if (seen !== undefined) return [seen]
    const downed = [...this.#mourning.values()].filter(({ units }) => units?.has(unit) !== false)
    return downed.map(({ host = '', site }) => ({ host, site }))
  }

  /** Rebalances a group. During a rolling upgrade it waits, so that each shard moves only once. */
  #evenOut(units: readonly string[], shares: Shares, movesMax: number, nowMs: number): void {
    const calmMs = this.#changedMs + WORK_LIMITS.rolloutMs
    if (shares.isRollout && nowMs < calmMs) return this.#wakeAt(calmMs)
    const shardsOf = (uid: Uid) => units.filter((unit) => this.#peers.get(uid)?.ordered.has(unit))
    for (let moves = 0; moves < movesMax; moves++) {
      const [from, shard] = shares.take(shardsOf, this.#giver(nowMs)) ?? []
      const peer = from === undefined ? undefined : this.#peers.get(from)
      if (peer === undefined || shard === undefined) return
      peer.take(shard)
      this.#giving = { peer, untilMs: nowMs + WORK_LIMITS.turnMs }
    }
  }

  /**
   * The only member that may release shards now, if any. Liveness: entities may wait for each other during a
   * handoff, which `handoff-drain.ts` resolves within one member only. The others wait at most `turnMs`.
   */
  #giver(nowMs: number): Uid | undefined {
    if (this.#giving === undefined || nowMs >= this.#giving.untilMs) return undefined
    const { peer, untilMs } = this.#giving
    if (this.#peers.get(peer.uid) !== peer || !peer.isLettingGo) return undefined
    this.#wakeAt(untilMs)
    return peer.uid
  }

  #holders(): ReadonlyMap<string, readonly KnownMember[]> {
    const holders = new Map<string, KnownMember[]>()
    for (const peer of this.#peers.values())
      for (const unit of peer.claims) {
        const held = holders.get(unit)
        if (held === undefined) holders.set(unit, [peer])
        else held.push(peer)
      }
    return holders
  }

  /** The eligible members of each group, oldest first. Their offers must match that of the oldest. */
  #candidates(living: ReadonlyMap<Uid, Member>): ReadonlyMap<string, readonly Candidate[]> {
    const groups = new Map<string, Candidate[]>()
    const able = [...living.values()]
      .filter(({ status, reachability }) => status !== 'down' && reachability === 'reachable')
      .filter(({ uid }) => this.#leaseHolders?.has(uid) !== false)
      .sort((a, b) => Number(b.status === 'up') - Number(a.status === 'up') || a.upNumber - b.upNumber)
    for (const member of able) {
      const { uid, nodeId, address, appVersion, upNumber } = member
      const site = siteOf(member)
      const refused: string[] = []
      for (const [group, offer] of this.#peers.get(uid)?.offers ?? []) {
        const candidate = { uid, nodeId, host: address.host, site, appVersion, upNumber, offer }
        const known = groups.get(group)
        // Liveness: handlers on a leaving member need locks, even if no member that stays offers the table.
        if (member.status !== 'up' && (group !== LOCK_TABLE_UNIT || known !== undefined)) continue
        if (known === undefined) groups.set(group, [candidate])
        else if (isAlike((known[0] as Candidate).offer, offer)) known.push(candidate)
        else refused.push(group)
      }
      this.#peers.get(uid)?.refuse(refused)
    }
    return groups
  }

  #give(unit: string, candidates: readonly Candidate[], shares: Shares | undefined, nowMs: number): void {
    const sinceMs = this.#freeSince.get(unit) ?? nowMs
    this.#freeSince.set(unit, sinceMs)
    const free = candidates.filter(
      (candidate) => this.#hasRoom(candidate) && !this.#isMourned(unit, candidate, nowMs),
    )
    const place =
      shares === undefined ? placeOf(free, nowMs - sinceMs, this.#lostWith(unit)) : shares.give(unit, free)
    if (place !== undefined) this.#giveTo(place.uid, unit)
    else for (const { offer } of free) this.#wakeAt(sinceMs + (offer.standBy?.afterMs ?? 0))
  }

  #giveTo(uid: Uid, unit: string): void {
    const gift = (this.#gifts.get(unit) ?? this.#giftsBefore) + 1
    this.#isSpent ||= gift > GIFTS_MAX
    if (gift > GIFTS_MAX) return
    this.#gifts.set(unit, gift)
    this.#peers.get(uid)?.give(unit, gift)
  }

  #hasRoom({ uid }: Candidate): boolean {
    return (this.#peers.get(uid)?.ordered.size ?? 0) < WORK_LIMITS.unitsMax
  }

  /** Excludes members in a crash loop, unless no other candidate remains. */
  #steady(candidates: readonly Candidate[], nowMs: number): readonly Candidate[] {
    const ends = new Map<string, number>()
    for (const { nodeId, untilMs } of this.#mourning.values())
      if (untilMs > nowMs) ends.set(nodeId, (ends.get(nodeId) ?? 0) + 1)
    const steady = candidates.filter(({ nodeId }) => (ends.get(nodeId) ?? 0) < WORK_LIMITS.crashesMax)
    if (steady.length === 0 || steady.length === candidates.length) return candidates
    for (const { untilMs } of this.#mourning.values()) if (untilMs > nowMs) this.#wakeAt(untilMs)
    return steady
  }

  /**
   * True if a downed member may still run the unit. A node that restarts with the same nodeId on the same
   * host gets its `home` units at once, because no partition separates the two processes. On another host it
   * could be a duplicate.
   */
  #isMourned(unit: string, { nodeId, host, offer }: Candidate, nowMs: number): boolean {
    let untilMs = nowMs
    for (const [uid, mourning] of this.#mourning) {
      if (marginEndMs(mourning) <= untilMs || mourning.units?.has(unit) === false) continue
      const isBack = mourning.nodeId === nodeId && (mourning.host === undefined || mourning.host === host)
      if (offer.placement === 'home' && isBack) continue
      untilMs = Math.max(untilMs, Math.min(marginEndMs(mourning), this.#endedMs(uid, mourning)))
    }
    if (untilMs > nowMs) this.#wakeAt(untilMs)
    return untilMs > nowMs
  }

  /**
   * The time from which the process is known to have ended: its successor on the same host has reported, or
   * its address has refused connections for `refusedMs`.
   */
  #endedMs(uid: Uid, { nodeId, host }: Mourning): number {
    let endedMs = Number.POSITIVE_INFINITY
    for (const peer of this.#peers.values()) {
      const isNext = peer.nodeId === nodeId && peer.host === host && peer.uid > uid
      if (isNext && peer.hasAnswered) return Number.NEGATIVE_INFINITY
      const refusedMs = peer.refusals.get(uid)
      if (refusedMs !== undefined) endedMs = Math.min(endedMs, refusedMs + WORK_LIMITS.refusedMs)
    }
    return endedMs
  }

  /** Revokes the unit if another member should have it. Returns true if it did. */
  #move(
    unit: string,
    holders: readonly KnownMember[],
    candidates: readonly Candidate[],
    steady: readonly Candidate[],
    living: ReadonlyMap<Uid, Member>,
  ): boolean {
    const ordered = holders.filter((peer) => peer.ordered.has(unit))
    const first = ordered[0]
    if (first === undefined) return false
    // Two owners exist only after a cluster merge.
    for (const other of ordered.slice(1)) other.take(unit)
    const member = living.get(first.uid)
    // An unreachable member keeps its units. Otherwise it would stop them needlessly when it returns.
    if (member?.reachability !== 'reachable') return false
    const holder = candidates.find(({ uid }) => uid === first.uid)
    const successor =
      holder === undefined ? placeOf(steady, Number.POSITIVE_INFINITY) : successorOf(holder, steady)
    if (successor === undefined) return false
    first.take(unit)
    return true
  }
}

/** Counts the assigned shards of each member. Shards of a member for which `letsGo` holds count as free. */
function sharesOf(
  units: readonly string[],
  holders: ReadonlyMap<string, readonly KnownMember[]>,
  candidates: readonly Candidate[],
  letsGo: (uid: Uid) => boolean,
): Shares {
  const loads = new Map<Uid, number>()
  let free = 0
  for (const unit of units) {
    const held = holders.get(unit)?.find(({ ordered }) => ordered.has(unit))
    if (held === undefined || letsGo(held.uid)) free += 1
    else loads.set(held.uid, (loads.get(held.uid) ?? 0) + 1)
  }
  return new Shares(candidates, loads, free)
}

/** True if the unit was revoked and its holder has not yet reported that it stopped. */
function isMoving(unit: string, holders: readonly KnownMember[] | undefined): boolean {
  return holders !== undefined && !holders.some((peer) => peer.ordered.has(unit))
}

function isAlike(a: Offer, b: Offer): boolean {
  return a.placement === b.placement && a.shards === b.shards
}
