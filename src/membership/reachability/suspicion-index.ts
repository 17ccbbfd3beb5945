/**
 * Combines the suspicion table with roll call answers and timeouts, for one run of `computeVerdicts`. It also derives
 * which members are confirmed alive, and which are at fault for one-way failures. Members are identified by
 * their slot in the topology, so that a thousand are evaluated in under a millisecond.
 */

import type { Uid } from '../../base/address.js'
import type { BadStatus } from '../context/verdicts.js'
import { memoized } from '../model/memoized.js'
import type { MemberEntry } from '../model/model.js'
import type { RingTopology } from '../overlay/rings.js'
import type { ReadonlyState } from '../state/readonly-state.js'
import { isStall, observerOf, type Suspicion, type SuspicionTable } from './suspicion-table.js'

/** Whether `observer` began to watch an unreachable subject too recently to have suspected it. */
export type IsNewObserver = (observer: number, subject: number) => boolean

const NO_SUSPICIONS: readonly Suspicion[] = []

/** Bit flags, stored in one byte per member. */
const CONFIRMED = 1
const ANSWERED = 2
const TIMED_OUT = 4
const STALE = 8
const STALLED = 16
const IS_UP = 32
const SUSPECTS_SELF = 64
const UNREACHABLE = 128

const initialFlagsOf = memoized((members: readonly MemberEntry[]) =>
  Uint8Array.from(members, ({ status, upNumber }) =>
    status === 'up' || ((status === 'leaving' || status === 'exiting') && upNumber > 0) ? IS_UP : 0,
  ),
)

/** The members known to be alive, by uid or by slot. */
class ConfirmedMembers {
  private count: number | undefined

  constructor(
    private readonly topology: RingTopology,
    private readonly flags: Uint8Array,
  ) {}

  get size(): number {
    this.count ??= this.flags.reduce((count, flags) => count + (flags & CONFIRMED), 0)
    return this.count
  }

  hasSlot(slot: number): boolean {
    return ((this.flags[slot] as number) & CONFIRMED) !== 0
  }

  has(uid: Uid): boolean {
    const slot = this.topology.slotOf(uid)
    return slot !== undefined && this.hasSlot(slot)
  }

  *[Symbol.iterator](): Generator<Uid, undefined> {
    for (const [slot, uid] of this.topology.uids.entries()) if (this.hasSlot(slot)) yield uid
    return undefined
  }
}

export class SuspicionIndex {
  readonly self: number
  /** The suspicions of each subject, excluding those by downed observers. */
  private readonly suspicions: (Suspicion[] | undefined)[]
  private readonly flags: Uint8Array
  private readonly suspected: number[] = []
  /** True if some member is still heard, but suspects responsive members and answers no roll call. */
  private readonly hasAnyLostInbound: boolean
  readonly confirmed: ConfirmedMembers

  /** `members` must list the members of `topology` in the same order. */
  constructor(
    state: ReadonlyState,
    readonly topology: RingTopology,
    table: SuspicionTable,
    members: readonly MemberEntry[],
    timedOut: ReadonlySet<Uid>,
    stale: ReadonlySet<Uid>,
    private readonly isNewObserver: IsNewObserver | undefined,
  ) {
    this.self = topology.slotOf(state.self) ?? -1
    table.update(state, topology, members)
    this.suspicions = table.bySubject
    this.flags = initialFlagsOf(members).slice()
    this.confirmed = new ConfirmedMembers(topology, this.flags)
    const { rollCall } = state.newest
    for (const uid of timedOut) this.flagUid(uid, TIMED_OUT)
    for (const uid of stale) this.flagUid(uid, STALE)
    for (let slot = 0; slot < members.length; slot++) {
      // A few failures in a large cluster open no roll call, so all members count as confirmed.
      if (rollCall === 0) this.flag(slot, ANSWERED | CONFIRMED)
      else if (state.answeredBy(topology.uids[slot] as Uid, slot) >= rollCall) this.flag(slot, ANSWERED)
      if (this.suspicions[slot] !== undefined || this.hasTimedOut(slot)) this.suspected.push(slot)
    }
    for (const suspicion of this.suspicionsOf(this.self))
      if (!isStall(suspicion)) this.flag(observerOf(suspicion), SUSPECTS_SELF)
    // This node knows that its own event loop runs, and an observer may fail before it withdraws its row.
    if (table.stalls > 0)
      for (const slot of this.suspected)
        if (slot !== this.self && this.suspicionsOf(slot).some(isStall)) this.flag(slot, STALLED)
    this.hasAnyLostInbound = timedOut.size > 0 && this.detectInboundLoss()
    if (rollCall > 0) this.confirm()
  }

  /** Returns the members that are suspected or whose roll call answer timed out. */
  suspects(): readonly number[] {
    return this.suspected
  }

  suspicionsOf(subject: number): readonly Suspicion[] {
    return this.suspicions[subject] ?? NO_SUSPICIONS
  }

  statusBy(observer: number, subject: number): BadStatus | undefined {
    const suspicions = this.suspicions[subject]
    if (suspicions === undefined) return undefined
    for (let i = 0; i < suspicions.length; i++)
      if (observerOf(suspicions[i]!) === observer) return statusOf(suspicions[i]!)
    return undefined
  }

  /** Whether the observer reports this node unreachable. */
  suspectsSelf(observer: number): boolean {
    return this.has(observer, SUSPECTS_SELF)
  }

  reportsUnreachable(observer: number, subject: number): boolean {
    return this.statusBy(observer, subject) === 'unreachable'
  }

  /** Whether the member is up, or leaves after it has been up. */
  isUp(slot: number): boolean {
    return this.has(slot, IS_UP)
  }

  /** Whether the member has answered the newest roll call. */
  hasAnswered(slot: number): boolean {
    return this.has(slot, ANSWERED)
  }

  /**
   * Whether the *absence* of a suspicion by `observer` is evidence. It is not if the observer is stalled (it
   * cannot write rows), has timed out (it may be partitioned away), is down, or has never been up.
   */
  isCredible(observer: number): boolean {
    return observer === this.self || (this.flags[observer]! & (IS_UP | TIMED_OUT | STALLED)) === IS_UP
  }

  /**
   * For an observer without a row on the subject: whether it is credible and has watched the subject long
   * enough.
   */
  vouchesFor(observer: number, subject: number): boolean {
    return this.isCredible(observer) && this.isNewObserver?.(observer, subject) !== true
  }

  /** Whether the observer is confirmed alive, and has not been found unreachable. */
  hasVote(observer: number): boolean {
    return (this.flags[observer]! & (CONFIRMED | UNREACHABLE)) === CONFIRMED
  }

  /** Records that the member has been found unreachable. */
  revokeVote(slot: number): void {
    this.flag(slot, UNREACHABLE)
  }

  /** Whether the member's roll call answer has timed out. */
  hasTimedOut(slot: number): boolean {
    return this.has(slot, TIMED_OUT)
  }

  /**
   * Whether the member receives nothing from this side, although it may be heard here. Once one such member
   * is found, all timed-out members are treated alike, since some have no subject on this side to suspect.
   */
  hasLostInbound(slot: number): boolean {
    return this.hasAnyLostInbound && this.hasTimedOut(slot) && !this.isStalled(slot)
  }

  /**
   * Returns the members at fault for one-way failures: those that receive nothing from this side and, for
   * each one-way link, the end with more such links (the observer in a tie). An isolated bad link blames
   * neither end.
   */
  faulty(): ReadonlySet<number> {
    const links = [...this.oneWayLinks()]
    const unheardBy = countOf(links.map(([, subject]) => subject))
    const doesNotHear = countOf(links.map(([observer]) => observer))
    const faulty = new Set<number>()
    for (const slot of this.suspected) if (this.hasLostInbound(slot)) faulty.add(slot)
    for (const [observer, subject] of links) {
      const [inboundFailures, outboundFailures] = [
        doesNotHear.get(observer) as number,
        unheardBy.get(subject) as number,
      ]
      if (inboundFailures > 1 || outboundFailures > 1)
        faulty.add(inboundFailures >= outboundFailures ? observer : subject)
    }
    return faulty
  }

  /** Yields the pairs in which the observer suspects a live subject that does not suspect it back. */
  private *oneWayLinks(): Generator<readonly [observer: number, subject: number], undefined> {
    for (const subject of this.suspected) {
      if (!this.isKnownAlive(subject)) continue
      for (const observer of this.observersReporting('unreachable', subject))
        if (
          !this.hasLostInbound(observer) &&
          !this.isStalled(observer) &&
          !this.reportsUnreachable(subject, observer)
        )
          yield [observer, subject]
    }
    return undefined
  }

  /** Whether at least one observer that answers roll calls does not suspect the member. */
  private isHeard(slot: number): boolean {
    return this.topology
      .observersOf(slot)
      .some((observer) => !this.hasTimedOut(observer) && !this.reportsUnreachable(observer, slot))
  }

  private isKnownAlive(slot: number): boolean {
    return slot === this.self || this.hasAnswered(slot)
  }

  private detectInboundLoss(): boolean {
    for (const subject of this.suspected) {
      // Test for a timeout rather than an answer: just after a roll call opens, no member has answered it.
      if (this.hasTimedOut(subject)) continue
      const hasLostInbound = (observer: number): boolean =>
        this.hasTimedOut(observer) && !this.isStalled(observer) && this.isHeard(observer)
      if (this.observersReporting('unreachable', subject).some(hasLostInbound)) return true
    }
    return false
  }

  /** Whether the observer's suspicions may date from a partition (`stale-observers.ts`). */
  isStale(slot: number): boolean {
    return this.has(slot, STALE)
  }

  /** Whether the member's event loop is reported blocked, so that its rows are out of date. */
  isStalled(slot: number): boolean {
    return this.has(slot, STALLED)
  }

  /**
   * Whether a confirmed member reports this one as stalled. That proves that its heartbeats arrive, even if
   * the reporter is a joiner or not a regular observer.
   */
  private isHeardStalled(slot: number): boolean {
    return this.observersReporting('stalled', slot).some(
      (observer) =>
        (observer === this.self || this.hasAnswered(observer)) && this.confirmed.hasSlot(observer),
    )
  }

  private has(slot: number, flags: number): boolean {
    return ((this.flags[slot] as number) & flags) !== 0
  }

  private flag(slot: number, flags: number): void {
    this.flags[slot] = (this.flags[slot] as number) | flags
  }

  private flagUid(uid: Uid, flags: number): void {
    const slot = this.topology.slotOf(uid)
    if (slot !== undefined) this.flag(slot, flags)
  }

  private observersReporting(status: BadStatus, subject: number): readonly number[] {
    return this.suspicionsOf(subject)
      .filter((one) => statusOf(one) === status)
      .map(observerOf)
  }

  /**
   * Computes the members that are confirmed alive. The lack of a suspicion is not enough, because all of a
   * member's observers may be behind a partition. Starting from this node and the members that answered the
   * newest roll call, it transitively adds each subject that a confirmed observer vouches for, unless the
   * subject has lost its inbound traffic.
   */
  private confirm(): void {
    const { topology, confirmed, self } = this
    const count = topology.uids.length
    const queue: number[] = []
    const add = (slot: number): void => {
      this.flag(slot, CONFIRMED)
      queue.push(slot)
    }
    for (let slot = 0; slot < count; slot++) if (slot === self || this.hasAnswered(slot)) add(slot)
    for (let next = 0; next < queue.length && queue.length < count; next++) {
      const observer = queue[next] as number
      if (!this.isCredible(observer)) continue
      for (let ring = 0; ring < topology.degree; ring++) {
        const subject = topology.subjectOn(observer, ring)
        if (
          confirmed.hasSlot(subject) ||
          this.reportsUnreachable(observer, subject) ||
          this.hasLostInbound(subject)
        )
          continue
        if (this.vouchesFor(observer, subject)) add(subject)
      }
    }
    for (const slot of this.suspected)
      if (this.isStalled(slot) && !confirmed.hasSlot(slot) && this.isHeardStalled(slot))
        this.flag(slot, CONFIRMED)
  }
}

export function statusOf(suspicion: Suspicion): BadStatus {
  return isStall(suspicion) ? 'stalled' : 'unreachable'
}

function countOf(slots: readonly number[]): ReadonlyMap<number, number> {
  const counts = new Map<number, number>()
  for (const slot of slots) counts.set(slot, (counts.get(slot) ?? 0) + 1)
  return counts
}
