/**
 * Checks that a leader moves a member to up, exiting or removed only after the voting members have seen its
 * previous status. A removal noted in the lease of `leaseMajority` is exempt.
 *
 * A partial step may leave out the voters that the leader finds unreachable. It must then satisfy Q1 and Q7, or M2
 * (docs/internals/membership-protocol.md). A leaver that has never voted needs no step under J2.
 */

import type { Uid } from '../../../base/address.js'
import type { DowningStrategy } from '../../../membership/model/downing-strategy.js'
import type { ClusterState, Member, MemberStatus } from '../../../membership/model/model.js'
import { statusRank } from '../../../membership/state/entry-order.js'
import { countedOf, type PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import { membersOf } from './lifecycle.js'
import { type Rule, type Step, Violation } from './rule.js'

/** For each status that the leader assigns, the status that all voters must have seen. */
const REQUIRED_PRIOR_STATUS: Readonly<Partial<Record<MemberStatus, MemberStatus>>> = {
  up: 'joining',
  exiting: 'leaving',
  removed: 'exiting',
}

/** A large cluster publishes a change up to this long after its rules have noted it. */
const PUBLISHED_WITHIN_MS = 100

export class LeaderActsOnAgreement implements Rule {
  readonly name = 'leaderActsOnAgreement'
  /** Highest status that each node has ever seen each incarnation in. */
  private readonly seen = new Map<SimNode, Map<Uid, MemberStatus>>()
  /** Highest status of each incarnation anywhere. */
  private readonly highestStatus = new Map<Uid, MemberStatus>()

  /** The voters when each member first became exiting or down. Later voters need not acknowledge it. */
  private readonly votersAtDeparture = new Map<Uid, ReadonlySet<Uid>>()

  /** When each node published that a member has joined, or was downed without a timer. By the node's clock. */
  private readonly waitsFromMs = new Map<SimNode, Map<string, number>>()

  constructor(
    private readonly sim: Simulation,
    private readonly settings: PlanSettings,
  ) {}

  step(step: Step): void {
    const { node, events, before, after } = step
    for (const event of events) {
      if (event.type === 'memberJoined' || event.type === 'memberWeaklyUp')
        this.noteWait(node, `up ${event.member.uid}`)
      if (event.type === 'memberDowned' && event.reason !== 'strategy')
        this.noteWait(node, `removed ${event.member.uid}`)
      // A member that is learned and removed in one step never appears in the view.
      if (event.type === 'quarantined') this.note(node, event.node.uid, 'removed')
      for (const member of membersOf(event)) {
        const reached = this.highestStatus.get(member.uid)
        const isFirst = reached === undefined || statusRank(reached) < statusRank(member.status)
        // The first node to publish a status is the one that assigned it.
        if (isFirst) {
          this.highestStatus.set(member.uid, member.status)
          if (
            (member.status === 'exiting' || member.status === 'down') &&
            !this.votersAtDeparture.has(member.uid)
          )
            this.votersAtDeparture.set(member.uid, new Set(votersOf(before, after).map(({ uid }) => uid)))
          const needed = REQUIRED_PRIOR_STATUS[member.status]
          if (needed !== undefined) this.check(step, member, needed)
        }
        this.note(node, member.uid, member.status)
      }
    }
  }

  private check(step: Step, member: Member, needed: MemberStatus): void {
    const { node, before, after } = step
    if (needed === 'exiting' && this.sim.lease.hasRemoved(member.uid)) return
    const isUnaware = ({ uid }: Member) =>
      uid !== member.uid && uid !== node.uid && this.isUnaware(uid, member, needed)
    const unaware = votersOf(before, after).filter(isUnaware)
    if (unaware.length === 0 || this.releasesNonVoter(step, member)) return
    const reachable = unaware.find(({ uid }) => !node.machine.foundUnreachable(uid))
    const why =
      reachable === undefined ? this.whyNotPartial(step, member, isUnaware) : 'it is not unreachable'
    if (why === undefined) return
    const { nodeId } = reachable ?? (unaware[0] as Member)
    throw new Violation(
      this.name,
      `${node.nodeId} moves ${member.nodeId} to ${member.status}, but the voting member ${nodeId} has not seen it as ${needed}, and ${why}`,
    )
  }

  private isUnaware(voter: Uid, member: Member, needed: MemberStatus): boolean {
    if (needed === 'exiting' && this.votersAtDeparture.get(member.uid)?.has(voter) === false) return false
    const other = this.nodeOf(voter)
    if (other === undefined) return false
    const known = this.seen.get(other)?.get(member.uid)
    if (known !== undefined && statusRank(known) >= statusRank(needed)) return false
    // The voter's tombstone watermark covers the member.
    if (known === undefined && member.uid <= other.machine.floor()) return false
    // A voter that first saw the member as removed publishes no member event for it.
    return !other.state.quarantined.some(({ uid }) => uid === member.uid)
  }

  /** J2: while a voter is missing, a leader that votes lets a leaver without a vote exit, and then removes it. */
  private releasesNonVoter({ node, before, after }: Step, { uid, status, upNumber }: Member): boolean {
    if (upNumber > 0 || after.self.upNumber === 0 || !this.allTakeQuorumSteps(after)) return false
    const isMissing = (m: Member) => m.status === 'down' || node.machine.foundUnreachable(m.uid)
    if (!after.members.some((m) => m.upNumber > 0 && isMissing(m))) return false
    if (status === 'exiting') return true
    const own = this.nodeOf(uid)?.state.self
    const isLeaver = before.members.some((m) => m.uid === uid && m.status === 'exiting')
    return isLeaver && own !== undefined && isStopping(own) && own.upNumber === 0
  }

  private allTakeQuorumSteps({ members }: ClusterState): boolean {
    return members.every(({ uid }) => (this.nodeOf(uid)?.machine.stepRules ?? 'quorum') === 'quorum')
  }

  /** Returns why this transition may not leave out unreachable voters, if it may not. */
  private whyNotPartial(
    step: Step,
    member: Member,
    isUnaware: (voter: Member) => boolean,
  ): string | undefined {
    const { node, after } = step
    const { stepRules } = node.machine
    const subject = this.nodeOf(member.uid)
    const hasStopped = subject === undefined || subject.ended !== undefined || isStopping(subject.state.self)
    if (stepRules === 'full') return 'its settings allow only full steps'
    if (stepRules === 'manual') {
      if (member.status === 'up') return 'manual downing promotes only in full steps'
      return member.status === 'removed' && !hasStopped ? 'the member has not ended' : undefined
    }
    if (!this.allTakeQuorumSteps(after)) return 'a member does not follow the rules for quorum steps'
    if (!this.hasInformedQuorum(step, isUnaware)) return 'those that have seen it are no quorum'
    const sinceMs = this.waitsFromMs.get(node)?.get(`${member.status} ${member.uid}`)
    const mustWait = member.status === 'up' || (sinceMs !== undefined && !hasStopped)
    const waitedMs = sinceMs === undefined ? 0 : node.clock.nowMs() - sinceMs
    const isEarly = mustWait && waitedMs < this.sim.downing.stableAfterMs - PUBLISHED_WITHIN_MS
    return isEarly ? `the leader has waited only ${Math.round(waitedMs)} ms` : undefined
  }

  /** The view does not show whether an exiting member still votes, so either count may hold. */
  private hasInformedQuorum({ before, after }: Step, isUnaware: (voter: Member) => boolean): boolean {
    const staying = new Set(after.members.filter(({ status }) => status !== 'down').map(({ uid }) => uid))
    const voters = before.members.filter((m) => isVoter(m) && staying.has(m.uid))
    const withExiting = before.members.filter(
      (m) => voters.includes(m) || (m.status === 'exiting' && m.upNumber > 0 && !isUnaware(m)),
    )
    return [voters, withExiting].some((members) =>
      isQuorumAmong(this.sim.downing, countedOf(this.settings, members), (m) => !isUnaware(m)),
    )
  }

  private nodeOf(uid: Uid): SimNode | undefined {
    return this.sim.nodes.find((node) => node.uid === uid)
  }

  private noteWait(node: SimNode, key: string): void {
    const times = this.waitsFromMs.get(node) ?? new Map<string, number>()
    this.waitsFromMs.set(node, times)
    if (!times.has(key)) times.set(key, node.clock.nowMs())
  }

  private note(node: SimNode, uid: Uid, status: MemberStatus): void {
    const seen = this.seen.get(node) ?? new Map<Uid, MemberStatus>()
    this.seen.set(node, seen)
    const known = seen.get(uid)
    if (known === undefined || statusRank(known) < statusRank(status)) seen.set(uid, status)
  }
}

/** The members that had to acknowledge: up before this step, and not downed in it. */
function votersOf(before: ClusterState, after: ClusterState): readonly Member[] {
  const staying = new Set(after.members.filter(isVoter).map((m) => m.uid))
  return before.members.filter((m) => isVoter(m) && staying.has(m.uid))
}

/** A member that leaves before it was up never votes. */
function isVoter({ status, upNumber }: Member): boolean {
  return upNumber > 0 && (status === 'up' || status === 'leaving')
}

function isStopping({ status }: Member): boolean {
  return status === 'exiting' || status === 'down' || status === 'removed'
}

/** Whether the strategy accepts some of the `voters`, which are in address order, as a quorum. */
export function isQuorumAmong(
  strategy: DowningStrategy,
  voters: readonly Member[],
  isHere: (voter: Member) => boolean,
): boolean {
  const here = new Set(voters.filter(isHere).map(({ uid }) => uid))
  const shown = voters.map((voter) => ({ ...voter, reachable: here.has(voter.uid) }))
  return here.size === voters.length || (strategy.isEnough?.(shown, here) ?? false)
}
