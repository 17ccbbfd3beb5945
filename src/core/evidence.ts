/**
 * What the judgement of one moment looks things up in. Members are named by their places in the overlay's topology, so that a
 * thousand of them, each watched by ten, are judged in a fraction of a millisecond.
 */
import type { Uid } from './address.js'
import type { MemberEntry, RowStatus } from './model.js'
import type { ReplicatedState } from './state.js'
import type { Topology } from './topology.js'

export type BadStatus = Exclude<RowStatus, 'reachable'>

/** What one observer says against a subject. */
export interface Word {
  readonly observer: number
  readonly status: BadStatus
}

/** Whether `observer` has just begun to watch somebody who could not be reached: it has yet to find that out. */
export type IsFresh = (observer: number, subject: number) => boolean

const NO_WORDS: readonly Word[] = []

/** Members known to be alive, as a set of uids and of places. */
class ConfirmedMembers {
  private readonly flags: Uint8Array

  constructor(private readonly topology: Topology) {
    this.flags = new Uint8Array(topology.uids.length)
  }

  add(place: number): void {
    this.flags[place] = 1
  }

  hasPlace(place: number): boolean {
    return this.flags[place] === 1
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
  private readonly answered: Uint8Array
  private readonly witnesses: Uint8Array
  private readonly unheard: Uint8Array
  private readonly unsettled: Uint8Array
  private readonly stalled: Uint8Array
  /** Somebody is heard by members that it does not hear, and answers no call. */
  private readonly isAnybodyDeaf: boolean
  readonly confirmed: ConfirmedMembers

  constructor(
    state: ReplicatedState,
    topology: Topology,
    living: readonly MemberEntry[],
    unheard: ReadonlySet<Uid>,
    unsettled: ReadonlySet<Uid>,
    private readonly isFresh: IsFresh | undefined,
  ) {
    this.topology = topology
    this.self = topology.placeOf(state.self) ?? -1
    const count = topology.uids.length
    this.words = new Array(count).fill(undefined)
    this.answered = new Uint8Array(count)
    this.witnesses = new Uint8Array(count)
    this.unheard = new Uint8Array(count)
    this.unsettled = new Uint8Array(count)
    this.stalled = new Uint8Array(count)
    this.confirmed = new ConfirmedMembers(topology)
    this.collectWords(state)
    const { rollCall } = state.newest
    for (const uid of unheard) this.flag(this.unheard, uid)
    for (const uid of unsettled) this.flag(this.unsettled, uid)
    for (let i = 0; i < living.length; i++) {
      const { uid, status } = living[i] as MemberEntry
      // Both are ordered by uid, mostly.
      const place = topology.uids[i] === uid ? i : (topology.placeOf(uid) as number)
      if (rollCall === 0 || (state.presences.get(uid)?.rollCall ?? 0) >= rollCall) this.answered[place] = 1
      const works = status === 'up' || status === 'leaving' || status === 'exiting'
      if (place === this.self || (works && !this.isUnheard(place) && !this.isStalled(place)))
        this.witnesses[place] = 1
    }
    this.isAnybodyDeaf = unheard.size > 0 && this.findDeaf()
    this.confirm()
  }

  /** Those of whom somebody says something bad, and those that are unheard. */
  suspects(): readonly number[] {
    const suspects: number[] = []
    for (let place = 0; place < this.words.length; place++)
      if (this.words[place] !== undefined || this.isUnheard(place)) suspects.push(place)
    return suspects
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
    return this.answered[place] === 1
  }

  /**
   * Whether the *absence* of an accusation by `observer` says anything. A process whose loop stands still goes on beating
   * and accuses nobody; one that is unheard may be behind a cut; a newcomer has hardly begun to watch.
   */
  isWitness(observer: number): boolean {
    return this.witnesses[observer] === 1
  }

  /** Has said nothing against the subject, and has watched it for long enough to. */
  isContent(observer: number, subject: number): boolean {
    return this.isWitness(observer) && this.isFresh?.(observer, subject) !== true
  }

  /** Has left a roll call unanswered for its whole time. */
  isUnheard(place: number): boolean {
    return this.unheard[place] === 1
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
    for (let place = 0; place < this.unheard.length; place++) if (this.isDeaf(place)) culprits.add(place)
    for (const [observer, subject] of links) {
      const [deaf, mute] = [doesNotHear.get(observer) as number, unheardBy.get(subject) as number]
      if (deaf > 1 || mute > 1) culprits.add(deaf >= mute ? observer : subject)
    }
    return culprits
  }

  /** Who does not hear whom, though it is heard there. */
  private *oneWayLinks(): Generator<readonly [observer: number, subject: number], undefined> {
    for (const [subject, words] of this.words.entries()) {
      if (words === undefined || !this.isLiving(subject)) continue
      for (const { observer, status } of words)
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
    for (const [subject, words] of this.words.entries()) {
      // A new call is unanswered for a moment by everybody.
      if (words === undefined || this.isUnheard(subject)) continue
      const isDeaf = ({ observer, status }: Word): boolean =>
        status === 'unreachable' &&
        this.isUnheard(observer) &&
        !this.isStalled(observer) &&
        this.isHeard(observer)
      if (words.some(isDeaf)) return true
    }
    return false
  }

  /** Was away until a moment ago: its accusations are of that time. */
  isUnsettled(place: number): boolean {
    return this.unsettled[place] === 1
  }

  /** Its loop stands still, and what it says is of the time before. */
  isStalled(place: number): boolean {
    return this.stalled[place] === 1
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

  private flag(flags: Uint8Array, uid: Uid): void {
    const place = this.topology.placeOf(uid)
    if (place !== undefined) flags[place] = 1
  }

  private collectWords(state: ReplicatedState): void {
    const { topology, words } = this
    for (const entry of state.rows.values()) {
      const observer = topology.placeOf(entry.observer)
      if (observer === undefined || state.living(entry.observer)?.status === 'down') continue
      for (const { subject, status } of entry.rows) {
        const place = topology.placeOf(subject)
        if (place === undefined) continue
        if (status === 'stalled') this.stalled[place] = 1
        const known = words[place]
        if (known === undefined) words[place] = [{ observer, status }]
        else known.push({ observer, status })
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
      confirmed.add(place)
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
    for (let place = 0; place < count; place++)
      if (this.isStalled(place) && !confirmed.hasPlace(place) && this.isHeardStalled(place))
        confirmed.add(place)
  }
}

function countOf(places: readonly number[]): ReadonlyMap<number, number> {
  const counts = new Map<number, number>()
  for (const place of places) counts.set(place, (counts.get(place) ?? 0) + 1)
  return counts
}
