/**
 * The coordinator assigns units to members (rule A6 in docs/internals/rules.md).
 *
 * Safety: it assigns a unit only if no node can hold it. It knows that from the previous coordinator's table
 * of who holds what (B2), or else every member that may hold units must first report its units, and promise
 * to ignore earlier terms (B4). A member keeps its units until its lease has ended.
 *
 * It is a pure state machine. Each `settle` asks silent members for reports, assigns free units to members
 * that offer them, and revokes those that should move. A revoked unit is free once its holder reports that it
 * stopped.
 */
import type { Uid } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import { memoized } from '../../../membership/model/memoized.js'
import type { ClusterState, Member, MemberStatus } from '../../../membership/model/model.js'
import { siteOf } from '../../../membership/model/site.js'
import { UNIT_LIMITS } from '../limits.js'
import { ASSIGNMENT_MAX, fencingToken, type TermStart, termAt, termOf } from './fencing-token.js'
import {
  type AllocationEffect,
  type AllocationMessage,
  type Election,
  isSameTerm,
  type RecoveredUnits,
  type Term,
} from './machine-io.js'
import { MemberRecord } from './member-record.js'
import { type Offer, unitsOf } from './offer.js'
import { type Candidate, chooseOwner, type Sited, successorOf } from './placement.js'
import type { RecentRemovals } from './recent-removals.js'
import { ShardAllocation } from './shard-allocation.js'

/** Members with these statuses may hold units. */
const HOLDING_STATUSES: ReadonlySet<MemberStatus> = new Set(['up', 'leaving', 'exiting', 'down'])

interface Leases extends Election {
  readonly dateMs: number
}

export class Coordinator {
  readonly #self: Uid
  readonly #emit: (effect: AllocationEffect) => void
  readonly #removals: RecentRemovals
  #term: Term | undefined
  #peers = new Map<Uid, MemberRecord>()
  /** When each silent member was last asked. It is per member, so that a join does not re-ask them all. */
  readonly #askedMs = new WeakMap<MemberRecord, number>()
  /** When each member was added in this term. */
  readonly #addedMs = new WeakMap<MemberRecord, number>()
  /** When a member last came up, began to leave or was removed. */
  #membersChangedAtMs = Number.NEGATIVE_INFINITY
  #upCount = 0
  /** The highest version among the typed states of each unit that has one. */
  readonly #stateVersions = new Map<string, number>()
  /** Since when each unit has been free. */
  readonly #freeSince = new Map<string, number>()
  /** The last location in this term of each unit with `home` placement. */
  readonly #lastLocations = new Map<string, Sited>()
  #tokens = new UnitTokens({ number: 0, assignmentNumbers: 0 })
  /** The member that is releasing shards for rebalancing, and how long the others wait for it. */
  #releasing: { readonly peer: MemberRecord; readonly untilMs: number } | undefined
  /** The incarnations that may hold a lease. */
  #leaseHolders: ReadonlySet<Uid> = new Set()
  #dateMs = 0
  /** B4: it knows all units that any holder may have, and later reports only correct that. */
  #isComplete = false
  #isExhausted = false
  #deadlineMs = Number.POSITIVE_INFINITY

  constructor(self: Uid, emit: (effect: AllocationEffect) => void, removals: RecentRemovals) {
    this.#self = self
    this.#emit = emit
    this.#removals = removals
  }

  get term(): Term | undefined {
    return this.#term
  }

  /** True if a unit has used up its assignment numbers, so that a new term is needed. */
  get isExhausted(): boolean {
    return this.#isExhausted
  }

  /** The members without whose reports nothing is assigned. */
  get awaited(): readonly Uid[] {
    const silent = [...this.#peers.values()].filter(({ hasAnswered }) => !hasAnswered)
    return this.#isComplete ? [] : silent.map(({ uid }) => uid).filter((uid) => this.#leaseHolders.has(uid))
  }

  /** The units that a member may hold. Undefined if they are unknown. */
  unitsOf(uid: Uid): ReadonlySet<string> | undefined {
    const peer = this.#peers.get(uid)
    return peer?.isKnown === true ? new Set(peer.claims) : undefined
  }

  begin(start: TermStart): void {
    this.#term = { number: start.number, coordinator: this.#self }
    this.#tokens = new UnitTokens(start)
    this.#peers = new Map()
    this.#freeSince.clear()
    this.#lastLocations.clear()
    this.#isExhausted = this.#isComplete = false
  }

  end(): void {
    this.#term = undefined
    this.#peers = new Map()
    this.#deadlineMs = Number.POSITIVE_INFINITY
  }

  setStateVersion(unit: string, version: number): void {
    this.#stateVersions.set(unit, version)
  }

  receive(from: Uid, report: Extract<AllocationMessage, { readonly type: 'report' }>): void {
    const term = this.#term
    const peer = this.#peers.get(from)
    if (term === undefined || peer === undefined) return
    if (isSameTerm(report.term, term)) peer.receive(report)
    // The member ignored the request because it did not know yet that it is up. Ask again now.
    else if (!peer.hasAnswered && report.term.number < term.number) this.#askedMs.delete(peer)
  }

  settle({ members }: ClusterState, nowMs: number, leases: Leases): void {
    const term = this.#term
    if (term === undefined) return
    this.#leaseHolders = leases.holders
    this.#dateMs = leases.dateMs
    this.#deadlineMs = Number.POSITIVE_INFINITY
    const current = new Map(
      members.filter(({ status }) => HOLDING_STATUSES.has(status)).map((m) => [m.uid, m]),
    )
    this.#syncMembers(current, nowMs)
    this.#applyIsolationRules(leases, current)
    const silent = [...this.#peers.values()].filter(({ hasAnswered }) => !hasAnswered)
    this.#ask(term, silent, nowMs)
    const mayAssign = this.#isComplete ? !this.#awaitsOffers(silent, current, nowMs) : silent.length === 0
    // Wait for this node's own report, which a slow disk can delay: other offers are compared with its own.
    if (!silent.some(({ uid }) => uid === this.#self)) this.#allocate(current, mayAssign, nowMs)
    for (const peer of this.#peers.values()) {
      const message = peer.nextAssignment(term, nowMs, UNIT_LIMITS.repeatMs)
      if (message !== undefined) this.#emit({ type: 'send', to: peer.uid, message })
      this.#wakeAt(peer.dueMs(UNIT_LIMITS.repeatMs))
    }
  }

  nextDeadline(): number {
    return this.#deadlineMs
  }

  #wakeAt(atMs: number): void {
    this.#deadlineMs = Math.min(this.#deadlineMs, atMs)
  }

  #syncMembers(current: ReadonlyMap<Uid, Member>, nowMs: number): void {
    const gone = [...this.#peers.keys()].filter((uid) => !current.has(uid) && !this.#leaseHolders.has(uid))
    for (const uid of gone) {
      this.#peers.get(uid)?.endAll()
      this.#peers.delete(uid)
    }
    const upCount = [...current.values()].filter(({ status }) => status === 'up').length
    if (gone.length > 0 || upCount !== this.#upCount) this.#membersChangedAtMs = nowMs
    this.#upCount = upCount
    for (const uid of current.keys()) {
      if (this.#peers.has(uid)) continue
      this.#add(uid, nowMs)
      this.#membersChangedAtMs = nowMs
    }
    // Safety (A6): a holder that is no member keeps its units. If it has not reported, it may have any unit.
    for (const uid of this.#leaseHolders) if (!this.#peers.has(uid)) this.#add(uid, nowMs)
  }

  #add(uid: Uid, nowMs: number): void {
    const peer = new MemberRecord(uid, (unit, claim) =>
      this.#emit({ type: 'claimChanged', uid, unit, claim }),
    )
    peer.isKnown = this.#isComplete
    this.#peers.set(uid, peer)
    this.#addedMs.set(peer, nowMs)
  }

  /** The rules that keep one member's failure from delaying the units of others (G4). */
  #applyIsolationRules({ recovered, dateMs }: Leases, current: ReadonlyMap<Uid, Member>): void {
    if (!this.#isComplete && (recovered !== undefined || this.awaited.length === 0)) {
      if (recovered !== undefined) this.#restore(recovered, dateMs)
      for (const peer of this.#peers.values()) peer.isKnown = true
      this.#isComplete = true
      this.#emit({ type: 'highestToken', token: this.#tokens.highest })
      this.#emit({ type: 'complete' })
    }
    for (const peer of this.#peers.values()) {
      // A reachable member is given the time to stop its units, although its lease has ended.
      if (!this.#leaseHolders.has(peer.uid) && current.get(peer.uid)?.reachability !== 'reachable')
        peer.endAll()
    }
  }

  /** Adopts the previous coordinator's table (B2), except for members whose newer report has arrived. */
  #restore(recovered: RecoveredUnits, dateMs: number): void {
    this.#tokens.continueFrom(recovered, dateMs)
    for (const { uid, unit, isAssigned } of recovered.claims) {
      const peer = this.#peers.get(uid)
      if (peer?.hasAnswered === false && this.#leaseHolders.has(uid)) peer.adopt(unit, isAssigned)
    }
  }

  /**
   * True while it is worth waiting for more offers. Otherwise the first member to report would get all units.
   */
  #awaitsOffers(silent: readonly MemberRecord[], current: ReadonlyMap<Uid, Member>, nowMs: number): boolean {
    const { offersMs, repeatMembers, inFlightMsMax } = UNIT_LIMITS
    const waitMs = Math.min(inFlightMsMax, offersMs * Math.ceil(current.size / repeatMembers))
    const expected = silent.filter(({ uid }) => current.get(uid)?.reachability === 'reachable')
    const untilMs = Math.max(...expected.map((peer) => (this.#addedMs.get(peer) ?? nowMs) + waitMs))
    if (untilMs > nowMs) this.#wakeAt(untilMs)
    return untilMs > nowMs
  }

  #ask(term: Term, silent: readonly MemberRecord[], nowMs: number): void {
    for (const peer of silent) {
      let dueMs = (this.#askedMs.get(peer) ?? Number.NEGATIVE_INFINITY) + UNIT_LIMITS.repeatMs
      if (nowMs >= dueMs) {
        this.#askedMs.set(peer, nowMs)
        this.#emit({ type: 'send', to: peer.uid, message: { type: 'ask', term } })
        dueMs = nowMs + UNIT_LIMITS.repeatMs
      }
      this.#wakeAt(dueMs)
    }
  }

  #allocate(current: ReadonlyMap<Uid, Member>, mayAssign: boolean, nowMs: number): void {
    const holders = this.#holders()
    const rolloutEndMs = this.#membersChangedAtMs + UNIT_LIMITS.rolloutMs
    for (const candidates of this.#candidates(current).values()) {
      const { offer } = candidates[0] as Candidate
      const takers = candidates.filter((one) => one.offer.isPaused !== true)
      if (takers.length === 0) continue
      const eligibility = new Eligibility(takers, this.#stateVersions, (some) =>
        this.#withoutCrashLoops(some, nowMs),
      )
      const units = eligibility.mostRestrictedFirst(unitsOf(offer))
      const staying = new Set(candidates.map(({ uid }) => uid))
      const givesUp = (uid: Uid, unit: string) =>
        staying.has(uid) ? eligibility.isMisplaced(unit, uid) : current.get(uid)?.reachability === 'reachable'
      const { loads, free } = countLoads(units, holders, givesUp)
      const shares =
        offer.placement === 'spread'
          ? new ShardAllocation(eligibility.all, loads, free.size, nowMs < rolloutEndMs)
          : undefined
      let moving = units.filter((unit) => isMoving(unit, holders.get(unit))).length
      const movingMax = Math.max(1, Math.ceil(units.length / UNIT_LIMITS.movingShare))
      for (const unit of units) {
        const held = holders.get(unit)
        const eligible = eligibility.of(unit)
        const isFree = held === undefined && mayAssign && !this.#awaitsVersion(unit, eligible, current, nowMs)
        if (isFree && this.#assign(unit, eligible, shares, nowMs)) free.delete(unit)
        // Reserve room for a shard that few members can load, even if it cannot start yet.
        if (eligible.length < eligibility.all.length && free.delete(unit)) shares?.assign(unit, eligible)
        if (held === undefined) continue
        this.#freeSince.delete(unit)
        const holder = current.get((held[0] as MemberRecord).uid)
        if (offer.placement === 'home' && holder !== undefined) this.#noteLocation(unit, holder)
        if (moving < movingMax && this.#move(unit, held, candidates, eligibility, current)) moving += 1
      }
      if (shares?.isRollout === true) this.#wakeAt(rolloutEndMs)
      else if (shares !== undefined && moving < movingMax && loads.size > 0)
        this.#rebalance(units, free, shares, eligibility, movingMax - moving, nowMs)
    }
  }

  /**
   * True if only a member that has just come up can load the unit's states. That member gets its lease in a moment,
   * and calls would fail on any other. Like the wait for its offers, this lasts at most `offersMs`.
   */
  #awaitsVersion(
    unit: string,
    [taker]: readonly Candidate[],
    current: ReadonlyMap<Uid, Member>,
    nowMs: number,
  ): boolean {
    const version = this.#stateVersions.get(unit) ?? 0
    if (taker === undefined || (taker.offer.stateVersion ?? 0) >= version) return false
    return [...this.#peers.values()].some((peer) => {
      const untilMs = (this.#addedMs.get(peer) ?? nowMs) + UNIT_LIMITS.offersMs
      const canLoad = (peer.offers.get(taker.offer.group)?.stateVersion ?? 0) >= version
      if (!canLoad || untilMs <= nowMs || current.get(peer.uid)?.status !== 'up') return false
      this.#wakeAt(untilMs)
      return true
    })
  }

  #noteLocation(unit: string, holder: Member): void {
    this.#lastLocations.set(unit, { host: holder.address.host, site: siteOf(holder) })
  }

  /**
   * Where the unit may have run last. A new coordinator does not know, so it considers all downed members.
   */
  #possibleLastLocations(unit: string): readonly Sited[] {
    const seen = this.#lastLocations.get(unit)
    return seen === undefined ? this.#removals.locationsOf(unit) : [seen]
  }

  /** Rebalances a group, as if its `free` shards had reached their owners. */
  #rebalance(
    units: readonly string[],
    free: ReadonlySet<string>,
    shares: ShardAllocation,
    eligibility: Eligibility,
    movesMax: number,
    nowMs: number,
  ): void {
    const withRoom = memoized((members: readonly Candidate[]) => members.filter((one) => this.#hasRoom(one)))
    const eligibleFor = (shard: string) => withRoom(eligibility.of(shard))
    for (const shard of free) shares.assign(shard, eligibleFor(shard))
    const shardsOf = (uid: Uid) => units.filter((unit) => this.#peers.get(uid)?.assigned.has(unit))
    for (let moves = 0; moves < movesMax; moves++) {
      const [from, shard] = shares.take(shardsOf, eligibleFor, this.#releasingMember(nowMs)) ?? []
      const peer = from === undefined ? undefined : this.#peers.get(from)
      if (peer === undefined || shard === undefined) return
      peer.revoke(shard)
      this.#releasing = { peer, untilMs: nowMs + UNIT_LIMITS.turnMs }
    }
  }

  /**
   * The only member that may release shards now, if any. Liveness: entities may wait for each other during a
   * handoff, which `handoff-drain.ts` resolves fastest within one member. The others wait at most `turnMs`.
   */
  #releasingMember(nowMs: number): Uid | undefined {
    if (this.#releasing === undefined || nowMs >= this.#releasing.untilMs) return undefined
    const { peer, untilMs } = this.#releasing
    if (this.#peers.get(peer.uid) !== peer || !peer.isReleasing) return undefined
    this.#wakeAt(untilMs)
    return peer.uid
  }

  #holders(): ReadonlyMap<string, readonly MemberRecord[]> {
    const holders = new Map<string, MemberRecord[]>()
    for (const peer of this.#peers.values())
      for (const unit of peer.claims) {
        const held = holders.get(unit)
        if (held === undefined) holders.set(unit, [peer])
        else held.push(peer)
      }
    return holders
  }

  /** The eligible members of each group, oldest first. Their offers must match that of the oldest. */
  #candidates(current: ReadonlyMap<Uid, Member>): ReadonlyMap<string, readonly Candidate[]> {
    const groups = new Map<string, Candidate[]>()
    const able = [...current.values()]
      .filter(({ status, reachability }) => status !== 'down' && reachability === 'reachable')
      .filter(({ uid }) => this.#leaseHolders.has(uid))
      .sort((a, b) => Number(b.status === 'up') - Number(a.status === 'up') || a.upNumber - b.upNumber)
    for (const member of able) {
      const { uid, nodeId, address, appVersion, upNumber } = member
      const site = siteOf(member)
      const refused: string[] = []
      for (const [group, offer] of this.#peers.get(uid)?.offers ?? []) {
        const candidate = { uid, nodeId, host: address.host, site, appVersion, upNumber, offer }
        const known = groups.get(group)
        if (member.status !== 'up') continue
        if (known === undefined) groups.set(group, [candidate])
        else if (offersMatch((known[0] as Candidate).offer, offer)) known.push(candidate)
        else refused.push(group)
      }
      this.#peers.get(uid)?.refuse(refused)
    }
    return groups
  }

  /** Returns false if the unit must wait. */
  #assign(
    unit: string,
    candidates: readonly Candidate[],
    shares: ShardAllocation | undefined,
    nowMs: number,
  ): boolean {
    const sinceMs = this.#freeSince.get(unit) ?? nowMs
    this.#freeSince.set(unit, sinceMs)
    const token = this.#tokens.next(unit, this.#dateMs)
    const waitMs = this.#tokens.waitMs(token, this.#dateMs)
    if (waitMs > 0) {
      this.#wakeAt(nowMs + waitMs)
      return false
    }
    const free = candidates.filter((candidate) => this.#hasRoom(candidate))
    const owner =
      shares === undefined
        ? chooseOwner(free, nowMs - sinceMs, this.#possibleLastLocations(unit))
        : shares.assign(unit, free)
    if (owner !== undefined) this.#assignTo(owner.uid, unit, token)
    else for (const { offer } of free) this.#wakeAt(sinceMs + (offer.standBy?.afterMs ?? 0))
    return owner !== undefined
  }

  #assignTo(uid: Uid, unit: string, token: number): void {
    const assignmentNumber = this.#tokens.numberOf(token)
    this.#isExhausted ||= assignmentNumber > ASSIGNMENT_MAX
    if (assignmentNumber > ASSIGNMENT_MAX) return
    this.#tokens.use(unit, token)
    this.#emit({ type: 'highestToken', token: this.#tokens.highest })
    this.#peers.get(uid)?.assign(unit, assignmentNumber, token)
  }

  #hasRoom({ uid }: Candidate): boolean {
    return (this.#peers.get(uid)?.assigned.size ?? 0) < UNIT_LIMITS.unitsMax
  }

  /** Excludes members in a crash loop, unless no other candidate remains. */
  #withoutCrashLoops(candidates: readonly Candidate[], nowMs: number): readonly Candidate[] {
    const { crashCounts, untilMs } = this.#removals.crashes(nowMs)
    const steady = candidates.filter(({ nodeId }) => (crashCounts.get(nodeId) ?? 0) < UNIT_LIMITS.crashesMax)
    if (steady.length === 0 || steady.length === candidates.length) return candidates
    this.#wakeAt(untilMs)
    return steady
  }

  /** Revokes duplicates. Also revokes the unit, and returns true, if another member should have it. */
  #move(
    unit: string,
    holders: readonly MemberRecord[],
    candidates: readonly Candidate[],
    eligibility: Eligibility,
    current: ReadonlyMap<Uid, Member>,
  ): boolean {
    const assigned = holders.filter((peer) => peer.assigned.has(unit))
    const first = assigned[0]
    if (first === undefined) return false
    // Two owners exist only after a cluster merge.
    for (const other of assigned.slice(1)) other.revoke(unit)
    const member = current.get(first.uid)
    // An unreachable member keeps its units. Otherwise it would stop them needlessly when it returns.
    if (member?.reachability !== 'reachable' || !first.hasAnswered) return false
    const holder = memberByUid(candidates, first.uid)
    // X3: a member without its store could not save the unit for a handover.
    if (holder?.offer.isPaused === true) return false
    const eligible = eligibility.of(unit)
    const successor =
      holder === undefined || eligibility.isMisplaced(unit, holder.uid)
        ? chooseOwner(eligible, Number.POSITIVE_INFINITY)
        : successorOf(holder, eligible)
    if (successor === undefined) return false
    first.revoke(unit)
    return true
  }
}

/** Counts the assigned units of each member. A unit that its holder `givesUp` counts as free. */
function countLoads(
  units: readonly string[],
  holders: ReadonlyMap<string, readonly MemberRecord[]>,
  givesUp: (uid: Uid, unit: string) => boolean,
) {
  const loads = new Map<Uid, number>()
  const free = new Set<string>()
  for (const unit of units) {
    const held = holders.get(unit)?.find(({ assigned }) => assigned.has(unit))
    if (held === undefined || givesUp(held.uid, unit)) free.add(unit)
    else loads.set(held.uid, (loads.get(held.uid) ?? 0) + 1)
  }
  return { loads, free }
}

/** True if the unit was revoked and its holder has not yet reported that it stopped. */
function isMoving(unit: string, holders: readonly MemberRecord[] | undefined): boolean {
  return holders !== undefined && !holders.some((peer) => peer.assigned.has(unit))
}

function offersMatch(a: Offer, b: Offer): boolean {
  return a.placement === b.placement && a.shards === b.shards
}

interface Selection {
  readonly eligible: readonly Candidate[]
  /** Members that cannot load the states, although others can. */
  readonly outdated: ReadonlySet<Uid>
}

/** Selects the members that may get each unit of a group: those that can load its states, if there are any. */
class Eligibility {
  readonly #byVersion = new Map<number, Selection>()

  /** `stateVersions` has the highest version in each unit. `narrow` applies less important preferences. */
  constructor(
    private readonly takers: readonly Candidate[],
    private readonly stateVersions: ReadonlyMap<string, number>,
    private readonly narrow: (members: readonly Candidate[]) => readonly Candidate[],
  ) {}

  /** The members that may get a unit without versioned states. */
  get all(): readonly Candidate[] {
    return this.#select(0).eligible
  }

  of(unit: string): readonly Candidate[] {
    return this.#select(this.#versionOf(unit)).eligible
  }

  isMisplaced(unit: string, holder: Uid): boolean {
    return this.#select(this.#versionOf(unit)).outdated.has(holder)
  }

  /** In this order, units that can run anywhere do not use up the share of the few members that others need. */
  mostRestrictedFirst(units: readonly string[]): readonly string[] {
    if (new Set(this.takers.map(declaredVersion)).size === 1) return units
    return [...units].sort((a, b) => this.of(a).length - this.of(b).length)
  }

  #versionOf(unit: string): number {
    return this.stateVersions.get(unit) ?? 0
  }

  #select(version: number): Selection {
    const known = this.#byVersion.get(version)
    if (known !== undefined) return known
    const able = this.takers.filter((one) => declaredVersion(one) >= version)
    const outdated = able.length === 0 ? [] : this.takers.filter((one) => declaredVersion(one) < version)
    const selection = {
      eligible: this.narrow(able.length === 0 ? this.takers : able),
      outdated: new Set(outdated.map(({ uid }) => uid)),
    }
    this.#byVersion.set(version, selection)
    return selection
  }
}

function declaredVersion({ offer }: Candidate): number {
  return offer.stateVersion ?? 0
}

const TOKENS_PER_ASSIGNMENT = fencingToken(0, 1)

/** A token that is further ahead shows that wall clocks disagree, so waiting for the date is pointless. */
const LEAD_MAX_MS = 5000

/** A term can follow its predecessor by this much if elections fail. A larger step comes from another history. */
const TERM_STEP_MAX = 3

/**
 * The fencing tokens that a coordinator gives to units in one term (T1 in docs/internals/rules.md). A token
 * should not be ahead of the wall clock, because a cluster that has lost all its state starts again from the
 * clock, and its tokens must still be higher.
 */
export class UnitTokens {
  /** No token of this term or an earlier one is higher. */
  highest: number
  /** Above all tokens of earlier terms, even unknown ones. */
  readonly #start: number
  /** The first token of each unit in this term is above this. */
  #floor: number
  readonly #lastByUnit = new Map<string, number>()
  /** The second of the highest token that this term has used. */
  #usedSecond = 0

  constructor(private readonly term: TermStart) {
    this.highest = this.#floor = this.#start = fencingToken(term.number, term.assignmentNumbers)
  }

  /**
   * Terms count seconds, so quick elections take them ahead of the date. Tokens then continue from the
   * highest one of the previous coordinator instead. To be called before the first assignment.
   */
  continueFrom(previous: { readonly term: number; readonly highest: number }, dateMs: number): void {
    if (this.term.number > Math.max(previous.term, termAt(dateMs).number) + TERM_STEP_MAX) return
    this.highest = this.#floor = Math.min(this.#start, previous.highest)
  }

  /** The token of the unit's next assignment. */
  next(unit: string, dateMs: number): number {
    const { number, assignmentNumbers } = termAt(dateMs)
    const byDate = Math.min(this.#start, fencingToken(number, assignmentNumbers))
    return Math.max(this.#lastByUnit.get(unit) ?? this.#floor, byDate) + TOKENS_PER_ASSIGNMENT
  }

  /**
   * For how long that token is ahead of the date. It is 0 if that exceeds `LEAD_MAX_MS`, or did when a token of
   * the same second was used.
   */
  waitMs(token: number, dateMs: number): number {
    if (termOf(token) <= this.#usedSecond) return 0
    const leadMs = termOf(token) * 1000 - dateMs
    return leadMs > LEAD_MAX_MS ? 0 : Math.max(0, Math.ceil(leadMs))
  }

  /** The token's assignment number in this term. It is below 1 if the term cannot express the token. */
  numberOf(token: number): number {
    return (token - fencingToken(this.term.number, 0)) / TOKENS_PER_ASSIGNMENT
  }

  use(unit: string, token: number): void {
    this.#lastByUnit.set(unit, token)
    this.#usedSecond = Math.max(this.#usedSecond, termOf(token))
    this.highest = Math.max(this.highest, token)
  }
}
