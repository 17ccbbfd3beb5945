/** Writes the `why` sentences of `explain()`: what each fact means, and what an operator can do. */

import type { Uid } from '../../base/address.js'
import { listText } from '../../base/list-text.js'
import type { Blocker } from '../../membership/model/model.js'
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
} from '../../membership/view/explain.js'
import { durationText } from './duration.js'
import { nodeText, QUARANTINE_CAUSES } from './events.js'

/** A sentence names this many members and counts the rest. */
const NAMES_MAX = 5

/** What the local failure detector adds about an unreachable member. */
const SEEN_HERE: Readonly<Record<string, string>> = {
  gone: '; this node detected that its process has exited',
  flapping: '; its heartbeats have resumed, but it is flapping and must stay stable first',
}

/** The remedy for a quarantined node. */
const QUARANTINE_REMEDY = 'it can return only as a new incarnation: restart its process, or enable `rejoin`'

export class ExplainText {
  /** Each member's node ID and its index in the member list. */
  readonly #names: ReadonlyMap<Uid, { readonly nodeId: string; readonly index: number }>

  constructor(private readonly facts: ClusterFacts) {
    this.#names = new Map(facts.members.map(({ uid, nodeId }, index) => [uid, { nodeId, index }]))
  }

  phase({ formed, minMembers, minMembersByRole, shutdown, fenced }: PhaseFacts): string {
    const held = fenced
      ? '. This process was paused or has no quorum, and suspends its work until its membership is confirmed'
      : ''
    if (shutdown === 'preparing')
      return `the cluster is being shut down, and not all members know it yet${held}`
    if (shutdown === 'ready') return `the cluster is being shut down, and all members may leave${held}`
    if (formed) return `formed${held}`
    const ofRoles = Object.entries(minMembersByRole).map(([role, count]) => ` and ${count} of role ${role}`)
    return `not formed: ${minMembers} member(s)${ofRoles.join('')} must join before the first one comes up`
  }

  convergence({ converged, blockedForMs, blockers }: ConvergenceFacts): string {
    if (converged) return 'all members required for convergence have seen the latest state'
    if (!this.#names.has(this.facts.self)) return 'this node is not a member'
    if (blockers.length === 0) return 'in progress: a member is joining or leaving, and the leader acts next'
    const waits = blockedForMs === undefined ? 'waits' : `has waited ${durationText(blockedForMs)}`
    const unreachable = blockers.some((b) => b.reason === 'unreachable')
    const remedy = unreachable ? '. Restore the unreachable members, or down them' : ''
    return `${waits} for ${this.#blockers(blockers)}. Until then no member comes up or is removed${remedy}`
  }

  leadership({ leader, skipped }: LeaderFacts): string {
    const passed = skipped.map(({ uid, reason }) => `${this.#name(uid)} (${reason})`)
    const skippedNote = passed.length === 0 ? '' : `; skipped: ${listText(passed, NAMES_MAX)}`
    if (leader === undefined) return `no member is eligible to lead${skippedNote}`
    return `${this.#name(leader)} leads as the eligible member with the lowest address${skippedNote}`
  }

  downing(facts: DowningFacts): string {
    const { strategy, stableAfterMs, undecided, decidesInMs, downsAllInMs, responsible } = facts
    const { notEnough } = facts
    const noQuorum = notEnough && `${notEnough.reached} of ${notEnough.counted} members are not a quorum`
    if (undecided.length === 0 && noQuorum === undefined)
      return `${strategy}: no member is unreachable, so there is nothing to decide`
    const whom = this.#nameList(undecided)
    if (noQuorum !== undefined && (decidesInMs === undefined || undecided.length === 0))
      return `${strategy}: no member is removed: ${noQuorum}`
    if (stableAfterMs === 0)
      return `${strategy} never decides by itself: down ${whom}, or wait for their return`
    if (facts.awaitsLease) return `${strategy} waits for its lease to decide about ${whom}`
    if (decidesInMs === undefined) return `${strategy} has decided to keep ${whom}`
    const who = responsible === undefined ? 'no member' : this.#name(responsible)
    const when = decidesInMs === 0 ? 'may decide now' : `decides in ${durationText(decidesInMs)}`
    const exception = strategy === 'leaseMajority' ? ' except the lease holder' : ''
    const all =
      downsAllInMs === undefined
        ? ''
        : `. If the cluster is still unstable in ${durationText(downsAllInMs)}, all members are downed${exception}`
    const shutdownNote =
      noQuorum === undefined ? '' : `. No member is removed: ${noQuorum}, so this side will shut down`
    return `${strategy} ${when} about ${whom}, unless something changes; ${who} is responsible${all}${shutdownNote}`
  }

  member(member: MemberFacts): string {
    const { status, statusForMs, waitsFor } = member
    const pending = waitsFor === undefined ? '' : `, ${this.#awaited(waitsFor)}`
    return `${status} for ${durationText(statusForMs)}${pending}; ${this.#reachability(member)}`
  }

  badLink({ observer, subject, forMs }: BadLinkFacts): string {
    return (
      `${this.#name(observer)} has had no heartbeat from ${this.#name(subject)} for ${durationText(forMs)}; other members have, so the network ` +
      'between these two is at fault'
    )
  }

  admission(facts: AdmissionFacts): string {
    return (
      `${nodeText(facts)} has asked to join for ${durationText(facts.forMs)}; its node ID or address is held by ` +
      `${this.#nameList(facts.heldBy)}, which must be confirmed dead first`
    )
  }

  quarantined({ reason, returnedAs, uid, nodeId }: QuarantineFacts): string {
    const outcome = returnedAs === undefined ? this.#returnOf(uid, nodeId) : `it is back as uid ${returnedAs}`
    return `${QUARANTINE_CAUSES[reason]}; ${outcome}`
  }

  /** A node that has already restarted needs no remedy. */
  #returnOf(uid: Uid, nodeId: string): string {
    const successor = this.facts.admissions.find((one) => one.nodeId === nodeId && one.uid !== uid)
    return successor === undefined ? QUARANTINE_REMEDY : `it is joining again as uid ${successor.uid}`
  }

  /** Describes a member's reachability by the most severe cause that applies. */
  #reachability(member: MemberFacts): string {
    const { reachability, reachabilityForMs, accusers, observers, rollCall, confirmed } = member
    const since = durationText(reachabilityForMs)
    const suspectedBy = accusers.filter((a) => a.status === 'unreachable').map((a) => a.observer)
    const quarantinedBy = accusers.filter((a) => a.quarantine !== 'none').map((a) => a.observer)
    if (quarantinedBy.length > 0)
      return `${reachability} for ${since}: quarantined by ${this.#nameList(quarantinedBy)}, so ${this.#returnOf(member.uid, member.nodeId)}`
    if (reachability === 'stalled')
      return `stalled for ${since}: its process is alive, but its event loop is blocked or the process is frozen`
    if (reachability === 'unreachable') {
      if (suspectedBy.length === 0)
        return `unreachable for ${since}: it has not answered the roll call, and no responding member can reach it`
      const localNote = SEEN_HERE[member.seenHere ?? 'silent'] ?? ''
      return `unreachable for ${since}: suspected by ${this.#nameList(suspectedBy)} (observers: ${observers.length})${localNote}`
    }
    if (suspectedBy.length > 0) return `reachable, though suspected by ${this.#nameList(suspectedBy)}`
    return confirmed ? 'reachable' : `reachable, its answer to the roll call is ${rollCall}`
  }

  #awaited(waitsFor: NonNullable<MemberFacts['waitsFor']>): string {
    if (waitsFor === 'leader') return 'the leader acts next'
    if (waitsFor === 'itsEnd') return 'waits for its process to end'
    if (waitsFor === 'firstMembers') return 'waits until enough members have joined'
    if (waitsFor === 'shutdown') return 'never comes up, as the cluster is being shut down'
    if (waitsFor === 'itsConfirmation') return 'waits for its exit confirmation'
    return `waits for convergence, blocked by ${this.#blockers(this.facts.convergence.blockers)}`
  }

  /** Groups the blockers by reason, in order of first appearance. */
  #blockers(blockers: readonly Blocker[]): string {
    const reasons = [...new Set(blockers.map((b) => b.reason))]
    const held = (reason: Blocker['reason']) => blockers.filter((b) => b.reason === reason).map((b) => b.uid)
    return reasons.map((reason) => `${this.#nameList(held(reason))} (${reason})`).join('; ')
  }

  #nameList(uids: readonly Uid[]): string {
    const index = (uid: Uid): number => this.#names.get(uid)?.index ?? Number.POSITIVE_INFINITY
    const names = uids.toSorted((a, b) => index(a) - index(b)).map((uid) => this.#name(uid))
    return listText(names, NAMES_MAX)
  }

  #name(uid: Uid): string {
    return this.#names.get(uid)?.nodeId ?? `uid ${uid}`
  }
}
