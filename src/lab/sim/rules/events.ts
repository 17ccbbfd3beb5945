/** Checks the guarantees that event listeners rely on. */
import type { Uid } from '../../../base/address.js'
import type { ClusterEvent, MemberStatus, RowStatus } from '../../../membership/model/model.js'
import type { SimNode } from '../sim-node.js'
import { membersOf } from './lifecycle.js'
import { type Rule, type Step, Violation } from './rule.js'

/** The order within one step: removals, other member events, reachability, leaders, links, convergence. */
const ORDER: Readonly<Partial<Record<ClusterEvent['type'], number>>> = {
  memberRemoved: 1,
  memberJoined: 2,
  memberWeaklyUp: 2,
  memberUp: 2,
  memberLeft: 2,
  memberExited: 2,
  memberDowned: 2,
  metadataChanged: 2,
  unreachable: 3,
  reachable: 4,
  stalled: 5,
  recovered: 6,
  leaderChanged: 7,
  roleLeaderChanged: 8,
  linkDegraded: 9,
  linkRestored: 9,
  convergenceBlocked: 10,
  convergenceReached: 10,
}

interface Published {
  status: MemberStatus
  reachability: RowStatus
}

/** Events are ordered as documented, and replaying them yields `state`, without gaps or duplicates. */
export class EventsTellAll implements Rule {
  readonly name = 'eventsTellAll'
  private readonly views = new Map<SimNode, Map<Uid, Published>>()

  step({ node, events, before, after }: Step): void {
    const view = this.views.get(node) ?? new Map<Uid, Published>()
    this.views.set(node, view)
    this.checkOrder(node, events)
    for (const event of events) this.applyEvent(node, view, event)
    if (after === before && events.length === 0) return
    const isComplete =
      view.size === after.members.length &&
      after.members.every((m) => {
        const published = view.get(m.uid)
        return published?.status === m.status && published.reachability === m.reachability
      })
    if (isComplete) return
    const published = [...view].map(([uid, { status, reachability }]) => `${uid}:${status}:${reachability}`)
    const state = after.members.map((m) => `${m.uid}:${m.status}:${m.reachability}`)
    throw new Violation(
      this.name,
      `events at ${node.nodeId} add up to [${published}], its state is [${state}]`,
    )
  }

  private checkOrder(node: SimNode, events: readonly ClusterEvent[]): void {
    let last = 0
    for (const { type } of events) {
      const rank = ORDER[type]
      if (rank === undefined) continue
      if (rank < last) throw new Violation(this.name, `${node.nodeId} published ${type} out of order`)
      last = rank
    }
  }

  private applyEvent(node: SimNode, view: Map<Uid, Published>, event: ClusterEvent): void {
    for (const member of membersOf(event)) {
      const known = view.get(member.uid)
      if (event.type === 'memberRemoved') {
        view.delete(member.uid)
      } else if (event.type in REACHABILITY) {
        const reachability = REACHABILITY[event.type as keyof typeof REACHABILITY]
        if (known === undefined || known.reachability === reachability)
          throw new Violation(
            this.name,
            `${node.nodeId} published ${event.type} of ${member.nodeId}, whose reachability did not change`,
          )
        known.reachability = reachability
      } else {
        view.set(member.uid, { status: member.status, reachability: known?.reachability ?? 'reachable' })
      }
    }
  }
}

const REACHABILITY = {
  unreachable: 'unreachable',
  reachable: 'reachable',
  stalled: 'stalled',
  recovered: 'reachable',
} as const satisfies Partial<Record<ClusterEvent['type'], RowStatus>>
