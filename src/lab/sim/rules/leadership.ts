/** A leader acts only on what its cut covers: what it moves on, everybody who counts has known before. */
import type { Uid } from '../../../core/model/address.js'
import type { ClusterState, Member, MemberStatus } from '../../../core/model/model.js'
import { statusRank } from '../../../core/state/entry-order.js'
import type { SimNode, Simulation } from '../simulation.js'
import { membersOf } from './lifecycle.js'
import { type Rule, type Step, Violation } from './rule.js'

/** What a leader decides by agreement, and what everybody must have known before. */
const NEEDS: Readonly<Partial<Record<MemberStatus, MemberStatus>>> = {
  up: 'joining',
  exiting: 'leaving',
  removed: 'exiting',
}

export class LeaderActsOnAgreement implements Rule {
  readonly name = 'leaderActsOnAgreement'
  /** Highest status that each node has ever seen each incarnation in. */
  private readonly seen = new Map<SimNode, Map<Uid, MemberStatus>>()
  /** Highest status of each incarnation anywhere. */
  private readonly reached = new Map<Uid, MemberStatus>()

  /** Who was up or leaving when each member was first exiting or down: its removal waits, and whoever comes up meanwhile has no say in that. */
  private readonly present = new Map<Uid, ReadonlySet<Uid>>()

  constructor(private readonly sim: Simulation) {}

  step({ node, events, before, after }: Step): void {
    for (const event of events) {
      // Learned of and removed in one step: it never was in this view.
      if (event.type === 'quarantined') this.note(node, event.node.uid, 'removed')
      for (const member of membersOf(event)) {
        const reached = this.reached.get(member.uid)
        const isFirst = reached === undefined || statusRank(reached) < statusRank(member.status)
        if (isFirst) {
          this.reached.set(member.uid, member.status)
          if ((member.status === 'exiting' || member.status === 'down') && !this.present.has(member.uid))
            this.present.set(member.uid, new Set(votersOf(before, after).map(({ uid }) => uid)))
          const needed = NEEDS[member.status]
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
      if (needed === 'exiting' && this.present.get(member.uid)?.has(voter.uid) === false) continue
      const other = this.sim.nodes.find((n) => n.uid === voter.uid)
      if (other === undefined) continue
      const known = this.seen.get(other)?.get(member.uid)
      if (known !== undefined && statusRank(known) >= statusRank(needed)) continue
      // It has agreed that all up to there is past, also what it has never heard of.
      if (known === undefined && member.uid <= other.machine.floor()) continue
      // Who heard of it only when it was down and removed has nothing to tell of it, and knows.
      if (other.state.quarantined.some(({ uid }) => uid === member.uid)) continue
      throw new Violation(
        this.name,
        `${node.nodeId} moves ${member.nodeId} to ${member.status}, and ${other.nodeId}, which counts, ${known === undefined ? 'has never heard of it' : `only knows it as ${known}`}`,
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

/** Who had to agree: up before, and not downed in this very step. */
function votersOf(before: ClusterState, after: ClusterState): readonly Member[] {
  const staying = new Set(after.members.filter(counts).map((m) => m.uid))
  return before.members.filter((m) => counts(m) && staying.has(m.uid))
}

/** From when it is up: who leaves before that never has a say. */
function counts({ status, upNumber }: Member): boolean {
  return upNumber > 0 && (status === 'up' || status === 'leaving')
}
