/**
 * What the judgement of one moment looks things up in. Members are named by their places in the overlay's topology, so that a
 * thousand of them, each watched by ten, are judged in a fraction of a millisecond.
 */
import type { Uid } from '../model/address.js'
import type { MemberEntry, RowStatus } from '../model/model.js'
import type { Topology } from '../overlay/rings.js'
import type { ReplicatedState } from '../state/replicated-state.js'

export type BadStatus = Exclude<RowStatus, 'reachable'>

/** What one observer says against a subject. */
export interface Word {
  readonly observer: number
  readonly status: BadStatus
}

/** Whether `observer` has just begun to watch somebody who could not be reached: it has yet to find that out. */
export type IsFresh = (observer: number, subject: number) => boolean

const NO_WORDS: readonly Word[] = []

/** What is known of a member, as bits of one byte. */
const CONFIRMED = 1
const ANSWERED = 2
const UNHEARD = 4
const UNSETTLED = 8
const STALLED = 16

/** Members known to be alive, as a set of uids and of places. */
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
  /** By subject: rows by living observers that are not down, about living subjects. */
  private readonly words: (Word[] | undefined)[]
  private readonly flags: Uint8Array
  private readonly suspected: number[] = []
  /** Somebody is heard by members that it does not hear, and answers no call. */
  private readonly isAnybodyDeaf: boolean
  readonly confirmed: ConfirmedMembers

  /** `living` are those of the topology, in its order. */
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
    // A few deaths among many call no roll: then nothing here goes through all members.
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

  /** Those of whom somebody says something bad, and those that are unheard. */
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

  /** Has answered the newest roll call. */
  hasAnswered(place: number): boolean {
    return this.has(place, ANSWERED)
  }

  /**
   * Whether the *absence* of an accusation by `observer` says anything. A process whose loop stands still goes on beating
   * and accuses nobody; one that is unheard may be behind a cut; a newcomer has hardly begun to watch.
   */
  isWitness(observer: number): boolean {
    if (observer === this.self) return true
    const { status } = this.living[observer] as MemberEntry
    const works = status === 'up' || status === 'leaving' || status === 'exiting'
    return works && !this.has(observer, UNHEARD | STALLED)
  }

  /** Has said nothing against the subject, and has watched it for long enough to. */
  isContent(observer: number, subject: number): boolean {
    return this.isWitness(observer) && this.isFresh?.(observer, subject) !== true
  }

  /** Has left a roll call unanswered for its whole time. */
  isUnheard(place: number): boolean {
    return this.has(place, UNHEARD)
  }

  /**
   * Does not hear this side, though it may be heard here. Where anybody is deaf, all that leave calls unanswered are taken to be so: whoever
   * watches few others has nobody to accuse.
   */
  isDeaf(place: number): boolean {
    return this.isAnybodyDeaf && this.isUnheard(place) && !this.isStalled(place)
  }

  /**
   * Who is at fault where one end of a link is not heard by the other, and lives. Besides those that do not hear this side at all: the end with more
   * such links, and of two with as many the deaf one. Of a single bad link nobody can tell, and neither end is.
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

  /** Who does not hear whom, though it is heard there. */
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

  /** By one of those that watch it, and answer calls. */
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
      // A new call is unanswered for a moment by everybody.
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

  /** Was away until a moment ago: its accusations are of that time. */
  isUnsettled(place: number): boolean {
    return this.has(place, UNSETTLED)
  }

  /** Its loop stands still, and what it says is of the time before. */
  isStalled(place: number): boolean {
    return this.has(place, STALLED)
  }

  /** Whoever says that a loop does not turn hears the process: also a newcomer, and who has no duty to watch it. */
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
        // This node knows better of its own loop, and whoever has said so may be gone before it takes that back.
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
   * The overlay's silence is not evidence: after a cut one side hears nothing bad of members that only the other
   * side watches. So a member counts as alive only if it has answered the newest roll call, or if a confirmed
   * witness watches it and does not accuse it; that says nothing where it is deaf. The least such set that contains this node.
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
