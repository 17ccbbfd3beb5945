/**
 * Checks that a leader moves a member to up, exiting or removed only after the voting members have seen its
 * previous status. A removal noted in the lease of `leaseMajority` is exempt.
 */
import type { Uid } from '../../../core/model/address.js'
import type { ClusterState, Member, MemberStatus } from '../../../core/model/model.js'
import { statusRank } from '../../../core/state/entry-order.js'
import type { SimNode, Simulation } from '../simulation.js'
import { membersOf } from './lifecycle.js'
import { type Rule, type Step, Violation } from './rule.js'

/** For each status that the leader assigns, the status that all voters must have seen. */
const REQUIRED_PRIOR_STATUS: Readonly<Partial<Record<MemberStatus, MemberStatus>>> = {
  up: 'joining',
  exiting: 'leaving',
  removed: 'exiting',
}

export class LeaderActsOnAgreement implements Rule {
  readonly name = 'leaderActsOnAgreement'
  /** Highest status that each node has ever seen each incarnation in. */
  private readonly seen = new Map<SimNode, Map<Uid, MemberStatus>>()
  /** Highest status of each incarnation anywhere. */
  private readonly highestStatus = new Map<Uid, MemberStatus>()

  /** The voters when each member first became exiting or down. Later voters need not acknowledge it. */
  private readonly votersAtDeparture = new Map<Uid, ReadonlySet<Uid>>()

  constructor(private readonly sim: Simulation) {}

  step({ node, events, before, after }: Step): void {
    for (const event of events) {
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
          if (needed !== undefined) this.check(node, member, needed, votersOf(before, after))
        }
        this.note(node, member.uid, member.status)
      }
    }
  }

  private check(node: SimNode, member: Member, needed: MemberStatus, voters: readonly Member[]): void {
    if (needed === 'exiting' && this.sim.lease.hasRemoved(member.uid)) return
    for (const voter of voters) {
      if (voter.uid === member.uid || voter.uid === node.uid) continue
      if (needed === 'exiting' && this.votersAtDeparture.get(member.uid)?.has(voter.uid) === false) continue
      const other = this.sim.nodes.find((n) => n.uid === voter.uid)
      if (other === undefined) continue
      const known = this.seen.get(other)?.get(member.uid)
      if (known !== undefined && statusRank(known) >= statusRank(needed)) continue
      // The voter's tombstone watermark covers the member.
      if (known === undefined && member.uid <= other.machine.floor()) continue
      // A voter that first saw the member as removed publishes no member event for it.
      if (other.state.quarantined.some(({ uid }) => uid === member.uid)) continue
      throw new Violation(
        this.name,
        `${node.nodeId} moves ${member.nodeId} to ${member.status}, but the voting member ${other.nodeId} ${known === undefined ? 'has never heard of it' : `only knows it as ${known}`}`,
      )
    }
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
