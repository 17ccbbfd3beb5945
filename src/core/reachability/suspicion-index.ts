/**
 * A snapshot of suspicions and roll call answers, indexed for one run of `computeVerdicts`. It also derives
 * which members are confirmed alive, and which are at fault for one-way failures. Members are identified by
 * their slot in the topology, so that a thousand are evaluated in under a millisecond.
 */
import type { Uid } from '../model/address.js'
import type { MemberEntry, RowStatus } from '../model/model.js'
import type { Topology } from '../overlay/rings.js'
import type { ReplicatedState } from '../state/replicated-state.js'

export type BadStatus = Exclude<RowStatus, 'reachable'>

/** One observer's suspicion of a subject. */
export interface Word {
  readonly observer: number
  readonly status: BadStatus
}

/** Whether `observer` began to watch an unreachable subject too recently to have suspected it. */
export type IsFresh = (observer: number, subject: number) => boolean

const NO_WORDS: readonly Word[] = []

/** Bit flags, stored in one byte per member. */
const CONFIRMED = 1
const ANSWERED = 2
const UNHEARD = 4
const UNSETTLED = 8
const STALLED = 16

/** The members known to be alive, by uid or by slot. */
class ConfirmedMembers {
  constructor(
    private readonly topology: Topology,
    private readonly flags: Uint8Array,
  ) {}

  hasPlace(place: number): boolean {
    return ((this.flags[place] as number) & CONFIRMED) !== 0
  }

  has(uid: Uid): boolean {
    const place = this.topology.placeOf(uid)
    return place !== undefined && this.hasPlace(place)
  }

  *[Symbol.iterator](): Generator<Uid, undefined> {
    for (const [place, uid] of this.topology.uids.entries()) if (this.hasPlace(place)) yield uid
    return undefined
  }
}

export class Evidence {
  readonly topology: Topology
  readonly self: number
  /** The suspicions of each subject, excluding those by downed observers. */
  private readonly words: (Word[] | undefined)[]
  private readonly flags: Uint8Array
  private readonly suspected: number[] = []
  /** True if some member is still heard, but suspects responsive members and answers no roll call. */
  private readonly isAnybodyDeaf: boolean
  readonly confirmed: ConfirmedMembers

  /** `living` must list the members of `topology` in the same order. */
  constructor(
    state: ReplicatedState,
    topology: Topology,
    private readonly living: readonly MemberEntry[],
    unheard: ReadonlySet<Uid>,
    unsettled: ReadonlySet<Uid>,
    private readonly isFresh: IsFresh | undefined,
  ) {
    this.topology = topology
    this.self = topology.placeOf(state.self) ?? -1
    const count = topology.uids.length
    this.words = new Array(count).fill(undefined)
    this.flags = new Uint8Array(count)
    this.confirmed = new ConfirmedMembers(topology, this.flags)
    const { rollCall } = state.newest
    // Fast path: a few failures in a large cluster open no roll call, so all members count as confirmed.
    if (rollCall === 0) this.flags.fill(ANSWERED | CONFIRMED)
    else this.collectAnswers(state, rollCall)
    this.collectWords(state)
    for (const uid of unheard) {
      const place = this.flagUid(uid, UNHEARD)
      if (place !== undefined && this.words[place] === undefined) this.suspected.push(place)
    }
    for (const uid of unsettled) this.flagUid(uid, UNSETTLED)
    this.suspected.sort((a, b) => a - b)
    this.isAnybodyDeaf = unheard.size > 0 && this.findDeaf()
    if (rollCall > 0) this.confirm()
  }

  /** Returns the members that are suspected or whose roll call answer timed out. */
  suspects(): readonly number[] {
    return this.suspected
  }

  wordsOn(subject: number): readonly Word[] {
    return this.words[subject] ?? NO_WORDS
  }

  wordOf(observer: number, subject: number): BadStatus | undefined {
    for (const word of this.wordsOn(subject)) if (word.observer === observer) return word.status
    return undefined
  }

  accuses(observer: number, subject: number): boolean {
    return this.wordOf(observer, subject) === 'unreachable'
  }

  /** Whether the member has answered the newest roll call. */
  hasAnswered(place: number): boolean {
    return this.has(place, ANSWERED)
  }

  /**
   * Whether the *absence* of a suspicion by `observer` is evidence. It is not if the observer is stalled (it
   * cannot write rows), has timed out (it may be partitioned away), or has only just joined.
   */
  isWitness(observer: number): boolean {
    if (observer === this.self) return true
    const { status } = this.living[observer] as MemberEntry
    const works = status === 'up' || status === 'leaving' || status === 'exiting'
    return works && !this.has(observer, UNHEARD | STALLED)
  }

  /**
   * For an observer without a row on the subject: whether it is credible and has watched the subject long
   * enough.
   */
  isContent(observer: number, subject: number): boolean {
    return this.isWitness(observer) && this.isFresh?.(observer, subject) !== true
  }

  /** Whether the member's roll call answer has timed out. */
  isUnheard(place: number): boolean {
    return this.has(place, UNHEARD)
  }

  /**
   * Whether the member receives nothing from this side, although it may be heard here. Once one such member
   * is found, all timed-out members are treated alike, since some have no subject on this side to suspect.
   */
  isDeaf(place: number): boolean {
    return this.isAnybodyDeaf && this.isUnheard(place) && !this.isStalled(place)
  }

  /**
   * Returns the members at fault for one-way failures: those that receive nothing from this side and, for
   * each one-way link, the end with more such links (the observer in a tie). An isolated bad link blames
   * neither end.
   */
  culprits(): ReadonlySet<number> {
    const links = [...this.oneWayLinks()]
    const unheardBy = countOf(links.map(([, subject]) => subject))
    const doesNotHear = countOf(links.map(([observer]) => observer))
    const culprits = new Set<number>()
    for (const place of this.suspected) if (this.isDeaf(place)) culprits.add(place)
    for (const [observer, subject] of links) {
      const [deaf, mute] = [doesNotHear.get(observer) as number, unheardBy.get(subject) as number]
      if (deaf > 1 || mute > 1) culprits.add(deaf >= mute ? observer : subject)
    }
    return culprits
  }

  /** Yields the pairs in which the observer suspects a live subject that does not suspect it back. */
  private *oneWayLinks(): Generator<readonly [observer: number, subject: number], undefined> {
    for (const subject of this.suspected) {
      if (!this.isLiving(subject)) continue
      for (const { observer, status } of this.wordsOn(subject))
        if (
          status === 'unreachable' &&
          !this.isDeaf(observer) &&
          !this.isStalled(observer) &&
          !this.accuses(subject, observer)
        )
          yield [observer, subject]
    }
    return undefined
  }

  /** Whether at least one observer that answers roll calls does not suspect the member. */
  private isHeard(place: number): boolean {
    return this.topology
      .observersOf(place)
      .some((observer) => !this.isUnheard(observer) && !this.accuses(observer, place))
  }

  private isLiving(place: number): boolean {
    return place === this.self || this.hasAnswered(place)
  }

  private findDeaf(): boolean {
    for (const subject of this.suspected) {
      // Test for a timeout rather than an answer: just after a roll call opens, no member has answered it.
      if (this.isUnheard(subject)) continue
      const isDeaf = ({ observer, status }: Word): boolean =>
        status === 'unreachable' &&
        this.isUnheard(observer) &&
        !this.isStalled(observer) &&
        this.isHeard(observer)
      if (this.wordsOn(subject).some(isDeaf)) return true
    }
    return false
  }

  /** Whether the observer's suspicions may date from a partition (`stale-observers.ts`). */
  isUnsettled(place: number): boolean {
    return this.has(place, UNSETTLED)
  }

  /** Whether the member's event loop is reported blocked, so that its rows are out of date. */
  isStalled(place: number): boolean {
    return this.has(place, STALLED)
  }

  /**
   * Whether a confirmed member reports this one as stalled. That proves that its heartbeats arrive, even if
   * the reporter is a joiner or not a regular observer.
   */
  private isHeardStalled(place: number): boolean {
    return this.wordsOn(place).some(
      ({ observer, status }) =>
        status === 'stalled' &&
        (observer === this.self || this.hasAnswered(observer)) &&
        this.confirmed.hasPlace(observer),
    )
  }

  private has(place: number, flags: number): boolean {
    return ((this.flags[place] as number) & flags) !== 0
  }

  private flag(place: number, flags: number): void {
    this.flags[place] = (this.flags[place] as number) | flags
  }

  private flagUid(uid: Uid, flags: number): number | undefined {
    const place = this.topology.placeOf(uid)
    if (place !== undefined) this.flag(place, flags)
    return place
  }

  private collectAnswers({ presences }: ReplicatedState, rollCall: number): void {
    const { uids } = this.topology
    for (let place = 0; place < uids.length; place++)
      if ((presences.get(uids[place] as Uid)?.rollCall ?? 0) >= rollCall) this.flag(place, ANSWERED)
  }

  private collectWords(state: ReplicatedState): void {
    const { topology, words } = this
    for (const entry of state.rows.values()) {
      const observer = topology.placeOf(entry.observer)
      if (observer === undefined || this.living[observer]?.status === 'down') continue
      for (const { subject, status } of entry.rows) {
        const place = topology.placeOf(subject)
        if (place === undefined) continue
        // This node knows that its own event loop runs, and the observer may fail before it withdraws the
        // row.
        if (status === 'stalled' && place !== this.self) this.flag(place, STALLED)
        const known = words[place]
        if (known === undefined) {
          words[place] = [{ observer, status }]
          this.suspected.push(place)
        } else known.push({ observer, status })
      }
    }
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
    const add = (place: number): void => {
      this.flag(place, CONFIRMED)
      queue.push(place)
    }
    for (let place = 0; place < count; place++) if (place === self || this.hasAnswered(place)) add(place)
    for (let next = 0; next < queue.length && queue.length < count; next++) {
      const observer = queue[next] as number
      if (!this.isWitness(observer)) continue
      for (let ring = 0; ring < topology.degree; ring++) {
        const subject = topology.subjectOn(observer, ring)
        if (confirmed.hasPlace(subject) || this.accuses(observer, subject) || this.isDeaf(subject)) continue
        if (this.isContent(observer, subject)) add(subject)
      }
    }
    for (const place of this.suspected)
      if (this.isStalled(place) && !confirmed.hasPlace(place) && this.isHeardStalled(place))
        this.flag(place, CONFIRMED)
  }
}

function countOf(places: readonly number[]): ReadonlyMap<number, number> {
  const counts = new Map<number, number>()
  for (const place of places) counts.set(place, (counts.get(place) ?? 0) + 1)
  return counts
}
