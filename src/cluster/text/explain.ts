/** One sentence for each fact of an explanation: what it means, and what an operator can do about it. */
import type { Uid } from '../../core/model/address.js'
import type { Blocker } from '../../core/model/model.js'
import type {
  AdmissionFacts,
  BadLinkFacts,
  ClusterFacts,
  ConvergenceFacts,
  DowningFacts,
  LeaderFacts,
  MemberFacts,
  PhaseFacts,
  QuarantineFacts,
} from '../../core/view/explain.js'
import { durationText } from './duration.js'
import { nodeText, quarantineCauseText } from './events.js'

/** Names in one sentence; of more, the number is told. */
const NAMES_MAX = 5

/** What this node knows of an unreachable member beyond its silence. */
const SEEN_HERE: Readonly<Record<string, string>> = {
  gone: '; its process is gone, as seen from here',
  flapping: '; it is heard here again, but has come and gone too often to be believed yet',
}

/** Whoever is quarantined. */
const COMES_BACK =
  'it comes back as a new incarnation only: by itself with `rejoin`, else when its process is restarted'

/** Makes the sentences about one set of facts. */
export class ExplainText {
  readonly #facts: ClusterFacts
  /** nodeIds, in the order of the members, who are told with their addresses. */
  readonly #names: ReadonlyMap<Uid, { readonly nodeId: string; readonly place: number }>

  constructor(facts: ClusterFacts) {
    this.#facts = facts
    this.#names = new Map(facts.members.map(({ uid, nodeId }, place) => [uid, { nodeId, place }]))
  }

  phase({ formed, minMembers, minMembersByRole, shutdown, fenced }: PhaseFacts): string {
    const held = fenced
      ? '. This process stood still, or reaches too few, and holds its work until others have confirmed it'
      : ''
    if (shutdown === 'preparing')
      return `the cluster is being shut down, and not all members know it yet${held}`
    if (shutdown === 'ready') return `the cluster is being shut down, and all members may leave${held}`
    if (formed) return `formed${held}`
    const ofRoles = Object.entries(minMembersByRole).map(([role, count]) => ` and ${count} of role ${role}`)
    return `not formed: ${minMembers} member(s)${ofRoles.join('')} must be there before the first one comes up`
  }

  convergence({ converged, blockedForMs, blockers }: ConvergenceFacts): string {
    if (converged) return 'all members that count have seen the newest state'
    if (!this.#names.has(this.#facts.self)) return 'this node is not a member'
    if (blockers.length === 0) return 'under way: somebody is on the way in or out, and the leader acts next'
    const waits = blockedForMs === undefined ? 'waits' : `has waited ${durationText(blockedForMs)}`
    const unreachable = blockers.some((b) => b.reason === 'unreachable')
    const way = unreachable ? '. Bring back who is unreachable, or down it' : ''
    return `${waits} for ${this.#blockers(blockers)}. Until then nobody comes up or is removed${way}`
  }

  leadership({ leader, skipped }: LeaderFacts): string {
    const passed = skipped.map(({ uid, reason }) => `${this.#name(uid)} (${reason})`)
    const over = passed.length === 0 ? '' : `, passed over: ${some(passed)}`
    if (leader === undefined) return `nobody can lead${over}`
    return `${this.#name(leader)} leads, by the lowest address of those who can${over}`
  }

  downing(facts: DowningFacts): string {
    const { strategy, stableAfterMs, undecided, decidesInMs, downsAllInMs, responsible } = facts
    const { notEnough } = facts
    const few = notEnough && `${notEnough.reached} of ${notEnough.counted} members are not enough`
    if (undecided.length === 0 && few === undefined)
      return `${strategy}: nobody is unreachable, so there is nothing to decide`
    const whom = this.#some(undecided)
    if (few !== undefined && (decidesInMs === undefined || undecided.length === 0))
      return `${strategy}: nobody is removed: ${few}`
    if (stableAfterMs === 0)
      return `${strategy} never decides by itself: down ${whom}, or wait for their return`
    if (facts.awaitsLease) return `${strategy} waits for its lease to decide about ${whom}`
    if (decidesInMs === undefined) return `${strategy} has decided to keep ${whom}`
    const who = responsible === undefined ? 'nobody' : this.#name(responsible)
    const when = decidesInMs === 0 ? 'may decide now' : `decides in ${durationText(decidesInMs)}`
    const but = strategy === 'leaseMajority' ? ' but the holder of the lease' : ''
    const all =
      downsAllInMs === undefined
        ? ''
        : `. If that has settled nothing in ${durationText(downsAllInMs)}, everybody goes down${but}`
    const stays = few === undefined ? '' : `. Nobody is removed: ${few}, and this side ends then`
    return `${strategy} ${when} about ${whom}, unless something changes; ${who} is responsible${all}${stays}`
  }

  member(member: MemberFacts): string {
    const { status, statusForMs, waitsFor } = member
    const pending = waitsFor === undefined ? '' : `, ${this.#awaited(waitsFor)}`
    return `${status} for ${durationText(statusForMs)}${pending}; ${this.#reachability(member)}`
  }

  badLink({ observer, subject, forMs }: BadLinkFacts): string {
    return (
      `${this.#name(observer)} has not heard ${this.#name(subject)} for ${durationText(forMs)}; others do, so the network ` +
      'between these two is at fault'
    )
  }

  admission(facts: AdmissionFacts): string {
    return (
      `${nodeText(facts)} has asked to join for ${durationText(facts.forMs)}; its place is held by ` +
      `${this.#some(facts.heldBy)}, who must be found dead first`
    )
  }

  quarantined({ reason, returnedAs }: QuarantineFacts): string {
    const way = returnedAs === undefined ? COMES_BACK : `it is back as uid ${returnedAs}`
    return `${quarantineCauseText(reason)}; ${way}`
  }

  /** The gravest cause first; a member that is fine is said to be so. */
  #reachability(member: MemberFacts): string {
    const { reachability, reachabilityForMs, accusers, observers, rollCall, confirmed } = member
    const since = durationText(reachabilityForMs)
    const silent = accusers.filter((a) => a.status === 'unreachable').map((a) => a.observer)
    const refusing = accusers.filter((a) => a.quarantine !== 'none').map((a) => a.observer)
    if (refusing.length > 0)
      return `${reachability} for ${since}: quarantined by ${this.#some(refusing)}, so ${COMES_BACK}`
    if (reachability === 'stalled')
      return `stalled for ${since}: its process answers, its JavaScript loop does not turn`
    if (reachability === 'unreachable') {
      if (silent.length === 0)
        return `unreachable for ${since}: it has not answered the roll call, and nobody who has hears it`
      const gone = SEEN_HERE[member.seenHere ?? 'silent'] ?? ''
      return `unreachable for ${since}: not heard by ${this.#some(silent)}, of ${observers.length} who watch it${gone}`
    }
    if (silent.length > 0) return `reachable, though not heard by ${this.#some(silent)}`
    return confirmed ? 'reachable' : `reachable, its answer to the roll call is ${rollCall}`
  }

  #awaited(waitsFor: NonNullable<MemberFacts['waitsFor']>): string {
    if (waitsFor === 'leader') return 'the leader acts next'
    if (waitsFor === 'itsEnd') return 'waits for its process to end'
    if (waitsFor === 'firstMembers') return 'waits until enough members are there'
    if (waitsFor === 'shutdown') return 'never comes up, as the cluster is being shut down'
    if (waitsFor === 'itsConfirmation') return 'waits for its own word that it has finished'
    return `waits for convergence, blocked by ${this.#blockers(this.#facts.convergence.blockers)}`
  }

  /** By reason, in the order in which they appear. */
  #blockers(blockers: readonly Blocker[]): string {
    const reasons = [...new Set(blockers.map((b) => b.reason))]
    const held = (reason: Blocker['reason']) => blockers.filter((b) => b.reason === reason).map((b) => b.uid)
    return reasons.map((reason) => `${this.#some(held(reason))} (${reason})`).join('; ')
  }

  #some(uids: readonly Uid[]): string {
    const place = (uid: Uid): number => this.#names.get(uid)?.place ?? Number.POSITIVE_INFINITY
    return some(uids.toSorted((a, b) => place(a) - place(b)).map((uid) => this.#name(uid)))
  }

  #name(uid: Uid): string {
    return this.#names.get(uid)?.nodeId ?? `uid ${uid}`
  }
}

function some(names: readonly string[]): string {
  const told = names.slice(0, NAMES_MAX).join(', ')
  return names.length <= NAMES_MAX ? told : `${told} and ${names.length - NAMES_MAX} more`
}
