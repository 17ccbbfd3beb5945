/**
 * From observers' rows to verdicts, as seen from one node. Reachability is not membership: nothing here changes a
 * status. Pure functions of the state, the overlay and the roll call.
 *
 * Under `quorum` a subject is unreachable when more than half of its voices say so: of two observers one that still
 * hears it clears it. Whose voice counts is `isVoice`; where nobody's does, the confirmed accusers decide alone.
 *
 * With "at least half" one deaf node of three would convict both healthy ones. Only the two ends of a bad link are set aside, not everybody
 * who is accused: else a single deaf node would silence all others and decide alone. The price is one more verdict, milliseconds after a kill.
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
  /** Members that are not reachable; a uid that is absent is reachable. */
  readonly status: ReadonlyMap<Uid, BadStatus>
  /** Under `any`: members that do not hear, or are not heard, and alone are at fault for it. Nothing said by or against them is about a link. */
  readonly culprits: ReadonlySet<Uid>
  /** Somebody counts as alive only because it may still answer: that has to be looked at again. */
  readonly isOpen: boolean
}

const NOBODY: ReadonlySet<Uid> = new Set()
const NO_PLACES: ReadonlySet<number> = new Set()

export type Confirmed = Pick<ReadonlySet<Uid>, 'has' | typeof Symbol.iterator>

export interface ReachabilityInputs {
  readonly state: ReplicatedState
  readonly overlay: Overlay
  readonly policy: AggregationPolicy
  /** Members, none of them a tombstone. */
  readonly living: readonly MemberEntry[]
  /** Members that have left a roll call unanswered for its whole time. */
  readonly unheard: ReadonlySet<Uid>
  /** Members that were away until a moment ago (`returns.ts`). */
  readonly unsettled: ReadonlySet<Uid>
  /** Members that have answered all calls but the newest, for which there was hardly time yet. */
  readonly isAnswering?: (uid: Uid) => boolean
  /** Members that owe an answer, or have just been late with one: they may have been cut off without anybody here having noticed. */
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
  // Under `quorum` they are outvoted.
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

/** By subject: rows by living observers that are not down, about living subjects; `culprits` are left out. */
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

/** Accusations that the aggregate does not share: bad links, not bad nodes. */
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

/** All living members, without a set of them. */
class Everybody implements Confirmed {
  /** Most who ask go through the members in their order. */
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
  // Who has answered the newest call is alive through somebody: one word alone is about a link.
  const isAboutLink = unreachable < 2 && topology.uids.length > 2
  const isAlive = (): boolean => evidence.hasAnswered(subject) || mayAnswer(subject)
  if (unreachable * 2 > voices && !(isAboutLink && isAlive())) return 'unreachable'
  // A stall is what the process itself says of its loop: who hears that needs nobody to agree, and may hear of nobody through it.
  if (evidence.wordOf(evidence.self, subject) === 'stalled') return 'stalled'
  return stalled > 0 && (unreachable + stalled) * 2 > voices ? 'stalled' : 'reachable'
}

/** Somebody hears it, and it is unreachable only by the words of those that were late. */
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

/** All that watch it from its own zone agree, and are more than one: nobody waits for words from far away. */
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
 * An accuser, unless subject and accuser are confirmed and accuse each other: the two ends of a bad link; or unless it accuses this node
 * too, which knows better: it is deaf. Of two that it does not hear each would down the other. Else a witness.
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
