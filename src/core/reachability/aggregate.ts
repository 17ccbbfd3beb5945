/**
 * Aggregates the observers' suspicions (rows) into this node's verdict on each member: reachable, stalled or
 * unreachable. These are pure functions of the state, the overlay and the roll call. They never change a
 * member's status.
 *
 * Under `any`, one suspicion suffices, as in Akka. Under `quorum`, more than half of the counted votes must
 * agree (see `voteCounts`). If no vote counts, the suspecting observers that are confirmed alive decide.
 *
 * Two choices protect against a node that has lost its inbound traffic and so suspects all its subjects:
 * - The majority is strict. With "at least half", one such node of three would mark both others unreachable.
 * - A suspected observer keeps its vote unless the suspicion is mutual. Otherwise that node would disqualify
 *   all others and decide alone. The cost is one extra verdict, milliseconds after a crash.
 */

import type { Uid } from '../model/address.js'
import type { MemberEntry, RowStatus } from '../model/model.js'
import type { AggregationPolicy } from '../model/settings.js'
import type { Overlay } from '../overlay/overlay.js'
import type { ZoneObservers } from '../overlay/zone-observers.js'
import type { ReplicatedState } from '../state/replicated-state.js'
import { type BadStatus, Evidence, type IsFresh, type Word } from './suspicion-index.js'

export interface Verdicts {
  /** Members known to be alive by fresh evidence. */
  readonly confirmed: Confirmed
  /** The members that are stalled or unreachable. All others are reachable. */
  readonly status: ReadonlyMap<Uid, BadStatus>
  /**
   * Under `any`, the members at fault for one-way failures. Suspicions by or of them do not indicate a bad
   * link.
   */
  readonly culprits: ReadonlySet<Uid>
  /**
   * True if a member is reachable only because roll call answers are pending. The verdicts must be recomputed
   * soon.
   */
  readonly isOpen: boolean
}

const NOBODY: ReadonlySet<Uid> = new Set()
const NO_PLACES: ReadonlySet<number> = new Set()

export type Confirmed = Pick<ReadonlySet<Uid>, 'has' | typeof Symbol.iterator>

export interface ReachabilityInputs {
  readonly state: ReplicatedState
  readonly overlay: Overlay
  readonly policy: AggregationPolicy
  /** The current members, in uid order. */
  readonly living: readonly MemberEntry[]
  /** Members whose roll call answer has timed out. */
  readonly unheard: ReadonlySet<Uid>
  /** Observers whose suspicions may predate a healed partition (`stale-observers.ts`). */
  readonly unsettled: ReadonlySet<Uid>
  /** Whether the member has answered every roll call except one that has only just opened. */
  readonly isAnswering?: (uid: Uid) => boolean
  /**
   * Whether the observer owes a roll call answer or just gave a late one. It may have been partitioned away
   * unnoticed.
   */
  readonly wasLate?: ((observer: Uid, subject: Uid) => boolean) | undefined
  readonly isFresh?: IsFresh | undefined
  readonly zones?: ZoneObservers | undefined
}

export function computeVerdicts(inputs: ReachabilityInputs): Verdicts {
  const { state, overlay, policy, living, unheard, unsettled, isAnswering = () => false, isFresh } = inputs
  if (state.newest.rollCall === 0 && everybodyIsQuiet(state))
    return { confirmed: new Everybody(living), status: new Map(), culprits: NOBODY, isOpen: false }
  const evidence = new Evidence(state, overlay.topology, living, unheard, unsettled, isFresh)
  const { self, confirmed } = evidence
  const nameOf = (place: number): Uid => evidence.topology.uids[place] as Uid
  // Under `quorum`, faulty members are simply outvoted.
  const culprits = policy === 'any' ? evidence.culprits() : NO_PLACES
  const status = new Map<Uid, BadStatus>()
  let isOpen = false
  const mayAnswer = (place: number): boolean => {
    const may = isAnswering(nameOf(place))
    isOpen ||= may
    return may
  }
  const isHeardOnTime = (place: number): boolean => {
    const { wasLate } = inputs
    const isSo =
      wasLate !== undefined &&
      isClearedByPunctual(place, evidence, (at) => wasLate(nameOf(at), nameOf(place)))
    isOpen ||= isSo
    return isSo
  }
  for (const place of new Set([...evidence.suspects(), ...culprits])) {
    let verdict = place === self ? 'reachable' : verdictOn(place, evidence, culprits, policy, mayAnswer)
    if (verdict === 'unreachable' && policy === 'quorum' && isHeardOnTime(place)) verdict = 'reachable'
    const mates = policy === 'quorum' && place !== self ? inputs.zones?.matesOf(nameOf(place)) : undefined
    if (mates !== undefined && isMissedAtHome(place, mates, evidence, mayAnswer))
      status.set(nameOf(place), 'unreachable')
    else if (verdict !== 'reachable') status.set(nameOf(place), verdict)
  }
  const names = culprits.size === 0 ? NOBODY : new Set([...culprits].map(nameOf))
  return { confirmed, status, culprits: names, isOpen }
}

/**
 * Groups the rows about current members by subject. Skips downed observers, and rows by or about `faulty`
 * members.
 */
export function collectAccusations(
  state: ReplicatedState,
  culprits: ReadonlySet<Uid> = NOBODY,
): Map<Uid, Map<Uid, BadStatus>> {
  const accusations = new Map<Uid, Map<Uid, BadStatus>>()
  for (const entry of state.rows.values()) {
    const observer = state.living(entry.observer)
    if (observer === undefined || observer.status === 'down' || culprits.has(observer.uid)) continue
    for (const row of entry.rows) {
      if (state.living(row.subject) === undefined || culprits.has(row.subject)) continue
      const accusers = accusations.get(row.subject) ?? new Map<Uid, BadStatus>()
      accusers.set(entry.observer, row.status)
      accusations.set(row.subject, accusers)
    }
  }
  return accusations
}

/**
 * Returns the suspicions that did not lead to a verdict. They indicate bad links rather than failed members.
 */
export function degradedLinks(
  state: ReplicatedState,
  { status, confirmed }: Verdicts,
): (readonly [observer: Uid, subject: Uid])[] {
  const links: (readonly [Uid, Uid])[] = []
  const isShared = (subject: Uid) => subject !== state.self && status.get(subject) === 'unreachable'
  if ([...state.tally.silent.keys()].every(isShared)) return links
  for (const { observer, rows } of state.rows.values()) {
    if (rows.length === 0 || !confirmed.has(observer) || state.living(observer)?.status === 'down') continue
    for (const row of rows) {
      if (row.status !== 'unreachable' || state.living(row.subject) === undefined) continue
      if (!isShared(row.subject)) links.push([observer, row.subject])
    }
  }
  return links.sort(([a, b], [c, d]) => (a === c ? (b < d ? -1 : 1) : a < c ? -1 : 1))
}

/** A set view of the sorted member list, which avoids building a `Set`. */
class Everybody implements Confirmed {
  /** The index to try before a binary search. Most callers look members up in order. */
  private next = 0

  constructor(private readonly living: readonly MemberEntry[]) {}

  has(uid: Uid): boolean {
    let low = this.living[this.next]?.uid === uid ? this.next : 0
    let high = low > 0 ? low : this.living.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.living[middle] as MemberEntry).uid < uid) low = middle + 1
      else high = middle
    }
    this.next = low + 1
    return this.living[low]?.uid === uid
  }

  *[Symbol.iterator](): Generator<Uid, undefined> {
    for (const { uid } of this.living) yield uid
    return undefined
  }
}

function everybodyIsQuiet(state: ReplicatedState): boolean {
  for (const { rows } of state.rows.values()) if (rows.length > 0) return false
  return true
}

function verdictOn(
  subject: number,
  evidence: Evidence,
  culprits: ReadonlySet<number>,
  policy: AggregationPolicy,
  mayAnswer: (place: number) => boolean,
): RowStatus {
  if (evidence.isUnheard(subject) && !evidence.confirmed.hasPlace(subject)) return 'unreachable'
  if (culprits.has(subject)) return 'unreachable'
  if (policy === 'quorum')
    return evidence.wordsOn(subject).length === 0
      ? 'reachable'
      : verdictOfQuorum(subject, evidence, mayAnswer)
  const words = evidence
    .wordsOn(subject)
    .filter(
      ({ observer }) =>
        !culprits.has(observer) && !evidence.isUnheard(observer) && !evidence.isStalled(observer),
    )
  if (words.length === 0) return 'reachable'
  return words.some((word) => word.status === 'unreachable') ? 'unreachable' : 'stalled'
}

function verdictOfQuorum(
  subject: number,
  evidence: Evidence,
  mayAnswer: (place: number) => boolean,
): RowStatus {
  const { confirmed, topology } = evidence
  const count = new Count()
  for (const observer of topology.observersOf(subject)) {
    if (confirmed.hasPlace(observer) && isVoice(observer, subject, evidence, mayAnswer))
      count.add(evidence.wordOf(observer, subject))
  }
  if (count.voices === 0) {
    for (const word of evidence.wordsOn(subject))
      if (confirmed.hasPlace(word.observer) && !isOutdated(word, evidence)) count.add(word.status)
  }
  const { voices, unreachable, stalled } = count
  // If the subject answered the newest roll call, it is alive, and a single suspicion indicates a bad link.
  const isAboutLink = unreachable < 2 && topology.uids.length > 2
  const isAlive = (): boolean => evidence.hasAnswered(subject) || mayAnswer(subject)
  if (unreachable * 2 > voices && !(isAboutLink && isAlive())) return 'unreachable'
  // A process reports its own stall in its heartbeats, so this needs no quorum. The stalled member may also
  // be this node's only source of other votes.
  if (evidence.wordOf(evidence.self, subject) === 'stalled') return 'stalled'
  return stalled > 0 && (unreachable + stalled) * 2 > voices ? 'stalled' : 'reachable'
}

/** Whether some observer hears the subject, and the majority against it depends on late observers. */
function isClearedByPunctual(
  subject: number,
  evidence: Evidence,
  wasLate: (place: number) => boolean,
): boolean {
  const { confirmed, topology } = evidence
  if (!confirmed.hasPlace(subject) || evidence.isUnheard(subject)) return false
  let [hearing, accusing, late] = [0, 0, 0]
  for (const observer of topology.observersOf(subject)) {
    if (!confirmed.hasPlace(observer)) continue
    if (!evidence.accuses(observer, subject)) hearing += Number(evidence.isContent(observer, subject))
    else if (wasLate(observer)) late++
    else if (!evidence.isUnsettled(observer)) accusing++
  }
  return late > 0 && hearing > 0 && accusing <= hearing
}

/**
 * Whether at least two confirmed observers in the subject's own zone exist, and all of them suspect it. The
 * verdict then does not wait for other zones.
 */
function isMissedAtHome(
  subject: number,
  mates: readonly Uid[],
  evidence: Evidence,
  mayAnswer: (place: number) => boolean,
): boolean {
  const { confirmed, topology } = evidence
  const there = mates.map((uid) => topology.placeOf(uid) as number).filter((mate) => confirmed.hasPlace(mate))
  return (
    there.length > 1 &&
    there.every((mate) => evidence.accuses(mate, subject) && isVoice(mate, subject, evidence, mayAnswer))
  )
}

class Count {
  voices = 0
  unreachable = 0
  stalled = 0

  add(word: BadStatus | undefined): void {
    this.voices++
    if (word === 'unreachable') this.unreachable++
    else if (word === 'stalled') this.stalled++
  }
}

function isOutdated({ observer, status }: Word, evidence: Evidence): boolean {
  return evidence.isStalled(observer) || (status === 'unreachable' && evidence.isUnsettled(observer))
}

/**
 * Whether the observer's vote on the subject counts.
 *
 * Without a row, it counts if the observer is credible and has watched the subject long enough. With a row,
 * it counts unless the observer is stalled. An `unreachable` row is also ignored if:
 * - the observer has only just become reachable again, so the row may be stale;
 * - the observer suspects this node too, so the fault is probably in its own inbound traffic;
 * - the two suspect each other, and the subject is confirmed or may still answer: that is a bad link.
 */
function isVoice(
  observer: number,
  subject: number,
  evidence: Evidence,
  mayAnswer: (place: number) => boolean,
): boolean {
  const word = evidence.wordOf(observer, subject)
  if (word === undefined) return evidence.isContent(observer, subject)
  if (isOutdated({ observer, status: word }, evidence)) return false
  if (word === 'unreachable' && evidence.accuses(observer, evidence.self)) return false
  const areBothEnds = word === 'unreachable' && evidence.accuses(subject, observer)
  return !(areBothEnds && (evidence.confirmed.hasPlace(subject) || mayAnswer(subject)))
}
