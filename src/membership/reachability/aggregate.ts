/**
 * Aggregates the observers' suspicions (rows) into this node's verdict on each member: reachable, stalled or
 * unreachable. These are pure functions of the state, the overlay and the roll call. They never change a
 * member's status.
 *
 * Under `any` aggregation, one suspicion suffices, as in Akka. Under `quorum`, more than half of the counted
 * votes must agree (see `voteCounts`). If no vote counts, the suspecting observers that are confirmed alive
 * decide. An observer that has failed must not vouch for its subjects. It loses its vote by missing a roll call or,
 * if the suspects are too few for one, by its own verdict (`judgeInRounds`).
 *
 * Two choices protect against a node that has lost its inbound traffic and so suspects all its subjects:
 * - The majority is strict. With "at least half", one such node of three would mark both others unreachable.
 * - A suspected observer keeps its vote unless the suspicion is mutual. Otherwise that node would disqualify
 *   all others and decide alone. The cost is one extra verdict, milliseconds after a crash.
 *
 * `verdict-cache.ts` calls `computeVerdicts`. A member is *confirmed* if it has answered the newest roll call
 * (a cluster-wide liveness probe), or a confirmed observer hears it (`suspicion-index.ts`).
 */
import type { Uid } from '../../base/address.js'
import type { BadStatus, Confirmed, Verdicts } from '../context/verdicts.js'
import type { MemberEntry, RowStatus } from '../model/model.js'
import type { AggregationPolicy } from '../model/settings.js'
import type { Overlay } from '../overlay/overlay.js'
import type { ZoneObservers } from '../overlay/zone-observers.js'
import type { ReadonlyState } from '../state/readonly-state.js'
import { type IsNewObserver, SuspicionIndex, statusOf } from './suspicion-index.js'
import { isStall, observerOf, SuspicionTable } from './suspicion-table.js'

const NO_UIDS: ReadonlySet<Uid> = new Set()
const NO_SLOTS: ReadonlySet<number> = new Set()

export interface ReachabilityInputs {
  readonly state: ReadonlyState
  readonly overlay: Pick<Overlay, 'topology'>
  readonly policy: AggregationPolicy
  /** The current members, in uid order. */
  readonly members: readonly MemberEntry[]
  /** Members whose roll call answer has timed out. */
  readonly timedOut: ReadonlySet<Uid>
  /** Observers whose suspicions may predate a healed partition (`stale-observers.ts`). */
  readonly stale: ReadonlySet<Uid>
  /** Whether the member has answered every roll call except one that has only just opened. */
  readonly isAnswering?: (uid: Uid) => boolean
  /**
   * Whether the observer owes a roll call answer or just gave a late one. It may have been partitioned away
   * unnoticed.
   */
  readonly wasLate?: ((observer: Uid, subject: Uid) => boolean) | undefined
  readonly isNewObserver?: IsNewObserver | undefined
  readonly zones?: ZoneObservers | undefined
}

/** Pass the same `table` in each call for one state, so that only changed suspicions are indexed. */
export function computeVerdicts(inputs: ReachabilityInputs, table = new SuspicionTable()): Verdicts {
  const {
    state,
    overlay,
    policy,
    members,
    timedOut,
    stale,
    isAnswering = () => false,
    isNewObserver,
  } = inputs
  if (state.newest.rollCall === 0 && state.rowCount === 0)
    return { confirmed: new AllMembers(members), status: new Map(), faulty: NO_UIDS, isProvisional: false }
  const index = new SuspicionIndex(state, overlay.topology, table, members, timedOut, stale, isNewObserver)
  const { self, confirmed } = index
  const uidAt = (slot: number): Uid => index.topology.uids[slot] as Uid
  // Under `quorum`, faulty members are simply outvoted.
  const faulty = policy === 'any' ? index.faulty() : NO_SLOTS
  const status = new Map<Uid, BadStatus>()
  let isProvisional = false
  const mayAnswer = (slot: number): boolean => {
    const may = isAnswering(uidAt(slot))
    isProvisional ||= may
    return may
  }
  const isHeardOnTime = (slot: number): boolean => {
    const { wasLate } = inputs
    const isCleared =
      wasLate !== undefined && isClearedByPunctual(slot, index, (at) => wasLate(uidAt(at), uidAt(slot)))
    isProvisional ||= isCleared
    return isCleared
  }
  const judge = (slot: number): RowStatus => {
    if (slot === self) return 'reachable'
    let verdict = verdictOn(slot, index, faulty, policy, mayAnswer)
    if (verdict === 'unreachable' && policy === 'quorum' && isHeardOnTime(slot)) verdict = 'reachable'
    const zoneObservers = policy === 'quorum' ? inputs.zones?.sameZoneObserversOf(uidAt(slot)) : undefined
    if (zoneObservers !== undefined && isUnreachableInOwnZone(slot, zoneObservers, index, mayAnswer))
      verdict = 'unreachable'
    if (verdict !== 'reachable') status.set(uidAt(slot), verdict)
    return verdict
  }
  const suspects = faulty.size === 0 ? index.suspects() : new Set([...index.suspects(), ...faulty])
  if (areSuspectsFew(state, index)) judgeInRounds(suspects, index, judge)
  else for (const slot of suspects) judge(slot)
  const faultyUids = faulty.size === 0 ? NO_UIDS : new Set([...faulty].map(uidAt))
  return { confirmed, status, faulty: faultyUids, isProvisional }
}

/**
 * Whether the suspects are too few for a roll call. Among many, a verdict must not cost a vote. A group that has
 * lost its inbound traffic briefly outvotes the observers of some healthy members, and then would outvote all.
 */
function areSuspectsFew(state: ReadonlyState, { topology }: SuspicionIndex): boolean {
  const members = topology.uids.length
  return !needsRollCall(members, state.suspicionCounts.bySuspect.size / members, topology.degree)
}

/**
 * Judges the suspects. Those found unreachable lose their votes, and the others are judged again. Votes change
 * only between rounds, so that the order of the suspects does not matter.
 */
function judgeInRounds(
  suspects: Iterable<number>,
  index: SuspicionIndex,
  judge: (slot: number) => RowStatus,
): void {
  const unreachable: number[] = []
  const others: number[] = []
  for (const slot of suspects) (judge(slot) === 'unreachable' ? unreachable : others).push(slot)
  if (unreachable.length === 0) return
  for (const slot of unreachable) index.revokeVote(slot)
  judgeInRounds(others, index, judge)
}

/**
 * Groups the rows about current members by subject. Skips downed observers, and rows by or about `faulty`
 * members.
 */
export function collectSuspicions(
  state: ReadonlyState,
  faulty: ReadonlySet<Uid> = NO_UIDS,
): Map<Uid, Map<Uid, BadStatus>> {
  const suspicions = new Map<Uid, Map<Uid, BadStatus>>()
  for (const entry of state.rows.values()) {
    const observer = state.currentMember(entry.observer)
    if (observer === undefined || observer.status === 'down' || faulty.has(observer.uid)) continue
    for (const row of entry.rows) {
      if (state.currentMember(row.subject) === undefined || faulty.has(row.subject)) continue
      const observers = suspicions.get(row.subject) ?? new Map<Uid, BadStatus>()
      observers.set(entry.observer, row.status)
      suspicions.set(row.subject, observers)
    }
  }
  return suspicions
}

/**
 * Returns the suspicions that did not lead to a verdict. They indicate bad links rather than failed members.
 */
export function degradedLinks(
  state: ReadonlyState,
  { status, confirmed }: Verdicts,
): (readonly [observer: Uid, subject: Uid])[] {
  const links: (readonly [Uid, Uid])[] = []
  const hasVerdict = (subject: Uid) => subject !== state.self && status.get(subject) === 'unreachable'
  if ([...state.suspicionCounts.bySuspect.keys()].every(hasVerdict)) return links
  for (const { observer, rows } of state.rows.values()) {
    if (rows.length === 0 || !confirmed.has(observer) || state.currentMember(observer)?.status === 'down')
      continue
    for (const row of rows) {
      if (row.status !== 'unreachable' || state.currentMember(row.subject) === undefined) continue
      if (!hasVerdict(row.subject)) links.push([observer, row.subject])
    }
  }
  return links.sort(([a, b], [c, d]) => (a === c ? (b < d ? -1 : 1) : a < c ? -1 : 1))
}

/** A set view of the sorted member list, which avoids building a `Set`. */
class AllMembers implements Confirmed {
  /** The index to try before a binary search. Most callers look members up in order. */
  private next = 0

  constructor(private readonly members: readonly MemberEntry[]) {}

  get size(): number {
    return this.members.length
  }

  has(uid: Uid): boolean {
    let low = this.members[this.next]?.uid === uid ? this.next : 0
    let high = low > 0 ? low : this.members.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.members[middle] as MemberEntry).uid < uid) low = middle + 1
      else high = middle
    }
    this.next = low + 1
    return this.members[low]?.uid === uid
  }

  *[Symbol.iterator](): Generator<Uid, undefined> {
    for (const { uid } of this.members) yield uid
    return undefined
  }
}

function verdictOn(
  subject: number,
  index: SuspicionIndex,
  faulty: ReadonlySet<number>,
  policy: AggregationPolicy,
  mayAnswer: (slot: number) => boolean,
): RowStatus {
  if (index.hasTimedOut(subject) && !index.confirmed.hasSlot(subject)) return 'unreachable'
  if (faulty.has(subject)) return 'unreachable'
  if (policy === 'quorum')
    return index.suspicionsOf(subject).length === 0 ? 'reachable' : verdictOfQuorum(subject, index, mayAnswer)
  const counts = (observer: number) =>
    !faulty.has(observer) && !index.hasTimedOut(observer) && !index.isStalled(observer)
  const suspicions = index.suspicionsOf(subject).filter((one) => counts(observerOf(one)))
  if (suspicions.length === 0) return 'reachable'
  return suspicions.every(isStall) ? 'stalled' : 'unreachable'
}

function verdictOfQuorum(
  subject: number,
  index: SuspicionIndex,
  mayAnswer: (slot: number) => boolean,
): RowStatus {
  const { topology } = index
  const count = new VoteCount()
  for (const observer of topology.observersOf(subject)) {
    if (!index.hasVote(observer)) continue
    const status = index.statusBy(observer, subject)
    if (voteCounts(observer, subject, status, index, mayAnswer)) count.add(status)
  }
  if (count.votes === 0) {
    for (const suspicion of index.suspicionsOf(subject)) {
      const observer = observerOf(suspicion)
      const status = statusOf(suspicion)
      if (index.hasVote(observer) && !isOutdated(observer, status, index)) count.add(status)
    }
  }
  const { votes, unreachable, stalled } = count
  // If the subject answered the newest roll call, it is alive, and a single suspicion indicates a bad link.
  const mayBeBadLink = unreachable < 2 && topology.uids.length > 2
  const isAlive = (): boolean => index.hasAnswered(subject) || mayAnswer(subject)
  if (unreachable * 2 > votes && !(mayBeBadLink && isAlive())) return 'unreachable'
  // A process reports its own stall in its heartbeats, so this needs no quorum. The stalled member may also
  // be this node's only source of other votes.
  if (index.statusBy(index.self, subject) === 'stalled') return 'stalled'
  return stalled > 0 && (unreachable + stalled) * 2 > votes ? 'stalled' : 'reachable'
}

/** Whether some observer hears the subject, and the majority against it depends on late observers. */
function isClearedByPunctual(
  subject: number,
  index: SuspicionIndex,
  wasLate: (slot: number) => boolean,
): boolean {
  const { confirmed, topology } = index
  if (!confirmed.hasSlot(subject) || index.hasTimedOut(subject)) return false
  let [hearing, suspecting, late] = [0, 0, 0]
  for (const observer of topology.observersOf(subject)) {
    if (!confirmed.hasSlot(observer)) continue
    if (!index.reportsUnreachable(observer, subject)) hearing += Number(index.vouchesFor(observer, subject))
    else if (wasLate(observer)) late++
    else if (!index.isStale(observer)) suspecting++
  }
  return late > 0 && hearing > 0 && suspecting <= hearing
}

/**
 * Whether at least two confirmed observers in the subject's own zone exist, and all of them suspect it. The
 * verdict then does not wait for other zones.
 */
function isUnreachableInOwnZone(
  subject: number,
  zoneObservers: readonly Uid[],
  index: SuspicionIndex,
  mayAnswer: (slot: number) => boolean,
): boolean {
  const { confirmed, topology } = index
  const confirmedObservers = zoneObservers
    .map((uid) => topology.slotOf(uid) as number)
    .filter((observer) => confirmed.hasSlot(observer))
  return (
    confirmedObservers.length > 1 &&
    confirmedObservers.every(
      (observer) =>
        index.reportsUnreachable(observer, subject) &&
        voteCounts(observer, subject, 'unreachable', index, mayAnswer),
    )
  )
}

class VoteCount {
  votes = 0
  unreachable = 0
  stalled = 0

  add(suspicion: BadStatus | undefined): void {
    this.votes++
    if (suspicion === 'unreachable') this.unreachable++
    else if (suspicion === 'stalled') this.stalled++
  }
}

function isOutdated(observer: number, status: BadStatus, index: SuspicionIndex): boolean {
  return index.isStalled(observer) || (status === 'unreachable' && index.isStale(observer))
}

/**
 * Whether the observer's vote on the subject counts.
 *
 * Without a row, it counts if the observer is up, is credible and has watched the subject long enough. So a joiner
 * does not outvote the verdict that made it weakly up (J1). With a row, it counts unless the observer is stalled.
 * An `unreachable` row is also ignored if:
 * - the observer has only just become reachable again, so the row may be stale;
 * - the observer suspects this node too, so the fault is probably in its own inbound traffic;
 * - the two suspect each other, and the subject is confirmed or may still answer: that is a bad link.
 */
function voteCounts(
  observer: number,
  subject: number,
  suspicion: BadStatus | undefined,
  index: SuspicionIndex,
  mayAnswer: (slot: number) => boolean,
): boolean {
  if (suspicion === undefined) return index.isUp(observer) && index.vouchesFor(observer, subject)
  if (isOutdated(observer, suspicion, index)) return false
  if (suspicion === 'unreachable' && index.suspectsSelf(observer)) return false
  const isMutual = suspicion === 'unreachable' && index.reportsUnreachable(subject, observer)
  return !(isMutual && (index.confirmed.hasSlot(subject) || mayAnswer(subject)))
}

// Decides whether a member may have failed together with all its observers. Only a roll call detects that.

/** The highest expected number of such members that needs no roll call. */
const UNDETECTED_FAILURES_MAX = 0.001

/**
 * If a fraction g of N members is missing, the expected number of such members is N * g^(K + 1), where K is
 * `observersMax`. In a full mesh, a roll call is cheap enough for every failure.
 */
export function needsRollCall(members: number, missingShare: number, observersMax: number): boolean {
  return members <= observersMax + 1 || members * missingShare ** (observersMax + 1) > UNDETECTED_FAILURES_MAX
}
